//! Decides which members have the devices in `workload.devices_everywhere`. Only those members get the app's workloads.

pub mod qemu;

use std::collections::BTreeMap;

use domain_fleet::observation::{MemberStatus, Observation};
use domain_spec::app::AppSpec;
use domain_spec::app::device::device_path;
use domain_spec::value::issue::Issue;

/// The keys with which a device selects hardware.
const SELECTORS: [&str; 6] = ["vendorid", "productid", "serial", "pci", "address", "id"];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bus {
    Gpu,
    Usb,
    Pci,
}

/// A piece of hardware that a member reports: its bus, and its values for keys such as `vendorid`.
pub type Listed = (Bus, BTreeMap<&'static str, String>);

/// What a member needs for an app, or for one of its devices.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Requirement {
    /// Hardware with all of these values.
    Listed(Bus, BTreeMap<&'static str, String>),
    /// A device file.
    Path(String),
    /// QEMU and KVM.
    VirtualMachines,
}

impl Requirement {
    fn of(device: &BTreeMap<String, String>) -> Option<Self> {
        let selected = SELECTORS
            .into_iter()
            .filter_map(|key| Some((key, normalise(device.get(key)?))));
        let bus = match device.get("type")?.as_str() {
            "gpu" => Bus::Gpu,
            "usb" | "unix-hotplug" => Bus::Usb,
            "pci" => Bus::Pci,
            _ => {
                return Some(Self::Path(
                    device.get("source").or(device.get("path"))?.clone(),
                ));
            }
        };
        Some(Self::Listed(bus, selected.collect()))
    }

    /// Whether a member with this hardware meets the requirement. Always false for the requirements that a hardware
    /// list can't show, such as a path, which needs a probe.
    pub fn is_met_by(&self, hardware: &[Listed]) -> bool {
        let Self::Listed(bus, wanted) = self else {
            return false;
        };
        hardware.iter().any(|(own_bus, values)| {
            let has = |(key, value): (&&str, &String)| {
                values.get(key).is_some_and(|own| normalise(own) == *value)
            };
            own_bus == bus && wanted.iter().all(has)
        })
    }
}

/// Normalises a value for comparison. Incus lists a PCI address with its domain, but also accepts one without.
fn normalise(value: &str) -> String {
    value.trim_start_matches("0000:").to_lowercase()
}

/// Returns the requirements of an app, each with the name of its device.
pub fn requirements(spec: &AppSpec) -> impl Iterator<Item = (&str, Requirement)> {
    spec.devices_everywhere.iter().filter_map(|name| {
        let device = spec.workload.devices.get(name)?;
        // An optional device is not a requirement, because Incus starts a container without it.
        let is_optional = device
            .get("required")
            .is_some_and(|text| !domain_spec::app::device::is_true(text));
        Some((
            name.as_str(),
            Requirement::of(device).filter(|_| !is_optional)?,
        ))
    })
}

/// Returns the members to ask for their hardware.
pub fn members_to_ask(observation: &Observation) -> Vec<String> {
    let online = observation
        .members
        .iter()
        .filter(|one| one.status == MemberStatus::Online);
    online.map(|one| one.name.clone()).collect()
}

/// Refuses an app whose member lacks a device, or that no member can run.
pub(crate) fn check(spec: &AppSpec, observation: &Observation) -> Option<Issue> {
    let issue = |summary, device: &String, detail: &str| {
        Issue::new(device_path(device, "type"), summary, detail)
    };
    if let Some((member, device)) = spec
        .member()
        .and_then(|member| observation.lacking.get_key_value(member))
    {
        let detail = "Choose a member that has it, for the workload or its stack, or correct the device. `incus info --resources --target MEMBER` lists the hardware.";
        return Some(issue(
            format!("Member {member} doesn't have the device {device}"),
            device,
            detail,
        ));
    }
    let device = observation.lacking.values().next()?;
    let is_hopeless = members_to_ask(observation)
        .iter()
        .all(|name| observation.lacking.contains_key(name));
    let detail = "Correct the device. `incus info --resources --target MEMBER` lists the hardware.";
    is_hopeless.then(|| issue(format!("No member has the device {device}"), device, detail))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_device_needs_hardware_with_all_of_its_values() {
        let values = |pairs: &[(&'static str, &str)]| {
            BTreeMap::from_iter(pairs.iter().map(|(key, value)| (*key, (*value).to_owned())))
        };
        let hardware = [
            (
                Bus::Gpu,
                values(&[("vendorid", "8086"), ("pci", "0000:00:02.0")]),
            ),
            (
                Bus::Usb,
                values(&[("vendorid", "10c4"), ("productid", "ea60")]),
            ),
        ];
        for (device, is_met) in [
            (&[("type", "gpu"), ("gid", "44")][..], true),
            (&[("type", "gpu"), ("pci", "00:02.0")], true),
            (&[("type", "gpu"), ("vendorid", "10de")], false),
            (&[("type", "usb"), ("vendorid", "10C4")], true),
            (&[("type", "usb"), ("vendorid", "8086")], false),
            (
                &[
                    ("type", "unix-hotplug"),
                    ("vendorid", "10c4"),
                    ("productid", "0001"),
                ],
                false,
            ),
        ] {
            let device = values(device)
                .into_iter()
                .map(|(key, value)| (key.to_owned(), value));
            let requirement = Requirement::of(&device.collect()).expect("a requirement");
            assert_eq!(requirement.is_met_by(&hardware), is_met, "{requirement:?}");
        }
    }
}
