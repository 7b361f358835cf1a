//! The pass over an app that runs once on each machine, beside its predecessor: every machine is an app of its own.
//!
//! Before: `pass.rs`, which has the acts themselves. After: one decision for all machines.

use super::Pass;
use crate::app::rollout::slot::Slot;
use crate::app::rollout::{Decision, Next};
use crate::app::spec::place::Place;

impl<'a> Pass<'a> {
    /// Machines don't wait for each other: one pass has the steps of all. The rollout reports a failure or a taken name after
    /// the other machines have finished.
    pub(super) fn in_parallel(&self) -> Decision {
        let (acts, held_up): (Vec<_>, Vec<_>) = self
            .slots
            .iter()
            .filter_map(|(place, slot)| Some((place, self.act(place, slot)?)))
            .partition(|(_, act)| act.next == Next::Again);
        let held_up = || held_up.into_iter().next().map(|(_, act)| act);
        self.merge(acts)
            .or_else(|| self.waiting())
            .or_else(|| self.failed())
            .or_else(held_up)
            .or_else(|| self.out_of_reach())
            .or_else(|| self.without_surplus())
            .unwrap_or_else(|| self.converged())
    }

    /// What is to be done at one place that neither waits nor has failed.
    fn act(&self, place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        self.unwanted(place, slot)
            .or_else(|| self.promotion(place, slot))
            .or_else(|| self.stopped(place, slot))
            .or_else(|| self.create_failed(place, slot))
            .or_else(|| self.given_up(place, slot))
            .or_else(|| self.missing(place, slot))
            .or_else(|| self.upgrade(place, slot))
    }

    /// One decision for what is to be done at several places, each with its own part of the record.
    pub(super) fn merge(&self, acts: Vec<(&Place, Decision)>) -> Option<Decision> {
        if acts.is_empty() {
            return None;
        }
        let mut work = self.record_now();
        let mut steps = Vec::new();
        for (place, mut act) in acts {
            if let Some(failure) = act.work.failed_at(place) {
                work.record_failure(failure.clone());
            }
            work.slots.extend(act.work.slots.remove_entry(place));
            steps.append(&mut act.steps);
        }
        work.decided = steps.iter().map(ToString::to_string).collect();
        Some(Decision {
            work,
            steps,
            next: Next::Again,
        })
    }
}
