//! The invariants of network forwards.

use std::collections::BTreeSet;

use domain_spec::app::Strategy;

use super::{Judge, Judged, check};
use crate::act::WorkloadChange;
use crate::seen::{Forward, Port};

/// The step that a rollout records before it changes forwards.
pub(super) const STEP: &str = "service: update the network forwards";

/// Returns every port of these forwards, each with the name of the cluster member that has the forward.
fn ports(forwards: &[Forward]) -> impl Iterator<Item = (&String, &Port)> {
    forwards.iter().flat_map(|forward| {
        forward
            .ports
            .iter()
            .map(move |port| (&forward.location, port))
    })
}

/// Returns a (member, target workload) pair for each forwarded port of the app under test.
fn targets(forwards: &[Forward]) -> impl Iterator<Item = (&String, &str)> {
    ports(forwards).filter_map(|(member, port)| Some((member, port.workload()?)))
}

impl Judge {
    /// Returns the names of forward targets that no longer exist.
    pub(super) fn dangling(&self) -> BTreeSet<String> {
        let names = targets(&self.forwards).map(|(_, name)| name.to_owned());
        names.filter(|name| !self.seen.contains_key(name)).collect()
    }

    /// The product neither deletes a forward's target nor points a forward at a deleted workload.
    pub(super) fn no_forward_leads_to_a_deleted_workload(
        &self,
        before: &BTreeSet<String>,
    ) -> Judged {
        let now = self.dangling();
        let holds = now.is_subset(before) || !self.excuse.is_empty();
        check(holds, "no_forward_leads_to_a_deleted_workload", || {
            format!("{now:?}")
        })
    }

    /// A forward may switch from a serving workload only to a workload that has run for the whole health window.
    pub(super) fn traffic_moves_only_to_a_proven_workload(&self, before: &[Forward]) -> Judged {
        let proven = |name: &str| self.seen.get(name).filter(|one| self.is_proven(one));
        let served = |member: &String| {
            let old = targets(before).filter(|(at, _)| *at == member);
            old.filter_map(|(_, name)| proven(name))
                .any(|one| self.serving.contains(&one.place()))
        };
        let early =
            targets(&self.forwards).find(|(member, name)| proven(name).is_none() && served(member));
        let holds = early.is_none() || !self.excuse.is_empty();
        check(holds, "traffic_moves_only_to_a_proven_workload", || {
            format!("{early:?}")
        })
    }

    /// A rollout must not stop a stateless workload while a network forward still points at that workload.
    pub(super) fn traffic_leaves_before_a_stop(&self, act: &WorkloadChange) -> Judged {
        let is_target = targets(&self.forwards).any(|(_, name)| name == act.name);
        let drops_traffic = is_target && act.verb == "stop" && self.strategy == Strategy::BlueGreen;
        check(
            !drops_traffic || !self.excuse.is_empty(),
            "traffic_leaves_before_a_stop",
            || format!("{act:?}"),
        )
    }

    /// A change of a shared forward keeps the ports of other apps.
    pub(super) fn ports_of_other_apps_stay(&self, before: &[Forward]) -> Judged {
        let foreign = |forwards| {
            ports(forwards)
                .filter(|(_, port)| port.workload().is_none())
                .count()
        };
        check(
            foreign(&self.forwards) >= foreign(before),
            "ports_of_other_apps_stay",
            || format!("{before:?}"),
        )
    }

    pub(super) fn a_forward_change_was_recorded_first(&self, who: char, line: &str) -> Judged {
        let mut decided = self.decided.get(&who).into_iter().flatten();
        check(
            decided.any(|step| step == STEP),
            "a_forward_change_was_recorded_first",
            || format!("{who} sends {line}"),
        )
    }

    /// After a successful apply, each member with a workload of the app forwards only port `declared` to that workload.
    /// After a destroy, the app has no forwarded port. No forward may be empty or have a `pending` config key.
    pub(crate) fn forwards_are_as_declared(&self, declared: Option<u16>) -> Judged {
        let own: Vec<_> = ports(&self.forwards)
            .filter(|(_, port)| port.workload().is_some())
            .collect();
        let is_right = |(member, port): &(&String, &Port)| {
            port.listen_port.parse().ok() == declared
                && self.running().any(|one| {
                    one.location == **member && one.address() == Some(&port.target_address)
                })
        };
        let members: BTreeSet<_> = self
            .running()
            .filter_map(|one| declared.and(Some(&one.location)))
            .collect();
        let is_finished = |one: &Forward| {
            !one.ports.is_empty() && !one.config.keys().any(|key| key.contains("pending"))
        };
        let holds = own.iter().all(is_right)
            && own.len() == members.len()
            && self.forwards.iter().all(is_finished);
        check(holds, "forwards_are_as_declared", || {
            format!("port {declared:?} on {members:?}, but {:?}", self.forwards)
        })
    }
}
