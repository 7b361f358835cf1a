//! Refuses the devices that Incus would refuse on a virtual machine, so that the error comes before a rollout stops the
//! old virtual machine.

use super::{Declared, GivenMap};
use crate::app::device::{device_path, is_true};
use crate::value::given::Given;
use crate::value::issue::{Issue, element};

const NO_DEVICE_FILES: &str = "A virtual machine can't share a device file of its member. Pass the hardware through with `type = \"usb\"`, `vendorid` and `productid`.";
const TIED: &str = "Hardware of a member can't migrate. Remove the device, or `live_migration`.";
const NO_FOLDERS: &str = "A folder or a disk of a member can't migrate. Use a replicated volume, or remove `live_migration`.";

pub(super) fn check(declared: &Declared, issues: &mut Vec<Issue>) {
    if !declared.is_vm() {
        return;
    }
    let migrates = declared.live_migration == Given::Known(true);
    let devices = declared
        .workload
        .known()
        .and_then(|one| one.devices.known());
    for (name, device) in devices.into_iter().flatten() {
        let Some(device) = device.known() else {
            continue;
        };
        let summary = format!("A virtual machine can't have the device {name:?}");
        let refusal = refusal(device, migrates);
        issues.extend(refusal.map(|(key, why)| Issue::new(device_path(name, key), summary, why)));
    }
    let mounts = declared.mounts.known().filter(|_| migrates);
    for (name, mount) in mounts.into_iter().flatten() {
        if mount
            .known()
            .is_some_and(|one| one.source.known().is_some())
        {
            let summary = format!("A virtual machine can't have the mount {name:?}");
            issues.push(Issue::new(element("mounts", name), summary, NO_FOLDERS));
        }
    }
}

/// Returns the setting that Incus refuses, and why. An unknown value never causes a refusal.
fn refusal(device: &GivenMap, migrates: bool) -> Option<(&'static str, &'static str)> {
    let text = |key: &str| match device.get(key) {
        None | Some(Given::Absent) => Some(""),
        Some(given) => given.known().map(String::as_str),
    };
    let is = |key: &str, value: &str| text(key) == Some(value);
    let is_of_member = |source: &str| source.starts_with('/') && is("pool", "");
    Some(match text("type")? {
        "unix-char" | "unix-block" | "unix-hotplug" => ("type", NO_DEVICE_FILES),
        "nic" if is("nictype", "ipvlan") => (
            "nictype",
            "Only containers can use ipvlan. Use `lan`, or a bridged card.",
        ),
        "gpu" if is("gputype", "mig") => (
            "gputype",
            "Only containers can use MIG. Use another `gputype`.",
        ),
        "proxy" if text("nat").is_some_and(|nat| !is_true(nat)) => (
            "type",
            "The proxy of a virtual machine needs `nat = \"true\"` and a fixed address. Use `service.ports` instead.",
        ),
        "usb" | "pci" | "gpu" if migrates => ("type", TIED),
        "nic" if migrates && is("nictype", "sriov") => ("nictype", TIED),
        "disk" if migrates && text("source").is_some_and(is_of_member) => ("source", NO_FOLDERS),
        "disk" if migrates && (is("io.bus", "nvme") || is("io.bus", "virtiofs")) => (
            "io.bus",
            "A disk on this bus can't migrate. Remove `io.bus`, or `live_migration`.",
        ),
        _ => return None,
    })
}
