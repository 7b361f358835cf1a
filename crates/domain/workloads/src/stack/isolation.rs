//! Builds the firewall and the DNS records of a stack with `isolated = true`, which runs on a bridge of its own. Also
//! validates the stack and its apps.
//!
//! An LXC start hook loads the firewall into nftables, and no rule contains an address. An Incus network ACL would need
//! the address of each service's workload, and Incus refuses to change an ACL while a member is offline, as it is
//! during a failover.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::facts::Facts;
use domain_fleet::observation::Link;
use domain_spec::app::device::devices_of_profiles;
use domain_spec::app::{AppSpec, Extension, Kind};
use domain_spec::hook::{Event, Hook, Script, one_line};
use domain_spec::stack::StackSpec;
use domain_spec::value::issue::{Issue, Step, attribute};

use super::hosts::Names;
use crate::service::bridge;

/// The port at which Incus listens by default.
pub const API_PORT: u16 = 8443;

/// The settings that tie a NIC to its declared bridge.
const BOUND_SETTINGS: [&str; 5] = [
    "ipv4.address",
    "ipv6.address",
    "ipv4.routes",
    "ipv6.routes",
    "vlan",
];

type Config = BTreeMap<String, String>;

/// Returns the `raw.lxc` line that loads the firewall. If `nft` fails, the workload doesn't start.
pub(crate) fn hook(bridge: &str, api_ports: &BTreeSet<u16>) -> String {
    let hook = with_rules(Hook::new(Event::PreStart), &[bridge], api_ports);
    hook.run(Script::LOAD_RULES).to_string()
}

/// Makes `hook` load the rules for these bridges into an nftables table with the `owner` flag, which survives a flush.
/// Also sets `$rules` to the rules of the ordinary table.
pub fn with_rules(hook: Hook, bridges: &[&str], api_ports: &BTreeSet<u16>) -> Hook {
    let own = Vec::from_iter(bridges.iter().map(|bridge| format!("{bridge} . {bridge}")));
    let ports = api_ports.iter().chain([&API_PORT]).collect::<BTreeSet<_>>();
    let ports = Vec::from_iter(ports.iter().map(ToString::to_string)).join(", ");
    let (own, bridges) = (own.join(", "), bridges.join(", "));
    let rules = |text, table| {
        let (text, add) = (one_line(text), format!("add element inet {table}"));
        format!("{text} {add} own {{ {own} }}; {add} api {{ {ports} }};")
    };
    let ordinary = rules(include_str!("isolation.nft"), "homelab-isolation");
    let table = "homelab-isolation-owned";
    let owned = rules(include_str!("isolation_owned.nft"), table);
    let owned = format!("{owned} add element inet {table} bridges {{ {bridges} }};");
    hook.set("owned", &owned)
        .run(Script::OWN_RULES)
        .set("rules", &ordinary)
}

/// Returns the config change that makes the DNS server of a stack's bridge resolve `names`; `None` if it already does.
pub fn dns_change(bridge: &Config, names: &Names) -> Option<Config> {
    const KEY: &str = "raw.dnsmasq";
    let domain = bridge.get("dns.domain").map_or("incus", String::as_str);
    let record = |(name, address)| format!("\nhost-record={name},{name}.{domain},{address}");
    // Without `domain-needed`, dnsmasq would ask the LAN's server for the IPv6 address of `db`.
    let wanted = "domain-needed".to_owned() + &String::from_iter(names.iter().map(record));
    (bridge.get(KEY) != Some(&wanted)).then(|| [(KEY.to_owned(), wanted)].into())
}

/// Reports why this project or this Incus can't isolate the stack.
pub fn check_stack(spec: &StackSpec, facts: &Facts) -> Vec<Issue> {
    let mut reasons = Vec::new();
    if !bridge::may_create(facts) {
        reasons.push(format!(
            "The stack needs a bridge of its own, but the project {:?} is restricted or has networks of its own. Use another project",
            facts.project
        ));
    }
    let needed = Extension::PORT_FORWARD;
    if !facts.server.extensions.contains(needed.name) {
        reasons.push(format!(
            "Incus {} can't connect health checks to isolated apps. Upgrade to Incus {}",
            facts.server.version, needed.since
        ));
    }
    let issue = |reason| {
        Issue::new(
            attribute("isolated"),
            format!("Stack {} can't be isolated", spec.name),
            format!("{reason}, or remove `isolated`."),
        )
    };
    reasons.retain(|_| spec.isolated);
    reasons.into_iter().map(issue).collect()
}

/// Returns the issue for an app of an isolated stack that has a `service` without an address.
pub(super) fn needs_address(app: &str, stack: &str) -> Issue {
    Issue::new(
        attribute("service"),
        format!("App {app} needs a `service.address` in the isolated stack {stack}"),
        "Incus forwards a member's address to one bridge only, and the stack has a bridge of its own. Set \
         `service.address` to a free address of your LAN, which needs the agent. Or remove `isolated` from the stack.",
    )
}

/// Reports the settings of an app or a job that would get around the isolation of its stack. A plan has no `facts`,
/// so it checks only what the declaration says.
pub fn check_app(spec: &AppSpec, stack: &str, facts: Option<&Facts>) -> Vec<Issue> {
    let of_profiles = facts.map(|facts| devices_of_profiles(spec, &facts.profiles));
    let mut devices = of_profiles.unwrap_or_default();
    devices.extend(spec.workload.devices.clone());
    devices.retain(|_, device| {
        let kind = device.get("type");
        kind.is_some_and(|kind| kind == "nic" || kind == "infiniband")
    });
    let mut reasons = Vec::new();
    if spec.workload.kind == Kind::Vm {
        reasons
            .push("It is a virtual machine, which has no start hooks. Use a container".to_owned());
    }
    if spec.networking.lan.is_some() {
        reasons.push("The whole LAN would reach it at its own card. Remove `lan`".to_owned());
    }
    if devices.len() > 1 {
        let names = Vec::from_iter(devices.keys().map(String::as_str)).join(", ");
        reasons.push(format!("It has several network cards: {names}. Keep one"));
    }
    for (name, device) in &devices {
        let link = Link::of(name, device);
        let is_managed =
            |link: Link| facts.is_none_or(|facts| facts.dhcp_bridges.contains(&link.network));
        if !link.is_some_and(is_managed) {
            reasons.push(format!(
                "Its network card {name} is not on a managed bridge. Remove the card"
            ));
        }
        if let Some(key) = bound_setting(device) {
            reasons.push(format!(
                "Its network card {name} moves to the stack's bridge, where `{key}` doesn't fit. Remove that setting"
            ));
        }
    }
    let issue = |reason| {
        Issue::new(
            [Step::Attribute("workload")],
            format!("{} can't run in the isolated stack {stack}", spec.name),
            format!("{reason}, or remove `isolated` from the stack."),
        )
    };
    reasons.into_iter().map(issue).collect()
}

/// Returns a setting of a NIC that is valid only on its declared bridge.
pub(crate) fn bound_setting(nic: &Config) -> Option<&'static str> {
    let is_set = |key: &&str| {
        nic.get(*key)
            .is_some_and(|text| !["", "none"].contains(&text.as_str()))
    };
    BOUND_SETTINGS.into_iter().find(is_set)
}

#[cfg(test)]
mod tests;
