//! Moves fixed addresses and volumes from a workload to its successor, and back on rollback. The device settings that
//! are removed from the old workload are saved in its config, so any later process can restore them.

use std::collections::BTreeMap;

use domain::app::spec::key;
use incus::Request;
use incus::instance::{self, Instance};

use crate::context::fence::Fence;
use crate::error::Error;

/// The settings of a device.
type Device = BTreeMap<String, String>;

type Devices = BTreeMap<String, Device>;

/// Incus may still change the volatile keys of a workload that has just stopped.
const ATTEMPTS: usize = 5;

/// Removes device settings from a stopped workload, and adds them to those already saved in its config. `split` divides
/// the settings of a device into those to keep and those to remove.
pub(super) async fn release(
    fence: &Fence<'_>,
    name: &str,
    split: fn(&Device) -> (Device, Device),
) -> Result<(), Error> {
    let mut attempts = 1;
    loop {
        match release_once(fence, name, split).await {
            Err(Error::Incus(error)) if error.status() == Some(412) && attempts < ATTEMPTS => {
                attempts += 1
            }
            result => return result,
        }
    }
}

async fn release_once(
    fence: &Fence<'_>,
    name: &str,
    split: fn(&Device) -> (Device, Device),
) -> Result<(), Error> {
    let request = instance::get_with_etag(&fence.cluster().project, name);
    let tagged = fence.cluster().client.send(request).await?;
    let instance = &tagged.instance;
    let mut released = saved(instance);
    let mut devices = Devices::new();
    for (device, settings) in instance.devices.clone().unwrap_or_default() {
        let (kept, removed) = split(&settings);
        if !removed.is_empty() {
            released.entry(device.clone()).or_default().extend(removed);
            devices.insert(device, kept);
        }
    }
    if devices.is_empty() {
        return Ok(());
    }
    // The request may arrive late, when a rollback has started the workload again.
    let request = tagged.unless_changed(change(fence, instance, &devices, &released));
    fence.send(request).await
}

/// Restores the device settings that [`release`] has removed.
pub(super) async fn restore(fence: &Fence<'_>, name: &str) -> Result<(), Error> {
    let instance = read(fence, name).await?;
    let mut devices = Devices::new();
    for (device, removed) in saved(&instance) {
        // A device that a user has removed meanwhile stays removed.
        let current = instance.devices.as_ref().and_then(|all| all.get(&device));
        if let Some(settings) = current {
            let mut settings = settings.clone();
            settings.extend(removed);
            devices.insert(device, settings);
        }
    }
    fence
        .send(change(fence, &instance, &devices, &Devices::new()))
        .await
}

async fn read(fence: &Fence<'_>, name: &str) -> Result<Instance, Error> {
    let request = instance::get(&fence.cluster().project, name);
    Ok(fence.cluster().client.send(request).await?)
}

/// Returns the saved device settings of an instance. Ignores a value that doesn't parse.
fn saved(instance: &Instance) -> Devices {
    let config = instance.config.as_ref();
    let saved = config.and_then(|config| config.get(key::RELEASED));
    saved
        .and_then(|text| serde_json::from_str(text).ok())
        .unwrap_or_default()
}

fn change(
    fence: &Fence<'_>,
    instance: &Instance,
    devices: &Devices,
    released: &Devices,
) -> Request<()> {
    // An empty value removes the key.
    let saved = if released.is_empty() {
        String::new()
    } else {
        serde_json::to_string(released).unwrap_or_default()
    };
    let config = BTreeMap::from([(key::RELEASED.to_owned(), saved)]);
    instance::patch_devices(&fence.cluster().project, instance, devices, &config)
}
