//! Adds the steps for network forwards and addresses to a rollout decision. The rollout first points the forwards to
//! the new workload, then waits for open connections to close, and only then deletes the old workload.

use core::time::Duration;
use std::collections::BTreeSet;

use domain_fleet::observation::Workload;
use domain_fleet::observation::network::ServiceState;

use super::Pass;
use crate::address::migration;
use crate::rollout::slot::{self, Slot, Trial};
use crate::rollout::step::{DeleteReason, Step};
use crate::rollout::{Decision, Next};
use crate::service::check_proxy;
use crate::service::pins::AddressAllocator;
use crate::service::routes::Router;

/// The interval for polling traffic counters and DHCP leases. Incus sends no events for them.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

impl Pass<'_> {
    /// Adds steps that update network forwards and addresses. Postpones deleting workloads until those steps are done.
    pub(super) fn with_service(&self, mut decision: Decision) -> Decision {
        let Some(service_state) = &self.observation.service_state else {
            return decision;
        };
        if migration::is_under_way(self.spec, self.observation) {
            return Decision {
                next: Next::Wait(POLL_INTERVAL),
                ..self.no_steps()
            };
        }
        let restarting = self.restarting_replica(&decision);
        let router = Router {
            inputs: self,
            service_state,
            rollout_record: &decision.rollout_record,
            leaving: decision
                .steps
                .iter()
                .filter_map(deleted)
                .chain(restarting)
                .collect(),
        };
        let candidates = self.candidates();
        let routes = router.changes(&candidates, self.now);
        let without_address = router.without_address().map(Workload::name_and_member);
        let rules = routes.iter().flat_map(|route| &route.rules);
        let rewrites: Vec<_> = rules
            .filter_map(|rule| Some((rule.workload.clone(), router.unrepaired(rule)?)))
            .collect();
        let deletes = !router.leaving.is_empty();
        let has_forwards = !routes.is_empty()
            || service_state
                .network
                .shares(&service_state.owner)
                .next()
                .is_some();
        let mut pins = AddressAllocator::new(service_state, self);
        let workloads = self.observation.workloads.iter();
        let staying = workloads.filter(|one| !decision.rollout_record.is_pending_delete(one));
        let correction = |one: &Workload| {
            let is_on_trial = candidates.iter().any(|other| other.name == one.name);
            let pin = pins.correction(one, self.spec.service.is_some());
            pin.or_else(|| check_proxy::correction(self, service_state, one, is_on_trial))
        };
        let corrections: Vec<Step> = staying.filter_map(correction).collect();
        if !corrections.is_empty() {
            return self.with_steps(corrections);
        }
        if routes.is_empty() {
            if restarting.is_some_and(|name| !service_state.drained.contains(name)) {
                return Decision {
                    next: Next::Wait(POLL_INTERVAL),
                    ..self.no_steps()
                };
            }
            self.drain(service_state, &mut decision);
        } else {
            // This pass only switches the forwards, and a later pass promotes the candidate. Until then the old
            // workload stays, so the forwards can be switched back.
            if deletes || decision.next != Next::Again {
                decision = self.with_steps(Vec::new());
            }
            let failing = &self.observation.health.endpoints;
            decision
                .rollout_record
                .rewrites
                .retain(|name, _| failing.contains_key(name));
            decision.rollout_record.rewrites.extend(rewrites);
            let step = Step::Forward { routes };
            decision.rollout_record.decided.push(step.to_string());
            decision.steps.push(step);
        }
        if self.is_exclusive() {
            self.keep_addresses(&mut pins, &mut decision);
        } else {
            for step in &mut decision.steps {
                if let Step::Create { name, nic, .. } = step {
                    *nic = pins.new_nic(name);
                }
            }
        }
        self.forward_early(service_state, &mut decision);
        decision.rollout_record.has_forwards = has_forwards;
        if decision.next == Next::Converged {
            decision.next = if service_state.awaits_lease {
                Next::Wait(POLL_INTERVAL)
            } else {
                without_address.map_or(Next::Converged, Next::NoAddress)
            };
        }
        decision
    }

    /// If the service address moves to another member, adds the step that writes its forward in the same pass that
    /// creates and starts the workload.
    fn forward_early(&self, service_state: &ServiceState, decision: &mut Decision) {
        let router = Router {
            inputs: self,
            service_state,
            rollout_record: &decision.rollout_record,
            leaving: BTreeSet::new(),
        };
        let Some(route) = decision.steps.iter().find_map(|step| router.arrival(step)) else {
            return;
        };
        if let Some(Step::Forward { routes }) = decision.steps.last_mut() {
            return routes.push(route);
        }
        let step = Step::Forward {
            routes: vec![route],
        };
        decision.rollout_record.decided.push(step.to_string());
        decision.steps.push(step);
    }

    /// Extends a rollback decision so that each replica keeps its IP and MAC address.
    pub(crate) fn with_addresses(&self, mut decision: Decision) -> Decision {
        if let Some(service_state) = &self.observation.service_state {
            self.keep_addresses(
                &mut AddressAllocator::new(service_state, self),
                &mut decision,
            );
        }
        decision
    }

    /// Switches the forwards after a rollback, so that they don't keep pointing to the stopped exclusive workload.
    pub(crate) fn reroute(&self) -> Option<Decision> {
        let decision = self
            .is_exclusive()
            .then(|| self.with_service(self.no_steps()));
        decision.filter(|decision| !decision.steps.is_empty())
    }

    /// Postpones the deletion of workloads that may have open connections.
    fn drain(&self, service_state: &ServiceState, decision: &mut Decision) {
        if self.spec.drain_times().is_none() || decision.steps.is_empty() {
            return;
        }
        decision.steps.retain(|step| match step {
            Step::Delete { name, reason, .. } if *reason != DeleteReason::Failed => {
                let mut workloads = self.observation.workloads.iter();
                service_state.drained.contains(name)
                    || !workloads.any(|one| one.name == *name && slot::is_running(one))
            }
            _ => true,
        });
        if decision.steps.is_empty() && decision.rollout_record == *self.rollout_record {
            decision.next = Next::Wait(POLL_INTERVAL);
        }
    }

    fn candidates(&self) -> Vec<&Workload> {
        let candidates = self.slots.iter().filter_map(|(_, slot)| match slot {
            // Leave out a candidate that has passed its trial and replaces no workload: it counts as serving.
            Slot::OnTrial {
                candidate,
                serving: None,
                trial: Trial::Passed,
            } if !self.is_edited(candidate) => None,
            Slot::OnTrial { candidate, .. } => Some(*candidate),
            Slot::Unclaimed(workload) if self.rollout_record.is_on_trial(workload) => {
                Some(*workload)
            }
            // A reload stays on trial until its files are kept. Without its check proxy, it would fail the next check.
            Slot::Reloading {
                workload,
                trial: Some(Trial::Running { .. } | Trial::Passed),
            } => Some(*workload),
            _ => None,
        });
        candidates.collect()
    }
}

fn deleted(step: &Step) -> Option<&str> {
    match step {
        Step::Delete { name, .. } => Some(name),
        _ => None,
    }
}
