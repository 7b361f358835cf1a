//! Builds the config keys that stop Incus from starting a workload when its member boots, so that the agent starts it
//! instead.

use std::collections::BTreeMap;

use domain_fleet::observation::marks::AUTOSTART_KEY;
use domain_spec::app::AppSpec;
use domain_spec::app::device::is_true;

pub const AUTOSTART: &str = "boot.autostart";

/// Returns the config keys that leave the start at boot to the agent. Returns none if the user has turned
/// `boot.autostart` off.
pub fn keys(spec: &AppSpec) -> BTreeMap<String, String> {
    let is_off = spec
        .workload
        .config
        .get(AUTOSTART)
        .is_some_and(|value| !is_true(value) && value != "last-state");
    let keys = [(AUTOSTART, "false"), (AUTOSTART_KEY, "agent")]
        .into_iter()
        .filter(|_| !is_off);
    keys.map(|(key, value)| (key.to_owned(), value.to_owned()))
        .collect()
}
