//! Checks the Incus config keys and devices of a new app during the plan, without writing to the cluster.
//!
//! The full check happens in the apply, which writes them to a temporary profile so that Incus validates them.

use domain_fleet::facts::Facts;
use domain_spec::app::Template;
use domain_spec::value::size::parse_size;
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

/// Warns about config keys that aren't in `listed`, and about a `limits.memory` that Incus can't parse.
pub(super) fn config(workload: &Template, listed: &[String]) -> Vec<Diagnostic> {
    // Incus ignores a key with an empty value.
    let set = workload
        .config
        .iter()
        .filter(|(_, value)| !value.is_empty());
    set.filter_map(|(key, value)| Some(setting(key, value, listed)?.at(at("config", key))))
        .collect()
}

fn setting(key: &str, value: &str, listed: &[String]) -> Option<Diagnostic> {
    if key == "limits.memory"
        && !value.ends_with('%')
        && !value.ends_with(" bytes")
        && parse_size(value).is_none()
    {
        let warning = Diagnostic::warning("Incus can't read the value of limits.memory");
        return Some(warning.detail(
            "Write a whole number and a unit without a space, such as \"512MiB\" or \"2GB\".",
        ));
    }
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
        for (key, value, warns) in [
            ("limits.memory", "512MiB", false),
            ("limits.memory", "50%", false),
            ("limits.memory", "512 MB", true),
            ("limits.memoryy", "512MiB", true),
            ("linux.sysctl.net.ipv4.ip_forward", "1", false),
            ("limits.kernel.nofile", "1024", false),
        ] {
            assert_eq!(
                setting(key, value, &listed).is_some(),
                warns,
                "{key} = {value}"
            );
        }
        assert_eq!(setting("limits.memoryy", "1GB", &[]), None);
    }
}
