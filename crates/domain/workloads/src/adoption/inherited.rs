//! Recognises the instances that the tool homelab-ops created, so that an app can adopt them. They have the same config
//! keys as our workloads for the app, the replica and the generation, but no spec hash.

use std::collections::BTreeMap;

use domain_fleet::observation::ListedInstance;
use domain_spec::app::key;

/// Returns the names of the instances that homelab-ops created for `app`, in the order of their replicas.
///
/// Incus omits the config of an instance whose member is unreachable. The result includes such an instance if its name
/// fits the app, so that the import fails instead of leaving it out.
pub fn inherited_instances(app: &str, seen: &[ListedInstance]) -> Vec<String> {
    let prefix = format!("{app}-");
    let with_ordinal = |instance: &ListedInstance| {
        let ordinal: Option<u32> = match &instance.config {
            Some(config) if is_inherited(app, config) => {
                config.get(key::MEMBER).and_then(|text| text.parse().ok())
            }
            None if instance.name.starts_with(&prefix) => None,
            _ => return None,
        };
        Some((ordinal, instance.name.clone()))
    };
    let mut found = Vec::from_iter(seen.iter().filter_map(with_ordinal));
    found.sort();
    found.into_iter().map(|(_, name)| name).collect()
}

/// Whether homelab-ops created the instance with this config for `app`.
pub(super) fn is_inherited(app: &str, config: &BTreeMap<String, String>) -> bool {
    config.get(key::APP).is_some_and(|owner| owner == app)
        && !config.contains_key(key::SPEC)
        && !config.contains_key(key::ADOPTED)
}
