//! Reads the Incus devices of a declaration and of its profiles.

pub mod address;
pub mod listener;

use std::collections::BTreeMap;

use crate::app::{AppSpec, Kind};
use crate::value::issue::Step;

/// The types of devices that can be interchangeable between members. A disk or a TPM can't, because it holds data.
pub(crate) const HARDWARE_TYPES: [&str; 5] = ["gpu", "usb", "pci", "unix-char", "unix-hotplug"];

/// The prefixes of device names for mounts and tmpfs. Volume names have no `_`, so no volume's device starts like this.
pub const MOUNT_PREFIX: &str = "mount_";
pub const TMPFS_PREFIX: &str = "tmpfs_";

/// Whether `device` gives one instance exclusive use of host hardware, as a physical NIC or passthrough to a virtual
/// machine does. A GPU is not exclusive for containers, nor with some GPU types for virtual machines.
pub fn is_passthrough(device: &Device, kind: Kind) -> bool {
    let text = |key: &str| device.get(key).map(String::as_str);
    match (text("type"), kind) {
        (Some("pci" | "usb"), Kind::Vm) => true,
        (Some("gpu"), Kind::Vm) => matches!(text("gputype"), None | Some("physical")),
        (Some("nic" | "infiniband"), _) => text("nictype") == Some("physical"),
        _ => false,
    }
}

/// An Incus device, as a flat map of settings.
pub type Device = BTreeMap<String, String>;

/// Devices by name.
pub type Devices = BTreeMap<String, Device>;

/// Whether Incus treats this config value as true.
pub fn is_true(text: &str) -> bool {
    matches!(text.to_lowercase().as_str(), "true" | "1" | "yes" | "on")
}

/// Returns the declared profiles, or `default` if the spec declares none.
pub fn used_profiles(spec: &AppSpec) -> Vec<String> {
    let default = || vec!["default".to_owned()];
    spec.workload.profiles.clone().unwrap_or_else(default)
}

/// Returns the devices that a workload inherits from its profiles. Later profiles win, and devices that the spec
/// overrides are left out.
pub fn devices_of_profiles(spec: &AppSpec, profiles: &BTreeMap<String, Devices>) -> Devices {
    let mut devices = Devices::new();
    for profile in used_profiles(spec) {
        devices.extend(profiles.get(&profile).cloned().unwrap_or_default());
    }
    devices.retain(|name, _| !spec.workload.devices.contains_key(name));
    devices
}

/// Returns the attribute path `workload.<part>`.
pub fn workload_path(part: &'static str) -> Vec<Step> {
    vec![Step::Attribute("workload"), Step::Attribute(part)]
}

/// Returns the attribute path `workload.devices[device][setting]`.
pub fn device_path(device: &str, setting: &str) -> Vec<Step> {
    let mut path = workload_path("devices");
    path.extend([device, setting].map(|key| Step::Key(key.to_owned())));
    path
}

/// Whether a device name is reserved for mounts and tmpfs, such as `mount_media`.
pub(crate) fn is_reserved_device(name: &str) -> bool {
    name.starts_with(MOUNT_PREFIX) || name.starts_with(TMPFS_PREFIX)
}

/// Returns the mount path of a disk device; `None` for the root disk and for other device types.
pub fn disk_path(device: &Device) -> Option<&str> {
    let path = device.get("path")?.trim_end_matches('/');
    (device.get("type")? == "disk" && !path.is_empty()).then_some(path)
}

/// Moves a NIC to the managed bridge `name`.
pub fn attach_to_bridge(nic: &mut BTreeMap<String, String>, name: &str) {
    nic.retain(|key, _| key != "nictype" && key != "parent");
    nic.insert("network".to_owned(), name.to_owned());
}

/// Splits the `source` of a disk device that has a pool into the volume's name and the optional folder in that volume.
pub fn split_source(source: &str) -> (&str, Option<&str>) {
    source
        .split_once('/')
        .map_or((source, None), |(volume, subpath)| (volume, Some(subpath)))
}

/// The reverse of [`split_source`].
pub fn join_source(volume: &str, subpath: Option<&str>) -> String {
    subpath.map_or_else(
        || volume.to_owned(),
        |subpath| format!("{volume}/{subpath}"),
    )
}
