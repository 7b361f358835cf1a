//! The hooks that open Docker's firewall for the bridges of workloads, and close it again. Docker makes a server drop
//! all forwarded packets but its own. With `br_netfilter`, that includes the packets within a bridge.

use std::collections::BTreeSet;

use domain_spec::bridge_name;
use domain_spec::hook::{Event, Hook, Mark, Script};

/// The bridge by which we recognise Docker on a member.
pub const BRIDGE: &str = "docker0";

/// Returns the hook that opens the firewall for the networks of some cards, and for all bridges that we create. Only
/// those and `dhcp_bridges` are routed. Any other bridge may be the LAN, for which the member must not become a router.
pub fn opening(networks: &BTreeSet<String>, dhcp_bridges: &BTreeSet<String>) -> Hook {
    let (mut routed, bridged): (Vec<_>, Vec<_>) = networks
        .iter()
        .filter(|name| !bridge_name::is_ours(name) && is_plain(name))
        .cloned()
        .partition(|name| dhcp_bridges.contains(name));
    routed.push(format!("{}+", bridge_name::PREFIX));
    Hook::marked(Mark::DOCKER, [])
        .set("routed", &routed.join(" "))
        .set("bridged", &bridged.join(" "))
        .run(Script::FIND_IPTABLES)
        .run(Script::OPEN_DOCKER)
}

pub fn closing() -> Hook {
    Hook::new(Event::PreStart)
        .run(Script::FIND_IPTABLES)
        .run(Script::CLOSE_DOCKER)
}

/// Whether the shell, iptables and nft take `name` for one interface, and not for a pattern.
pub(super) fn is_plain(name: &str) -> bool {
    name.chars()
        .all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_managed_bridges_are_routed_and_no_name_is_a_pattern() {
        let networks = ["br+", "br0", "homelab-n123456", "incusbr0"].map(str::to_owned);
        let managed = ["incusbr0", "unused"].map(str::to_owned);
        let hook = opening(&networks.into(), &managed.into()).to_string();
        assert!(
            hook.contains(r#"routed="incusbr0 homelab-+"; bridged=br0;"#),
            "{hook}"
        );
    }
}
