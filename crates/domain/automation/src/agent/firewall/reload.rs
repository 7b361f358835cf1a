//! Builds the config changes that reload a member's firewall rules without restarting an app.
//!
//! Incus reloads the rules of a bridge or a NIC whenever one of its settings changes. So these changes write an
//! equivalent value, such as `on` for `true`, and then restore the original.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::Link;
use domain_protection::network_lease::guard::{Patch, check_autorestart};
use domain_spec::app::device::{Devices, is_true};
use domain_spec::app::oci::raw_lxc;
use domain_spec::hook::{Hook, Mark, Script};
use domain_workloads::stack::isolation;

type Config = BTreeMap<String, String>;

/// Bridge settings and their defaults. They are member-specific, so Incus changes them on one member only, even while
/// another member is offline.
const MEMBER_SETTINGS: [(&str, &str); 2] =
    [("bgp.ipv6.nexthop", "::"), ("bgp.ipv4.nexthop", "0.0.0.0")];

const NIC_FILTERS: [&str; 3] = [
    "security.mac_filtering",
    "security.ipv4_filtering",
    "security.ipv6_filtering",
];

/// Returns the patch that gives an agent a start hook which loads the isolation rules of `bridges`. The hook always
/// succeeds.
pub fn agent_hook(
    config: &Config,
    bridges: &BTreeSet<String>,
    api_ports: &BTreeSet<u16>,
) -> Result<Patch, String> {
    check_autorestart(config)?;
    let bridges = Vec::from_iter(bridges.iter().map(String::as_str));
    let hook = isolation::with_rules(Hook::marked(Mark::ISOLATION, []), &bridges, api_ports)
        .run(Script::TRY_RULES)
        .to_string();
    let before = config.get(raw_lxc::KEY).map_or("", String::as_str);
    let mut patch = Patch::default();
    if !before.lines().any(|line| line == hook) {
        // Keep the network lease's line last. Otherwise the agent would mistake it for a new one.
        let others = before.lines().filter(|line| !Mark::ISOLATION.is_on(line));
        let lines = Vec::from_iter([hook.as_str()].into_iter().chain(others));
        patch
            .config
            .insert(raw_lxc::KEY.to_owned(), lines.join("\n"));
    }
    Ok(patch)
}

/// Returns two changes that set and then unset a default value on a bridge. `config` is the bridge's config on this
/// member. Returns `None` if the user has set both next hops.
pub fn bridge_changes(config: &Config) -> Option<[Config; 2]> {
    let is_free =
        |(key, default): &(&str, &str)| config.get(*key).is_none_or(|value| value == default);
    let (key, default) = MEMBER_SETTINGS.into_iter().find(is_free)?;
    Some([default, ""].map(|value| [(key.to_owned(), value.to_owned())].into()))
}

/// Returns the patch that toggles a filter of each bridged NIC between `true` and `on`. A second such patch restores
/// `true`.
pub fn nic_change(devices: &Devices) -> Patch {
    let respell = |(name, device): (&String, &Config)| {
        Link::of(name, device)?;
        let key = NIC_FILTERS
            .into_iter()
            .find(|key| device.get(*key).is_some_and(|text| is_true(text)))?;
        let word = if device[key] == "true" { "on" } else { "true" };
        let mut device = device.clone();
        device.insert(key.to_owned(), word.to_owned());
        Some((name.clone(), device))
    };
    Patch {
        devices: devices.iter().filter_map(respell).collect(),
        ..Patch::default()
    }
}
