//! The rollout pass for a stateless per-node app. All machines are upgraded at once and independently, in one merged
//! decision.

use domain_spec::app::place::Place;

use super::Pass;
use crate::rollout::slot::Slot;
use crate::rollout::{Decision, Next};

impl<'a> Pass<'a> {
    /// Collects the steps of all machines. A failure or a name conflict is reported only after the other machines have
    /// finished.
    pub(super) fn in_parallel(&self) -> Decision {
        let (decisions, blocked): (Vec<_>, Vec<_>) = self
            .slots
            .iter()
            .filter_map(|(place, slot)| Some((place, self.decide_place(place, slot)?)))
            .partition(|(_, act)| act.next == Next::Again);
        let blocked = || blocked.into_iter().next().map(|(_, act)| act);
        self.merge(decisions)
            .or_else(|| self.wait())
            .or_else(|| self.handle_failed_trials())
            .or_else(blocked)
            .or_else(|| self.fail_if_unreachable())
            .or_else(|| self.delete_surplus())
            .unwrap_or_else(|| self.converged())
    }

    /// Returns the next decision for one place, if any. The caller handles waits and failed trials.
    fn decide_place(&self, place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        self.finish_reload(place, slot)
            .or_else(|| self.delete_unwanted(place, slot))
            .or_else(|| self.promote(place, slot))
            .or_else(|| self.start_stopped(place, slot))
            .or_else(|| self.record_failed_create(place, slot))
            .or_else(|| self.end_failed_place(place, slot))
            .or_else(|| self.create_missing(place, slot))
            .or_else(|| self.upgrade(place, slot))
    }

    /// Merges the decisions for several places into one. Concatenates their steps, and takes each place's entry in the
    /// rollout record from the decision for that place.
    pub(super) fn merge(&self, decisions: Vec<(&Place, Decision)>) -> Option<Decision> {
        if decisions.is_empty() {
            return None;
        }
        let mut rollout_record = self.synced_record();
        let mut steps = Vec::new();
        for (place, mut act) in decisions {
            if let Some(failure) = act.rollout_record.failed_at(place) {
                rollout_record.record_failure(failure.clone());
            }
            rollout_record
                .slots
                .extend(act.rollout_record.slots.remove_entry(place));
            steps.append(&mut act.steps);
        }
        rollout_record.decided = steps.iter().map(ToString::to_string).collect();
        Some(Decision {
            rollout_record,
            steps,
            next: Next::Again,
        })
    }
}
