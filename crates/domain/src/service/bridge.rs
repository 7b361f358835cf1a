//! The small NAT bridges that homelab creates. Each belongs to one app, and is deleted with it.
//!
//! The agents have one, through which they check workloads and endpoints.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use super::stable_hash;
use crate::install::network::subnet::Subnet;

/// The start of the name of each of our bridges.
const PREFIX: &str = "homelab-";

/// Tells the user how to open the firewall of a member.
pub const FIREWALL_ADVICE: &str = "Docker, ufw and firewalld drop them unless you allow the traffic to and from the \
    bridges of Incus. See \"Firewalls\" in the guide \"Reach your app\".";

/// Returns the name of the bridge of the app `owner`, which is `<project>/<app>`. Linux allows 15 characters.
pub fn name(owner: &str) -> String {
    format!("{PREFIX}{:07x}", stable_hash(owner) >> 4)
}

/// Returns the config of the agents' bridge. Incus chooses a free subnet. Without DHCP and DNS it runs no process.
pub fn agent_config() -> BTreeMap<String, String> {
    config(&[
        ("ipv4.dhcp", "false"),
        ("dns.mode", "none"),
        ("ipv6.address", "none"),
    ])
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
