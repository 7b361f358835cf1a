//! Decides when an agent opens Docker's firewall on its member. It does so for the workloads that have no start hook for
//! that, such as virtual machines, and after another program has removed the rules.

use core::time::Duration;
use std::collections::BTreeSet;

use domain_fleet::view::FleetView;
use domain_spec::app::agent::BRIDGE_NIC;

use super::tables::Loads;

/// Returns the networks of the workloads on a member. That excludes the agents' own bridge.
pub fn networks(view: &FleetView<'_>, member: &Option<String>) -> BTreeSet<String> {
    let nics = view.apps.values().flat_map(|observation| {
        let here = observation.workloads.iter();
        here.filter(|one| one.member == *member)
            .filter_map(|one| observation.nics.get(&one.name))
    });
    nics.flat_map(|nics| &nics.links)
        .filter(|link| link.device != BRIDGE_NIC)
        .map(|link| link.network.clone())
        .collect()
}

/// What the agent has opened since its start.
#[derive(Debug, Default)]
pub struct Openings {
    /// `None` before the first success.
    opened: Option<BTreeSet<String>>,
    for_new_networks: Loads,
    for_blocked_bridges: Loads,
}

impl Openings {
    /// `is_blocked` says that a firewall drops the agent's probe. That may be one that no hook opens.
    pub fn is_due(
        &mut self,
        networks: &BTreeSet<String>,
        is_blocked: bool,
        uptime: Duration,
    ) -> bool {
        let is_new = |opened: &BTreeSet<String>| {
            let mut new = networks.difference(opened);
            new.any(|name| !domain_spec::bridge_name::is_ours(name))
        };
        let has_new = self.opened.as_ref().is_none_or(is_new);
        let is_retry = self.for_blocked_bridges.is_due(is_blocked, uptime);
        self.for_new_networks.is_due(has_new, uptime) || is_retry
    }

    /// Records that the firewall is open for these networks, or that the member has no Docker.
    pub fn record(&mut self, networks: &BTreeSet<String>) {
        let opened = self.opened.get_or_insert_default();
        opened.extend(networks.iter().cloned());
        self.for_new_networks = Loads::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_firewall_is_opened_at_the_start_for_a_new_bridge_and_while_it_blocks() {
        let mut openings = Openings::default();
        for (second, names, is_blocked, is_due) in [
            (0, &[][..], false, true),
            (2, &[], false, false),
            (4, &["br0"], false, true),
            (6, &["br0", "homelab-n123456"], false, false),
            (8, &["br0"], true, true),
            (10, &["br0"], true, false),
            (12, &["br1"], true, true),
            (28, &["br0"], true, true),
        ] {
            let networks = names.iter().map(|&name| name.to_owned()).collect();
            let found = openings.is_due(&networks, is_blocked, Duration::from_secs(second));
            assert_eq!(found, is_due, "after {second} s");
            if found {
                openings.record(&networks);
            }
        }
    }
}
