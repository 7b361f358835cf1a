//! What two workloads cannot have at once: a port of their host or a fixed address.
//!
//! Before: `declared.rs` reads every part. After: nothing; each clash is an issue. What profiles bring, and what others
//! have taken, is asked of the cluster before a rollout (`preflight`).

use std::collections::BTreeMap;

use super::{Declared, GivenMap};
use crate::app::preflight::{fixed_address, host_ports, is_handed_over, of_device};
use crate::app::spec::{AppType, Kind, Replicas, Strategy};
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
            Some(Strategy::BlueGreen) => beside_itself(name, &device, kind, issues),
            Some(Strategy::StopReplace) => one_address(name, &device, replicas, issues),
            None => {}
        }
    }
}

/// The settings of a device that are known.
fn known(device: &GivenMap) -> BTreeMap<String, String> {
    let setting = |(key, value): (&String, &crate::value::given::Given<String>)| {
        Some((key.clone(), value.known()?.clone()))
    };
    device.iter().filter_map(setting).collect()
}

/// A new generation comes up beside the old one, and both would want the same.
fn beside_itself(
    name: &str,
    device: &BTreeMap<String, String>,
    kind: Kind,
    issues: &mut Vec<Issue>,
) {
    let (setting, what) = match (host_ports(device), fixed_address(device)) {
        (Some(_), _) => ("listen", "takes a port of the host"),
        (None, Some(setting)) => (setting, "has a fixed address"),
        (None, None) if is_handed_over(device, kind) => {
            ("type", "passes a device of the host through")
        }
        (None, None) => return,
    };
    issues.push(Issue::new(
        of_device(name, setting),
        "A new generation could not come up beside the old one",
        format!(
            "The device {name:?} {what}, and both generations would want it. Remove it and use `service` for ports, or set \
             `type = \"generic-exclusive\"`, which stops the old one first."
        ),
    ));
}

fn one_address(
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
        of_device(name, setting),
        "Several workloads cannot have one address",
        format!("`replicas` is {replicas}. Expected 1, or a device without `{setting}`."),
    ));
}
