//! Validates `workload.devices_everywhere`, the list of a workload's hardware devices that other members have too.

use std::collections::BTreeSet;

use super::Declared;
use crate::app::device::HARDWARE_TYPES;
use crate::value::given::Given;
use crate::value::issue::{Issue, Step};

pub(super) fn read(declared: &Declared, issues: &mut Vec<Issue>) -> Option<BTreeSet<String>> {
    let Some(workload) = declared.workload.optional(Some)? else {
        return Some(BTreeSet::new());
    };
    let names = workload
        .devices_everywhere
        .optional(Some)?
        .map_or(&[][..], Vec::as_slice);
    for name in names.iter().filter_map(Given::known) {
        let device = workload
            .devices
            .optional(|all| Some(all.get(name)))?
            .flatten();
        let kind = device.and_then(|device| device.known()?.get("type")?.known());
        let detail = match (device, kind) {
            (None, _) => format!(
                "`workload.devices` has no device {name:?}. Declare it there, or remove it from the list."
            ),
            (_, Some(kind)) if !HARDWARE_TYPES.contains(&kind.as_str()) => format!(
                "The device {name:?} has the type {kind}. Only these types can be the same on several members: {}.",
                HARDWARE_TYPES.join(", ")
            ),
            _ => continue,
        };
        let path = ["workload", "devices_everywhere"].map(Step::Attribute);
        issues.push(Issue::new(
            path,
            "`devices_everywhere` is not valid",
            detail,
        ));
    }
    names.iter().map(|name| name.known().cloned()).collect()
}
