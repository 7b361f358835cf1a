//! Handles surplus workloads, whose place is no longer declared. For example, replica 2 is surplus after `replicas`
//! changes from 3 to 2, or to "per-node".
//!
//! A rollout deletes surplus workloads last. For an exclusive app, the rollout stops them first, and keeps them for a
//! rollback until all new workloads have passed their trials.

use domain_fleet::observation::Workload;

use super::Pass;
use crate::rollout::slot::{self, Slot};
use crate::rollout::step::{DeleteReason, Step};
use crate::rollout::{Decision, Next, PROBE_INTERVAL};

impl Pass<'_> {
    /// Stops an exclusive app's surplus workload before a declared workload is created or started. The surplus workload
    /// may hold a port or an address that the declared workload needs.
    pub(super) fn stop_surplus(&self) -> Option<Decision> {
        let is_given_up = |slot: &Slot<'_>| matches!(slot, Slot::Failed { .. });
        if !self.is_exclusive() || self.slots.iter().any(|(_, slot)| is_given_up(slot)) {
            return None;
        }
        let running = self.surplus().filter(|workload| !slot::is_down(workload));
        let running = running.max_by_key(|workload| &workload.place)?;
        let is_create = |step: &Step| matches!(step, Step::Create { .. });
        let will_start = self.slots.iter().any(|(place, slot)| match slot {
            Slot::Stopped { .. } => true,
            // Keep the surplus workload running until the new workload can really be created.
            Slot::Missing => {
                let decision = self.create_missing(place, slot);
                decision.is_some_and(|decision| decision.steps.iter().any(is_create))
            }
            _ => false,
        });
        will_start.then(|| {
            let mut decision = self.stop(running);
            let slot = decision.rollout_record.slots.entry(running.place.clone());
            let serving = &mut slot.or_default().serving;
            serving.get_or_insert(running.generation);
            decision
        })
    }

    /// After a failed rollout of an exclusive app, restarts a surplus workload that the rollout had stopped.
    pub(super) fn restart_surplus(&self, ended: &Next) -> Option<Decision> {
        let has_failed = match ended {
            Next::Failed(_) | Next::Conflict(_) | Next::NoMember(_) | Next::OutOfReach(_) => true,
            Next::Again | Next::Wait(_) | Next::Converged | Next::NoAddress(_) => false,
        };
        if !has_failed || !self.is_exclusive() {
            return None;
        }
        let is_free = |one: &Workload| {
            let mut workloads = self.observation.workloads.iter();
            // Don't start a surplus workload while a declared workload runs on the same member, or while another
            // generation runs at the same place.
            !workloads.any(|other| {
                let shares_member = other.member == one.member && self.is_declared(other);
                !slot::is_down(other) && (shares_member || other.place == one.place)
            })
        };
        let can_restart = |one: &&Workload| {
            self.rollout_record.serves(one) && self.can_start(one) && is_free(one)
        };
        let stopped = self.surplus().find(can_restart)?;
        Some(self.start(stopped, stopped.healthy_since.is_some()))
    }

    /// Gracefully deletes the workloads of one undeclared place, highest first: replica 3 goes before replica 2.
    pub(super) fn delete_surplus(&self) -> Option<Decision> {
        let highest = self.surplus().map(|workload| &workload.place).max()?;
        let at_place = self.surplus().filter(|one| one.place == *highest);
        let at_place: Vec<&Workload> = at_place.collect();
        if at_place.iter().any(|one| self.observation.is_creating(one)) {
            return Some(Decision {
                next: Next::Wait(PROBE_INTERVAL),
                ..self.no_steps()
            });
        }
        Some(self.delete(&at_place, DeleteReason::ScaledDown))
    }

    /// Returns the reachable workloads at places that are not declared.
    pub(super) fn surplus(&self) -> impl Iterator<Item = &Workload> {
        let workloads = self.observation.workloads.iter();
        workloads.filter(|one| one.status.is_reachable() && !self.is_declared(one))
    }

    fn is_declared(&self, workload: &Workload) -> bool {
        let replicas = self.spec.replicas;
        self.only_repairs() || self.observation.has_place(&workload.place, replicas)
    }
}
