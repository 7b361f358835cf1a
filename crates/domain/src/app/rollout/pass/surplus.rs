//! Surplus: workloads at places that are not declared any more, since there are fewer replicas, or machines instead of them.
//!
//! Before: `pass.rs` and `machines.rs` ask in their order. After: they go last. Where nothing may run beside what comes they
//! stop before it, and are the way back until all of it has proven itself.

use super::{Pass, slot};
use crate::app::observation::Workload;
use crate::app::rollout::slot::Slot;
use crate::app::rollout::step::{Reason, Step};
use crate::app::rollout::{Decision, Next, PROBE_INTERVAL};

impl Pass<'_> {
    /// Where only one may run, what is surplus may hold what a workload needs that is about to be made or started.
    pub(super) fn in_the_way(&self) -> Option<Decision> {
        let is_given_up = |slot: &Slot<'_>| matches!(slot, Slot::GivenUp { .. });
        if !self.replaces() || self.slots.iter().any(|(_, slot)| is_given_up(slot)) {
            return None;
        }
        let running = self.surplus().filter(|workload| !slot::is_down(workload));
        let running = running.max_by_key(|workload| &workload.place)?;
        let is_create = |step: &Step| matches!(step, Step::Create { .. });
        let comes = self.slots.iter().any(|(place, slot)| match slot {
            Slot::Stopped { .. } => true,
            // What it needs is there, so it is sure to be tried.
            Slot::Missing => {
                let decision = self.missing(place, slot);
                decision.is_some_and(|decision| decision.steps.iter().any(is_create))
            }
            _ => false,
        });
        comes.then(|| {
            let mut decision = self.stop(running);
            let slot = decision.work.slots.entry(running.place.clone());
            let serving = &mut slot.or_default().serving;
            serving.get_or_insert(running.generation);
            decision
        })
    }

    /// A rollout that ends badly gives back what was stopped for it, wherever nothing that is declared has come to run.
    pub(super) fn brought_back(&self, ended: &Next) -> Option<Decision> {
        let is_bad = match ended {
            Next::Failed(_) | Next::Conflict(_) | Next::NoMember(_) | Next::OutOfReach(_) => true,
            Next::Again | Next::Wait(_) | Next::Converged | Next::NoAddress(_) => false,
        };
        if !is_bad || !self.replaces() {
            return None;
        }
        let is_free = |one: &Workload| {
            let mut workloads = self.observation.workloads.iter();
            // Neither beside what has come in its stead, nor beside another generation of its own place.
            !workloads.any(|other| {
                let came_here = other.member == one.member && self.is_declared(other);
                !slot::is_down(other) && (came_here || other.place == one.place)
            })
        };
        let is_way_back =
            |one: &&Workload| self.work.serves(one) && self.is_worth_a_start(one) && is_free(one);
        let stopped = self.surplus().find(is_way_back)?;
        Some(self.start(stopped, stopped.healthy_since.is_some()))
    }

    /// All of the highest place that is surplus, gracefully.
    pub(super) fn without_surplus(&self) -> Option<Decision> {
        let highest = self.surplus().map(|workload| &workload.place).max()?;
        let there = self.surplus().filter(|one| one.place == *highest);
        let there: Vec<&Workload> = there.collect();
        if there.iter().any(|one| self.observation.is_making(one)) {
            return Some(Decision {
                next: Next::Wait(PROBE_INTERVAL),
                ..self.nothing()
            });
        }
        Some(self.delete(&there, Reason::ScaledDown))
    }

    /// What is at a place that is not declared, and can be acted upon.
    pub(super) fn surplus(&self) -> impl Iterator<Item = &Workload> {
        let workloads = self.observation.workloads.iter();
        workloads.filter(|one| one.status.is_live() && !self.is_declared(one))
    }

    fn is_declared(&self, workload: &Workload) -> bool {
        let replicas = self.spec.replicas;
        self.only_repairs() || self.observation.has_place(&workload.place, replicas)
    }
}
