//! The LXC hook that connects the bridges of a private network on all members by unicast VXLAN.
//!
//! A bridge has one tunnel port, so there is no loop. Each hook lists all members, so that a member can start its apps
//! without asking another one. The list is not part of the spec hash, and is updated in place.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};

use domain_fleet::observation::{ListedInstance, Power};
use domain_spec::app::key;
use domain_spec::app::oci::{Config, raw_lxc};
use domain_spec::bridge_name;
use domain_spec::hook::{Event, Hook, Mark, Script, one_line};

/// The UDP port of the tunnels. Our nftables table drops connections to the same TCP port, and a member without the
/// table refuses them.
pub const PORT: u16 = 8473;

/// The bytes that VXLAN adds to a packet.
pub const OVERHEAD: u32 = 50;

/// Whenever Incus sets a bridge up, it deletes the tunnel, unless this member-specific config key of the bridge names
/// it.
const EXTERNAL_INTERFACES: &str = "bridge.external_interfaces";

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tunnels {
    /// The MTU of each network, by [`bridge_name::network_id`].
    pub mtus: BTreeMap<String, u32>,
    /// The addresses of all members. Empty on a single server.
    pub members: BTreeSet<Ipv4Addr>,
}

impl Tunnels {
    /// Parses the tunnels from the hook in a workload's config.
    pub fn of(config: &Config) -> Option<Self> {
        config.get(key::APP)?;
        let mut tunnels = Self::default();
        for word in config
            .get(raw_lxc::KEY)?
            .lines()
            .find_map(|line| Mark::PRIVATE.words(line))?
        {
            match word.split_once('/') {
                Some((id, mtu)) => tunnels.mtus.extend([(id.to_owned(), mtu.parse().ok()?)]),
                None => tunnels.members.extend([word.parse::<Ipv4Addr>().ok()?]),
            }
        }
        Some(tunnels)
    }

    /// Returns the tunnels that the running workloads of a member need, if any.
    pub fn on_member(
        member: &Option<String>,
        instances: &[ListedInstance],
        members: BTreeSet<Ipv4Addr>,
    ) -> Option<Self> {
        let running = instances
            .iter()
            .filter(|one| one.member == *member && one.power != Power::Stopped);
        let mtus = BTreeMap::from_iter(
            running
                .filter_map(|one| Self::of(one.config.as_ref()?))
                .flat_map(|one| one.mtus),
        );
        (!mtus.is_empty()).then_some(Self { mtus, members })
    }

    pub fn hook(&self) -> Hook {
        let tunnels = Vec::from_iter(self.mtus.iter().map(|(id, mtu)| format!("{id}/{mtu}")));
        let members = Vec::from_iter(self.members.iter().map(ToString::to_string));
        let bridges = Vec::from_iter(
            self.mtus
                .keys()
                .map(|id| format!("{}{id}", bridge_name::NETWORK_PREFIX)),
        )
        .join(", ");
        let mut rules = format!(
            "{} add element inet homelab-private bridges {{ {bridges} }};",
            one_line(include_str!("private.nft"))
        );
        if !members.is_empty() {
            rules = format!(
                "{rules} add element inet homelab-private members {{ {} }};",
                members.join(", ")
            );
        }
        let owned = rules
            .replace(
                "homelab-private {",
                "homelab-private { flags owner, persist;",
            )
            .replace("homelab-private", "homelab-private-owned");
        Hook::marked(Mark::PRIVATE, tunnels.iter().chain(&members).cloned())
            .set("owned", &owned)
            .run(Script::OWN_RULES)
            .set("rules", &rules)
            .set("tunnels", &tunnels.join(" "))
            .set("members", &members.join(" "))
            .run(Script::CONNECT_MEMBERS)
            .run(Script::SEND_HEARTBEATS)
    }
}

/// Returns the address in the URL of a member; `None` for a host name or an IPv6 address.
pub fn member_address(url: &str) -> Option<Ipv4Addr> {
    Some(
        *url.trim_start_matches("https://")
            .parse::<SocketAddrV4>()
            .ok()?
            .ip(),
    )
}

/// Returns the IPv4 addresses of the members. `urls` has the URL of each member.
pub fn members(urls: &BTreeMap<String, String>) -> BTreeSet<Ipv4Addr> {
    urls.values()
        .filter_map(|url| member_address(url))
        .collect()
}

/// Returns the workloads on `bridge` whose hook has a list of members that differs from `members`.
pub fn outdated<'a>(
    bridge: &str,
    instances: &'a [ListedInstance],
    members: &BTreeSet<Ipv4Addr>,
) -> Vec<&'a ListedInstance> {
    let is_outdated =
        |stored: Tunnels| stored.members != *members && stored.mtus.contains_key(id(bridge));
    instances
        .iter()
        .filter(|one| {
            one.config
                .as_ref()
                .and_then(Tunnels::of)
                .is_some_and(is_outdated)
        })
        .collect()
}

/// Returns the keys that make the hook of a workload list `members`.
pub fn with_members(config: &Config, members: &BTreeSet<Ipv4Addr>) -> Config {
    let Some(stored) = Tunnels::of(config).filter(|stored| stored.members != *members) else {
        return Config::new();
    };
    let hook = Tunnels {
        members: members.clone(),
        ..stored
    }
    .hook()
    .to_string();
    let lines = config[raw_lxc::KEY].lines().map(|line| {
        if Mark::PRIVATE.is_on(line) {
            &hook
        } else {
            line
        }
    });
    [(raw_lxc::KEY.to_owned(), Vec::from_iter(lines).join("\n"))].into()
}

pub(crate) fn id(bridge: &str) -> &str {
    bridge_name::network_id(bridge).unwrap_or_default()
}

/// Returns the name of a bridge's tunnel on the members.
pub fn device(bridge: &str) -> String {
    format!("hlvx{}", id(bridge))
}

/// Returns the name of the network device that carries the heartbeats between two members. It is the same on both.
pub fn heartbeat_device(one: Ipv4Addr, other: Ipv4Addr) -> String {
    format!("hlhb{:06x}", (one.to_bits() ^ other.to_bits()) & 0xff_ffff)
}

pub fn bridge_config(mtu: u32) -> Config {
    let off =
        ["ipv4.address", "ipv6.address", "dns.mode"].map(|key| (key.to_owned(), "none".to_owned()));
    off.into_iter()
        .chain([("bridge.mtu".to_owned(), mtu.to_string())])
        .collect()
}

/// Returns the config keys that keep Incus from deleting the tunnel of a member's bridge; `None` if `config` already
/// has them.
pub fn member_change(bridge: &str, config: &Config) -> Option<Config> {
    let device = device(bridge);
    (config.get(EXTERNAL_INTERFACES) != Some(&device))
        .then(|| [(EXTERNAL_INTERFACES.to_owned(), device)].into())
}

pub fn removal_hook(bridge: &str) -> Hook {
    Hook::new(Event::PreStart)
        .set("tunnel", &device(bridge))
        .run(Script::DELETE_TUNNEL)
        .set("owned", "delete table inet homelab-private-owned;")
        .run(Script::OWN_RULES)
}
