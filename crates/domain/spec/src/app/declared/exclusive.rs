//! Refuses host ports, fixed addresses and passthrough devices that two workloads of one app would need at once. The
//! devices of profiles and of other instances must be read from the cluster, so the preflight before a rollout checks
//! those.

use std::collections::BTreeMap;

use super::{Declared, GivenMap};
use crate::app::device::address::fixed_address;
use crate::app::device::listener::host_ports;
use crate::app::device::{device_path, is_passthrough};
use crate::app::{AppType, Kind, Replicas, Strategy};
use crate::value::issue::Issue;

pub(super) fn check(
    declared: &Declared,
    r#type: Option<AppType>,
    replicas: Option<Replicas>,
    issues: &mut Vec<Issue>,
) {
    let workload = declared.workload.known();
    let devices = workload.and_then(|workload| workload.devices.known());
    let kind = if declared.is_vm() {
        Kind::Vm
    } else {
        Kind::Container
    };
    for (name, device) in devices.into_iter().flatten() {
        let Some(device) = device.known().map(known) else {
            continue;
        };
        match r#type.map(AppType::strategy) {
            Some(Strategy::BlueGreen) => check_blue_green_device(name, &device, kind, issues),
            Some(Strategy::StopReplace) => check_single_replica(name, &device, replicas, issues),
            None => {}
        }
    }
}

/// Returns the device's settings without the unknown ones.
fn known(device: &GivenMap) -> BTreeMap<String, String> {
    let setting = |(key, value): (&String, &crate::value::given::Given<String>)| {
        Some((key.clone(), value.known()?.clone()))
    };
    device.iter().filter_map(setting).collect()
}

/// Refuses a device that the old and the new generation can't both have during a blue-green rollout.
fn check_blue_green_device(
    name: &str,
    device: &BTreeMap<String, String>,
    kind: Kind,
    issues: &mut Vec<Issue>,
) {
    let (setting, what) = match (host_ports(device), fixed_address(device)) {
        (Some(_), _) => ("listen", "takes a port of the host"),
        (None, Some(setting)) => (setting, "has a fixed address"),
        (None, None) if is_passthrough(device, kind) => {
            ("type", "passes a device of the host through")
        }
        (None, None) => return,
    };
    issues.push(Issue::new(
        device_path(name, setting),
        "The old and the new generation can't share a device",
        format!(
            "The device {name:?} {what}, and both generations run during an upgrade. Remove the device and use `service` for ports, or set \
             `type = \"generic-exclusive\"`, which stops the old generation first."
        ),
    ));
}

fn check_single_replica(
    name: &str,
    device: &BTreeMap<String, String>,
    replicas: Option<Replicas>,
    issues: &mut Vec<Issue>,
) {
    let several = replicas.filter(|replicas| *replicas != Replicas::Count(1));
    let (Some(setting), Some(replicas)) = (fixed_address(device), several) else {
        return;
    };
    issues.push(Issue::new(
        device_path(name, setting),
        "Several workloads cannot have one address",
        format!("`replicas` is {replicas}. Set it to 1, or remove `{setting}` from the device."),
    ));
}
