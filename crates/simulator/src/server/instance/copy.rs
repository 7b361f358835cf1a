//! Copying an instance: what a copy takes over from its original.
//!
//! A copy has all keys of its original but those that begin with `volatile`. So it has the keys by which we know our
//! workloads, and another uuid.

use super::Instance;

/// The only volatile key that a copy takes over.
const BASE_IMAGE: &str = "volatile.base_image";

/// Gives a new instance what its original has, unless the request says otherwise.
pub(super) fn fill(copy: &mut Instance, original: &Instance) {
    let is_copied = |key: &str| !key.starts_with("volatile.") || key == BASE_IMAGE;
    for (key, value) in original.config.iter().filter(|(key, _)| is_copied(key)) {
        let entry = copy.config.entry(key.clone());
        entry.or_insert_with(|| value.clone());
    }
    for (name, device) in &original.devices {
        let entry = copy.devices.entry(name.clone());
        entry.or_insert_with(|| device.clone());
    }
    copy.set("volatile.apply_template", "copy");
    copy.kind.clone_from(&original.kind);
}
