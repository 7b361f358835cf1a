//! Validates a new instance, with the error texts of Incus.

use super::super::answer::ApiError;
use super::super::state::{Config, Devices, Key, State, check_keys};
use super::Instance;
use super::create::{AcceptedCreate, Origin};

pub(super) fn no_member(name: &str) -> ApiError {
    ApiError::new(404, format!("Cluster member \"{name}\" not found"))
}

pub(super) fn name(name: &str) -> Result<(), ApiError> {
    if name.contains('/') {
        let text = "The character \"/\" is reserved for snapshots";
        return Err(ApiError::new(400, text));
    }
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || letter == '-';
    let fault = if name.len() > 63 {
        "must be 1-63 characters long"
    } else if name.starts_with('-') {
        "must not start with \"-\" character"
    } else if name.ends_with('-') {
        "must not end with \"-\" character"
    } else if name.chars().all(|letter| letter.is_ascii_digit()) {
        "cannot be a number"
    } else if !name.chars().all(is_plain) {
        "can only contain alphanumeric and hyphen characters"
    } else {
        return Ok(());
    };
    Err(ApiError::new(
        400,
        format!("Invalid instance name: Name {fault}"),
    ))
}

/// Runs the checks that Incus makes in the background operation of a create, after accepting the request.
pub(super) fn order(state: &State, order: &AcceptedCreate) -> Result<(), ApiError> {
    let AcceptedCreate { of, instance, .. } = order;
    let no = |text| Err(ApiError::new(500, text));
    match &order.image {
        Origin::Missing => return no("Image not provided for instance creation".to_owned()),
        Origin::Image(image) if *image != instance.kind => {
            return no(format!(
                "Requested image's type \"{image}\" doesn't match instance type \"{}\"",
                instance.kind
            ));
        }
        Origin::Image(_) | Origin::Nothing | Origin::Disk(_) => {}
    }
    let failed =
        |code, text: &str| ApiError::new(code, format!("Failed creating instance record: {text}"));
    // Incus reports an invalid config key with code 500, not 400, when a background operation finds it.
    check_keys(&instance.config).map_err(|refusal| failed(500, &refusal.text))?;
    if state.instances.contains_key(of) {
        return Err(failed(
            500,
            "Add instance info to the database: Failed to create \"instances\" entry: UNIQUE constraint failed: \
             instances.project_id, instances.name",
        ));
    }
    devices(state, of, instance).map_err(|refusal| failed(refusal.code, &refusal.text))
}

/// Checks that the instance has a root disk, and that its root pool, networks and volumes exist.
fn devices(state: &State, of: &Key, instance: &Instance) -> Result<(), ApiError> {
    let profiles = state.profiles_of(&of.0, &instance.profiles);
    let mut devices: Devices = profiles
        .flat_map(|profile| profile.devices.clone())
        .collect();
    devices.extend(instance.devices.clone());
    let text = |device: &Config, key: &str| device.get(key).cloned().unwrap_or_default();
    let is_root = |device: &&Config| text(device, "type") == "disk" && text(device, "path") == "/";
    let Some(root) = devices.values().find(is_root) else {
        let text =
            "Failed initializing instance: Failed getting root disk: No root device could be found";
        return Err(ApiError::new(500, text));
    };
    if !state.pools.contains_key(&text(root, "pool")) {
        let text =
            "Failed initializing instance: Failed loading storage pool: Storage pool not found";
        return Err(ApiError::new(404, text));
    }
    for (name, device) in &devices {
        let network = text(device, "network");
        if text(device, "type") == "nic"
            && !network.is_empty()
            && !state.networks.contains_key(&network)
        {
            let text = format!(
                "Failed initializing instance: Invalid devices: Device validation failed for \"{name}\": Failed \
                 loading device \"{name}\": Failed to load network \"{network}\" for project \"default\": Network not \
                 found"
            );
            return Err(ApiError::new(404, text));
        }
        let (pool, source) = (text(device, "pool"), text(device, "source"));
        // A source may name a folder inside the volume.
        let volume = source.split('/').next().unwrap_or_default();
        let exists = || {
            state.volumes.iter().any(|one| {
                one.path() == format!("{pool}/{volume}")
                    && (one.location.is_empty() || one.location == instance.location)
            })
        };
        if !pool.is_empty() && !volume.is_empty() && !exists() {
            let text = format!(
                "Failed initializing instance: Failed add validation for device \"{name}\": Failed loading custom \
                 volume: Storage volume not found"
            );
            return Err(ApiError::new(404, text));
        }
    }
    Ok(())
}
