//! Checks the Incus config keys and devices of a new app during the plan, without writing to the cluster.
//!
//! The full check happens in the apply, which writes them to a temporary profile so that Incus validates them.

use domain_fleet::facts::Facts;
use domain_spec::app::Template;

use tfplugin::{Diagnostic, Path};

use crate::spelling::closest;

/// Instance config keys that Incus accepts, although its list of known keys omits them.
const UNLISTED: [&str; 5] = [
    "environment.*",
    "limits.kernel.*",
    "security.syscalls.blacklist*",
    "security.syscalls.whitelist",
    "user.*",
];

/// Warns about devices whose network doesn't exist.
pub(super) fn networks(workload: &Template, facts: &Facts) -> Vec<Diagnostic> {
    let missing = workload.devices.iter().filter_map(|(name, device)| {
        let network = device
            .get("network")
            .filter(|network| !network.is_empty() && !facts.networks.contains_key(*network))?;
        let warning = Diagnostic::warning(format!("The network {network:?} does not exist"));
        let detail = format!(
            "The device {name:?} uses this network. `incus network list` shows the networks."
        );
        Some(warning.detail(detail).at(at("devices", name)))
    });
    missing.collect()
}

/// Warns about config keys that aren't in `listed`.
pub(super) fn config(workload: &Template, listed: &[String]) -> Vec<Diagnostic> {
    // Incus ignores a key with an empty value.
    let set = workload
        .config
        .iter()
        .filter(|(_, value)| !value.is_empty());
    set.filter_map(|(key, _)| Some(setting(key, listed)?.at(at("config", key))))
        .collect()
}

fn setting(key: &str, listed: &[String]) -> Option<Diagnostic> {
    let matches = |pattern: &str| match pattern.split_once(['*', '<', '[']) {
        Some((start, _)) => key.starts_with(start),
        None => key == pattern,
    };
    let keys = || listed.iter().map(String::as_str);
    if listed.is_empty() || keys().chain(UNLISTED).any(matches) {
        return None;
    }
    let advice = match closest(key, keys()) {
        Some(meant) => format!("Did you mean `{meant}`?"),
        None => "Correct the spelling, or remove the key.".to_owned(),
    };
    let detail = format!("Your version of Incus doesn't list this key for instances. {advice}");
    Some(Diagnostic::warning(format!("Incus doesn't know {key}")).detail(detail))
}

fn at(part: &str, key: &str) -> Path {
    Path::root().attr("workload").attr(part).key(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_settings_that_incus_would_refuse_get_a_warning() {
        let listed = ["limits.memory", "linux.sysctl.*"].map(str::to_owned);
        for (key, warns) in [
            ("limits.memory", false),
            ("limits.memoryy", true),
            ("linux.sysctl.net.ipv4.ip_forward", false),
            ("limits.kernel.nofile", false),
        ] {
            assert_eq!(setting(key, &listed).is_some(), warns, "{key}");
        }
        assert_eq!(setting("limits.memoryy", &[]), None);
    }
}
