//! Decides when an agent reloads the nftables tables for private networks and for hairpin connections.
//!
//! Each table drops packets from the agents' bridge to one TCP port. If the member refuses a connection to that port
//! instead, the table is missing.

use core::time::Duration;
use std::collections::BTreeSet;

use domain_fleet::observation::{Nics, Status};
use domain_fleet::view::FleetView;
use domain_workloads::networking::{hairpin, tunnels};

use super::FIRST_RETRY;

/// Returns the port of each table that the running workloads of a member have loaded, or need.
pub fn probe_ports(view: &FleetView<'_>, member: &Option<String>) -> BTreeSet<u16> {
    let mut ports = BTreeSet::new();
    for observation in view.apps.values() {
        for workload in observation
            .workloads
            .iter()
            .filter(|one| one.member == *member && one.status == Status::Running)
        {
            let nics = observation.nics.get(&workload.name);
            if nics.is_some_and(|nics| !nics.private_addresses.is_empty()) {
                ports.insert(tunnels::PORT);
            }
            // A workload of an earlier release has no hook for its service.
            let has_service = observation.service_state.as_ref().is_some_and(|state| {
                state.rules().next().is_some()
                    && !state.is_on_own_bridge(observation, &workload.name)
            });
            // The rules for unpublished ports are loaded together with that table.
            let has_card = |nics: &Nics| {
                nics.loads_hairpin
                    || nics
                        .port_owner
                        .as_ref()
                        .is_some_and(|one| one.stack.is_some())
            };
            if has_service || nics.is_some_and(has_card) {
                ports.insert(hairpin::PROBE_PORT);
            }
        }
    }
    ports
}

/// The backoff for reloading the tables: the uptime at the last load that didn't help, and the pause after it. Loads
/// may never help, because a member may not have `nft` at all.
#[derive(Debug, Default)]
pub struct Loads(Option<(Duration, Duration)>);

impl Loads {
    pub fn is_due(&mut self, is_missing: bool, uptime: Duration) -> bool {
        self.0 = match self.0 {
            _ if !is_missing => None,
            Some((at, pause)) if uptime < at + pause => return false,
            Some((_, pause)) => Some((uptime, pause.saturating_mul(2))),
            None => Some((uptime, FIRST_RETRY)),
        };
        is_missing
    }
}
