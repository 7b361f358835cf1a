//! Copies an instance with all config keys except the `volatile` ones. A copy of a workload therefore has the same
//! `user.homelab-ops.*` keys as the original, but a new uuid.

use super::Instance;

/// The only volatile key that is copied.
const BASE_IMAGE: &str = "volatile.base_image";

/// Copies the original's keys and devices, except those that the request sets itself.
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
    copy.config.retain(|_, value| !value.is_empty());
    copy.set("volatile.apply_template", "copy");
    copy.kind.clone_from(&original.kind);
}
