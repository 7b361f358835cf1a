//! Computes the config of the small NAT bridges that homelab creates. Each belongs to one app or isolated stack, and is
//! deleted with it.
//!
//! The agents have one, through which they check workloads and endpoints. An app with a `service.address` gets one
//! where the kernel module `br_netfilter` is missing, as on IncusOS. Other workloads on the member then reach that
//! address without the NAT rule of [`hairpin`](crate::networking::hairpin), and keep their source address.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use domain_fleet::facts::Facts;
use domain_fleet::observation::network::Nic;
use domain_spec::app::AppSpec;
use domain_spec::app::device::is_true;
use domain_spec::value::subnet::Subnet;

use crate::stack::isolation;

/// Tells the user how to open the firewall of a member.
pub const FIREWALL_ADVICE: &str = "Firewalls such as ufw and firewalld drop them unless you allow the traffic to and \
    from the bridges of Incus. See \"Firewalls\" in the reference page \"Networking\".";

/// Returns the config of an app's own bridge, which replaces the bridge of `nic`. `shared` is the config of the
/// replaced bridge. Returns `None` if the switch would drop an address or a rule that the user has set.
pub fn own_config(
    nic: &Nic,
    shared: &BTreeMap<String, String>,
    facts: &Facts,
) -> Option<BTreeMap<String, String>> {
    let is_bound = isolation::bound_setting(&nic.settings).is_some();
    (may_create(facts) && !is_bound && !is_set(shared, "security.acls"))
        .then(|| inherited_config(shared))
}

/// Whether the project can use a bridge that homelab creates.
pub(crate) fn may_create(facts: &Facts) -> bool {
    facts.project_config.as_ref().is_some_and(|project| {
        let is_on = |key: &str| project.get(key).is_some_and(|text| is_true(text));
        let has_own_networks = facts.project != "default" && is_on("features.networks");
        !has_own_networks && !is_on("restricted")
    })
}

fn is_set(config: &BTreeMap<String, String>, key: &str) -> bool {
    config
        .get(key)
        .is_some_and(|value| !["", "none"].contains(&value.as_str()))
}

/// Returns the config of a new bridge that replaces a shared one. It inherits the MTU, the DNS settings and the use of
/// IPv6 from `shared`.
pub fn inherited_config(shared: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let mut own = if is_set(shared, "ipv6.address") {
        config(&[("ipv6.address", "auto"), ("ipv6.nat", "true")])
    } else {
        config(&[("ipv6.address", "none")])
    };
    let inherited = [
        "bridge.mtu",
        "dns.domain",
        "dns.mode",
        "dns.nameservers",
        "dns.search",
    ];
    own.extend(
        inherited
            .iter()
            .filter_map(|key| Some(((*key).to_owned(), shared.get(*key)?.clone()))),
    );
    own
}

/// The properties of an app that determine whether it can reach other apps' services without `br_netfilter`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Neighbour {
    pub name: String,
    pub has_service: bool,
    pub has_own_bridge: bool,
    pub stack: Option<String>,
}

impl Neighbour {
    /// Returns the first app that can't exchange service traffic with this one if both run on the same member. Ignores
    /// the apps of the same stack, which reach each other by host name.
    pub fn first_blocked<'a>(
        &self,
        others: impl IntoIterator<Item = &'a Self>,
    ) -> Option<&'a Self> {
        others.into_iter().find(|other| {
            other.name != self.name
                && (self.has_service || other.has_service)
                && !(self.has_own_bridge || other.has_own_bridge)
                && (self.stack.is_none() || self.stack != other.stack)
        })
    }
}

impl From<&AppSpec> for Neighbour {
    fn from(spec: &AppSpec) -> Self {
        Self {
            name: spec.name.clone(),
            has_service: spec.service.is_some(),
            has_own_bridge: spec.has_own_bridge || spec.is_isolated,
            stack: spec.stack.clone(),
        }
    }
}

/// Returns the config of the agents' bridge. Incus chooses a free subnet. DHCP and DNS are off, so Incus runs no
/// dnsmasq for it.
pub fn agent_config() -> BTreeMap<String, String> {
    config(&[
        ("ipv4.dhcp", "false"),
        ("dns.mode", "none"),
        ("ipv6.address", "none"),
    ])
}

/// Returns the config change that enables the DNS server of the agents' bridge, or `None` if it is enabled. It is
/// enabled only on demand, because it can conflict with a DNS server on the member.
pub fn missing_dns(bridge: &BTreeMap<String, String>) -> Option<BTreeMap<String, String>> {
    bridge
        .get("dns.mode")
        .is_some_and(|mode| mode == "none")
        .then(|| BTreeMap::from([("dns.mode".to_owned(), "managed".to_owned())]))
}

fn config(more: &[(&str, &str)]) -> BTreeMap<String, String> {
    let all = [("ipv4.address", "auto"), ("ipv4.nat", "true")]
        .iter()
        .chain(more);
    all.map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect()
}

/// An agent's address on the agents' bridge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AgentAddress {
    pub address: Ipv4Addr,
    pub prefix_length: u8,
    pub gateway: Ipv4Addr,
}

impl AgentAddress {
    /// Chooses the address from the bridge's config. It depends on the generation, because a member has two agents
    /// during an upgrade.
    pub fn new(bridge: &BTreeMap<String, String>, generation: u64) -> Option<Self> {
        let (gateway, subnet) = Subnet::parse_host(bridge.get("ipv4.address")?).ok()?;
        let usable = subnet.first_usable().to_bits()..=subnet.last_usable().to_bits();
        let mut free = usable
            .map(Ipv4Addr::from_bits)
            .filter(|one| *one != gateway)
            .cycle();
        Some(Self {
            address: free.nth((generation % 250) as usize)?,
            prefix_length: subnet.prefix_length(),
            gateway,
        })
    }
}
