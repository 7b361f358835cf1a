//! Fixed addresses and volumes that go from a workload to its successor, and back.
//!
//! Before: `execute.rs`, whose step says which workload. After: a read and a change. What is taken off is kept in a key of the
//! instance itself, so that the next process that starts it finds it there, also a provider of an older version.

use std::collections::BTreeMap;

use domain::app::spec::key;
use incus::instance::{self, Instance};

use crate::context::fence::Fence;
use crate::error::Error;

/// The settings of a device.
type Device = BTreeMap<String, String>;

/// Devices by name.
type Devices = BTreeMap<String, Device>;

/// Takes something off the devices of a workload that is down: `part` splits a device into what stays and what is taken off.
/// What was taken off before stays noted: this may be the second time.
pub(super) async fn release(
    fence: &Fence<'_>,
    name: &str,
    part: fn(&Device) -> (Device, Device),
) -> Result<(), Error> {
    let instance = read(fence, name).await?;
    let mut released = noted(&instance);
    let mut devices = Devices::new();
    for (device, settings) in instance.devices.clone().unwrap_or_default() {
        let (stays, taken) = part(&settings);
        if !taken.is_empty() {
            released.entry(device.clone()).or_default().extend(taken);
            devices.insert(device, stays);
        }
    }
    if devices.is_empty() {
        return Ok(());
    }
    change(fence, &instance, &devices, &released).await
}

/// Gives a workload back what it has given up.
pub(super) async fn take_back(fence: &Fence<'_>, name: &str) -> Result<(), Error> {
    let instance = read(fence, name).await?;
    let mut devices = Devices::new();
    for (device, fixed) in noted(&instance) {
        // A device that a user has removed meanwhile stays removed.
        let there = instance.devices.as_ref().and_then(|all| all.get(&device));
        if let Some(settings) = there {
            let mut settings = settings.clone();
            settings.extend(fixed);
            devices.insert(device, settings);
        }
    }
    change(fence, &instance, &devices, &Devices::new()).await
}

async fn read(fence: &Fence<'_>, name: &str) -> Result<Instance, Error> {
    let request = instance::get(&fence.cluster().project, name);
    Ok(fence.cluster().client.send(request).await?)
}

/// What is noted on an instance; what cannot be read is nothing that we have written.
fn noted(instance: &Instance) -> Devices {
    let config = instance.config.as_ref();
    let noted = config.and_then(|config| config.get(key::RELEASED));
    noted
        .and_then(|text| serde_json::from_str(text).ok())
        .unwrap_or_default()
}

async fn change(
    fence: &Fence<'_>,
    instance: &Instance,
    devices: &Devices,
    released: &Devices,
) -> Result<(), Error> {
    // An empty value removes the key.
    let noted = match released.is_empty() {
        true => String::new(),
        false => serde_json::to_string(released).unwrap_or_default(),
    };
    let config = BTreeMap::from([(key::RELEASED.to_owned(), noted)]);
    let request = instance::patch_devices(&fence.cluster().project, instance, devices, &config);
    fence.send(request).await
}
