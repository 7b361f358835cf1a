//! Chooses the workload that gets the traffic on each member.

use core::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::health::{Condition, Subject};
use domain_fleet::observation::{Status, Workload};
use domain_spec::app::Strategy;
use domain_spec::service::Service;

use super::Router;

impl Router<'_> {
    /// Returns the workload that should get the traffic on each member.
    pub(super) fn targets(
        &self,
        service: &Service,
        on_trial: &[&Workload],
    ) -> BTreeMap<&Option<String>, &Workload> {
        let workloads = &self.inputs.observation.workloads;
        let current = self.service_state.targets();
        let serving = self
            .service_state
            .rules()
            .filter(|(_, rule)| !rule.is_check);
        let in_place: BTreeSet<_> = serving
            .map(|(listen, rule)| (&listen.member, &rule.workload))
            .collect();
        let runs = |one: &Workload| one.status == Status::Running;
        let is_proven = |one: &Workload| {
            let has_passed = one.healthy_since.is_some() && !self.rollout_record.is_on_trial(one);
            runs(one)
                && !self.rollout_record.is_pending_delete(one)
                && (self.rollout_record.serves(one) || has_passed)
        };
        let nothing_else_serves = self.inputs.spec.strategy() == Strategy::StopReplace
            || !workloads.iter().any(is_proven);
        let is_failing = |one: &Workload| {
            let check = self
                .inputs
                .observation
                .health
                .get(Subject::Check, &one.name);
            check.is_some_and(Condition::is_failing)
        };
        let rank = |one: &Workload| {
            let is_healthy = runs(one) && one.healthy_since.is_some();
            // Prefer the forward's current target. Another replica may be on this member only because of an evacuation,
            // and Incus stops such a replica when it moves the replica back.
            let is_current = in_place.contains(&(&one.member, &one.name));
            // A restarted workload takes the traffic from a healthy one only after it has passed its new trial.
            let is_recovering = self.inputs.rollout_record.serves(one)
                && on_trial.iter().any(|other| other.name == one.name);
            (
                is_proven(one) && !is_recovering,
                is_healthy && !is_failing(one),
                is_healthy,
                runs(one),
                is_current,
                Reverse(one.place.clone()),
            )
        };
        let mut targets = BTreeMap::new();
        for one in workloads {
            let name = one.name.as_str();
            // A stopped workload keeps its address, so the forward can keep pointing to it.
            let may_serve =
                is_proven(one) || current.contains(name) || (runs(one) && nothing_else_serves);
            if may_serve && !self.leaving.contains(name) {
                let best = targets.entry(&one.member).or_insert(one);
                if rank(one) > rank(best) {
                    *best = one;
                }
            }
        }
        for one in workloads.iter().filter(|one| self.has_proxy(service, one)) {
            targets.remove(&one.member);
        }
        // Drop failing targets if a healthy one exists. A member's forward catches the connections from its own
        // workloads, even if another member answers for the address.
        if service.address.is_some()
            && targets
                .values()
                .any(|one| is_proven(one) && !is_failing(one))
        {
            targets.retain(|_, one| !is_failing(one));
        }
        targets
    }

    /// Whether a workload that predates the service still has a `proxy` device that conflicts with the forward.
    fn has_proxy(&self, service: &Service, workload: &Workload) -> bool {
        let host = self.service_state.network.hosts.get(&workload.member);
        let Some(address) = host.filter(|_| service.address.is_none()) else {
            return false;
        };
        let nics = self.inputs.observation.nics.get(&workload.name);
        let runs = workload.status == Status::Running;
        let mut proxies = nics.into_iter().flat_map(|nics| &nics.proxies);
        proxies.any(|proxy| {
            let mut ports = service.ports.iter();
            proxy.address() == Some(*address) || (runs && ports.any(|port| proxy.listens_on(*port)))
        })
    }
}
