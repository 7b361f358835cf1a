//! Decides when an agent closes the unpublished ports on its member. It does so for the workloads that have no start
//! hook for that, such as virtual machines, and for a card that Incus has replaced in a running workload.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::Status;
use domain_fleet::view::FleetView;
use domain_spec::app::agent::BRIDGE_NIC;

use super::tables::Loads;

/// The cards of a workload between its start and its stop.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunningCards {
    started_at: String,
    has_hook: bool,
    host_names: BTreeSet<String>,
}

/// Returns the cards of each running workload of a member. That excludes the agent itself.
pub fn cards(view: &FleetView<'_>, member: &Option<String>) -> BTreeMap<String, RunningCards> {
    let mut cards = BTreeMap::new();
    for observation in view.apps.values() {
        let workloads = observation.workloads.iter();
        for workload in
            workloads.filter(|one| one.member == *member && one.status == Status::Running)
        {
            let nics = observation.nics.get(&workload.name);
            let owner = nics.and_then(|nics| nics.port_owner.as_ref());
            cards.extend(
                owner
                    .filter(|one| !one.host_names.contains_key(BRIDGE_NIC))
                    .map(|owner| {
                        let running = RunningCards {
                            started_at: workload.started_at.clone(),
                            has_hook: owner.has_hook,
                            host_names: owner.host_names.values().cloned().collect(),
                        };
                        (workload.name.clone(), running)
                    }),
            );
        }
    }
    cards
}

/// The cards that are closed, as far as the agent knows.
#[derive(Debug, Default)]
pub struct ClosedCards {
    closed: BTreeMap<String, RunningCards>,
    loads: Loads,
}

impl ClosedCards {
    pub fn is_due(&mut self, cards: &BTreeMap<String, RunningCards>, uptime: Duration) -> bool {
        let has_open = cards.iter().any(|(name, now)| match self.closed.get(name) {
            Some(before) if before.started_at == now.started_at => {
                !now.host_names.is_subset(&before.host_names)
            }
            _ => !now.has_hook && !now.host_names.is_empty(),
        });
        if !has_open {
            self.record(cards);
        }
        self.loads.is_due(has_open, uptime)
    }

    pub fn record(&mut self, cards: &BTreeMap<String, RunningCards>) {
        self.closed.clone_from(cards);
        self.loads = Loads::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn running(
        started_at: &str,
        has_hook: bool,
        host_name: &str,
    ) -> BTreeMap<String, RunningCards> {
        let cards = RunningCards {
            started_at: started_at.to_owned(),
            has_hook,
            host_names: [host_name.to_owned()].into(),
        };
        [("db-g0".to_owned(), cards)].into()
    }

    #[test]
    fn the_agent_closes_each_card_that_no_hook_has_closed() {
        let mut closed = ClosedCards::default();
        for (started_at, has_hook, host_name, is_due) in [
            ("1", false, "tap", true),
            ("1", false, "tap", false),
            ("2", false, "tap", true),
            ("3", true, "veth3", false),
            ("4", true, "veth4", false),
            ("4", true, "replaced", true),
        ] {
            let cards = running(started_at, has_hook, host_name);
            assert_eq!(closed.is_due(&cards, Duration::ZERO), is_due, "{cards:?}");
            closed.record(&cards);
        }
    }

    #[test]
    fn a_failed_attempt_is_repeated_after_a_pause() {
        let (mut closed, cards) = (ClosedCards::default(), running("1", false, "tap"));
        let due = [0, 2, 20].map(|seconds| closed.is_due(&cards, Duration::from_secs(seconds)));
        assert_eq!(due, [true, false, true]);
    }
}
