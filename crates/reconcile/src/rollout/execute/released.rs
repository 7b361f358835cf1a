//! Moves fixed addresses, volumes and the autostart from a workload to its successor, and back on rollback. The settings
//! that are removed from the old workload are saved in its config, so any later process can restore them.

use std::collections::BTreeMap;

use domain_protection::autostart;
use domain_spec::app::key;
use incus::Request;
use incus::instance::{self, Instance};

use crate::context::fence::Fence;
use crate::error::Error;

/// The settings of a device.
type Device = BTreeMap<String, String>;

type Devices = BTreeMap<String, Device>;

/// How many times a patch is tried. It can conflict, because Incus may still change the volatile keys of a workload
/// that has just stopped.
const ATTEMPTS: usize = 5;

/// The pseudo device name under which config keys are saved beside the device settings. No real device has this name.
const SAVED_CONFIG: &str = "";

/// A change of a stopped workload.
#[derive(Default)]
struct Patch {
    devices: Devices,
    config: Device,
    /// All values that a rollback restores.
    saved: Devices,
}

/// Removes device settings from a stopped workload, and adds them to those already saved in its config. `split` divides
/// the settings of a device into those to keep and those to remove.
///
/// The same request disables the autostart, so that no boot starts the workload without its volumes or addresses.
pub(super) async fn release(
    fence: &Fence<'_>,
    name: &str,
    split: fn(&Device) -> (Device, Device),
) -> Result<(), Error> {
    update(fence, name, |instance, patch| {
        for (device, settings) in instance.devices.clone().unwrap_or_default() {
            let (kept, removed) = split(&settings);
            if !removed.is_empty() {
                patch
                    .saved
                    .entry(device.clone())
                    .or_default()
                    .extend(removed);
                patch.devices.insert(device, kept);
            }
        }
        patch.disable_autostart(instance);
    })
    .await
}

/// Keeps Incus from starting a stopped workload at a boot.
pub(super) async fn disable_autostart(fence: &Fence<'_>, name: &str) -> Result<(), Error> {
    update(fence, name, |instance, patch| {
        patch.disable_autostart(instance)
    })
    .await
}

/// Reads a workload, and sends the patch that `edit` makes, unless that is empty.
async fn update(
    fence: &Fence<'_>,
    name: &str,
    edit: impl Fn(&Instance, &mut Patch),
) -> Result<(), Error> {
    let mut attempts = 1;
    loop {
        let request = instance::get_with_etag(&fence.cluster().project, name);
        let tagged = fence.cluster().client.send(request).await?;
        let mut patch = Patch {
            saved: saved(&tagged.instance),
            ..Patch::default()
        };
        edit(&tagged.instance, &mut patch);
        if patch.devices.is_empty() && patch.config.is_empty() {
            return Ok(());
        }
        // Send the ETag, because the request may arrive late, after a rollback has started the workload again.
        let request = tagged.unless_changed(patch.request(fence, &tagged.instance));
        match fence.send(request).await {
            Err(Error::Incus(error)) if error.status() == Some(412) && attempts < ATTEMPTS => {
                attempts += 1
            }
            result => return result,
        }
    }
}

/// Undoes [`release`] and [`disable_autostart`].
pub(super) async fn restore(fence: &Fence<'_>, name: &str) -> Result<(), Error> {
    let request = instance::get(&fence.cluster().project, name);
    let instance = fence.cluster().client.send(request).await?;
    let mut saved = saved(&instance);
    let mut patch = Patch {
        config: autostart::restore(
            &instance.config.clone().unwrap_or_default(),
            saved.remove(SAVED_CONFIG).unwrap_or_default(),
        ),
        ..Patch::default()
    };
    for (device, removed) in saved {
        // A device that a user has removed meanwhile stays removed.
        let current = instance.devices.as_ref().and_then(|all| all.get(&device));
        if let Some(settings) = current {
            let mut settings = settings.clone();
            settings.extend(removed);
            patch.devices.insert(device, settings);
        }
    }
    fence.send(patch.request(fence, &instance)).await
}

/// Returns the saved device settings of an instance. Ignores a value that doesn't parse.
fn saved(instance: &Instance) -> Devices {
    let config = instance.config.as_ref();
    let saved = config.and_then(|config| config.get(key::RELEASED));
    saved
        .and_then(|text| serde_json::from_str(text).ok())
        .unwrap_or_default()
}

impl Patch {
    fn disable_autostart(&mut self, instance: &Instance) {
        let (keys, saved) = autostart::disable(
            &instance.config.clone().unwrap_or_default(),
            &instance.expanded_config.clone().unwrap_or_default(),
        );
        self.config = keys;
        if !saved.is_empty() {
            self.saved.insert(SAVED_CONFIG.to_owned(), saved);
        }
    }

    fn request(mut self, fence: &Fence<'_>, instance: &Instance) -> Request<()> {
        // An empty value removes the key.
        let saved = if self.saved.is_empty() {
            String::new()
        } else {
            serde_json::to_string(&self.saved).unwrap_or_default()
        };
        self.config.insert(key::RELEASED.to_owned(), saved);
        instance::patch_devices(
            &fence.cluster().project,
            instance,
            &self.devices,
            &self.config,
        )
    }
}
