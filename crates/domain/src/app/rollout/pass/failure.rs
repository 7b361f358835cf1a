//! Failures: what is kept and told of what has failed, and what becomes of the place.
//!
//! Before: `slot.rs` has found a failed trial or revision. After: the rollout records the failure, deletes the candidate,
//! starts the old workload again and returns the error.

use super::Pass;
use crate::app::observation::{Status, Workload};
use crate::app::rollout::slot::{self, Slot, Trial};
use crate::app::rollout::step::{Reason, Step};
use crate::app::rollout::{Decision, Failure, Next};
use crate::app::spec::place::Place;
use crate::store::rollout_record::{FailureRecord, truncate_error};

impl<'a> Pass<'a> {
    /// Failed candidates: their outputs are kept, then they are deleted.
    pub(super) fn failed(&self) -> Option<Decision> {
        let failed = self.slots.iter().filter_map(|(_, slot)| match slot {
            Slot::OnTrial {
                candidate,
                trial: Trial::Failed(why),
                ..
            } => Some((*candidate, why)),
            _ => None,
        });
        let failed: Vec<(&Workload, &String)> = failed.collect();
        let candidates: Vec<&Workload> = failed.iter().map(|(candidate, _)| *candidate).collect();
        let keep = self.outputs_to_keep(&candidates);
        if candidates.is_empty() || !keep.is_empty() {
            return (!keep.is_empty()).then(|| Decision {
                steps: keep,
                ..self.nothing()
            });
        }
        // What has served here, and is all that there is here, is no candidate: there is nothing to go back to.
        let (kept, deleted): (Vec<&Workload>, Vec<&Workload>) =
            candidates.into_iter().partition(|one| self.has_served(one));
        let mut decision = self.delete(&deleted, Reason::Failed);
        for workload in kept {
            decision.work.record_workload(workload);
        }
        for (candidate, why) in failed {
            let record = self.record(
                &candidate.place,
                candidate.generation,
                &candidate.name,
                &self.describe(why, candidate),
            );
            decision.work.record_failure(record);
        }
        Some(decision)
    }

    /// Whether it is on record as what serves at its place, where nothing else is left.
    fn has_served(&self, workload: &Workload) -> bool {
        let mut others = self.observation.workloads.iter();
        let is_other = |one: &Workload| {
            one.place == workload.place && one.name != workload.name && one.status.is_live()
        };
        self.work.serves(workload) && !others.any(is_other)
    }

    /// What could not even be made: the failure is recorded, and what is done about it follows from that.
    pub(super) fn create_failed(&self, place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        if !matches!(slot, Slot::Outdated(_) | Slot::Missing) {
            return None;
        }
        let errors = &self.memory.steps.create_errors;
        let mut made = self.work.slots.get(place)?.workloads.iter().rev();
        let (made, error) = made.find_map(|made| Some((made, errors.get(&made.name)?)))?;
        let mut decision = self.recorded(Vec::new());
        let told = format!("it could not be made: {error}");
        decision
            .work
            .record_failure(self.record(place, made.generation, &made.name, &told));
        Some(decision)
    }

    /// The end of a revision that has failed at one of several replicas. Missing replicas are made at the same time, so the
    /// trials of the others end first.
    pub(super) fn given_up_somewhere(&self) -> Option<Decision> {
        let end = self.first(Self::given_up)?;
        let is_running = |trial: &Trial| matches!(trial, Trial::Running { .. });
        let mut slots = self.slots.iter();
        let is_on_trial =
            slots.any(|(_, slot)| matches!(slot, Slot::OnTrial { trial, .. } if is_running(trial)));
        match end.next {
            Next::Failed(_) if is_on_trial => self.waiting(),
            _ => Some(end),
        }
    }

    /// Ends a failed revision: it starts the old workload again and reports the failure.
    pub(super) fn given_up(&self, _place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        let Slot::GivenUp { failure, serving } = slot else {
            return None;
        };
        if let Some(stopped) = serving.filter(|workload| self.is_worth_a_start(workload)) {
            return Some(self.start(stopped, stopped.healthy_since.is_some()));
        }
        let kept = serving.is_some_and(|workload| workload.name == failure.candidate);
        // Or what is at a place of before, until all that is declared serves.
        let mut others = self.surplus();
        let serving = serving.filter(|workload| slot::runs(workload));
        let serving = serving.or_else(|| others.find(|workload| slot::runs(workload)));
        let of_app = self.work.failure.as_ref();
        let failure = of_app
            .filter(|told| told.place == failure.place)
            .unwrap_or(failure);
        Some(Decision {
            next: Next::Failed(Box::new(Failure {
                record: failure.clone(),
                candidate: failure.candidate.clone(),
                kept,
                serving: serving.map(|workload| workload.name.clone()),
            })),
            ..self.nothing()
        })
    }

    /// What an apply that is over leaves behind where only one may run: what was stopped for a successor that does not run
    /// serves again, until the next apply. None if something runs everywhere, or nothing can.
    pub(in crate::app::rollout) fn rollback(&self) -> Option<Decision> {
        let back = |(place, slot): &'a (Place, Slot<'a>)| {
            let down = match slot {
                Slot::Outdated(workload) | Slot::Stopped { workload, .. } => Some(*workload),
                Slot::GivenUp { serving, .. } => *serving,
                Slot::OnTrial {
                    candidate, serving, ..
                } => serving.filter(|_| slot::is_down(candidate)),
                _ => None,
            };
            let down = down.filter(|workload| self.is_worth_a_start(workload))?;
            Some((place, self.start(down, down.healthy_since.is_some())))
        };
        let back = self.slots.iter().filter_map(back).collect();
        self.replaces().then(|| self.merge(back)).flatten()
    }

    /// Whether a workload is stopped, and no start of it has failed.
    pub(super) fn is_worth_a_start(&self, workload: &Workload) -> bool {
        let in_vain = self.memory.steps.start_error(&workload.name).is_some()
            || self.memory.steps.ended.contains(&workload.name);
        workload.status == Status::Stopped && !in_vain
    }

    fn record(
        &self,
        place: &Place,
        generation: u64,
        candidate: &str,
        error: &str,
    ) -> FailureRecord {
        FailureRecord {
            place: place.clone(),
            generation,
            revision: self.work.revision,
            candidate: candidate.to_owned(),
            image: self.spec.image.reference.as_str().to_owned(),
            error: truncate_error(error),
            at: self.now,
        }
    }

    /// What is still to be read of failed candidates before they are deleted.
    fn outputs_to_keep(&self, failed: &[&Workload]) -> Vec<Step> {
        let unread = |candidate: &&&Workload| {
            let outputs = &self.memory.steps.outputs;
            !outputs.contains_key(&candidate.name)
        };
        let keep = |candidate: &&Workload| Step::KeepOutput {
            name: candidate.name.clone(),
            never_ran: self.memory.steps.start_error(&candidate.name).is_some(),
        };
        failed.iter().filter(unread).map(keep).collect()
    }

    /// Why a candidate failed, and what it printed.
    fn describe(&self, why: &str, candidate: &Workload) -> String {
        let output = self.memory.steps.outputs.get(&candidate.name);
        match output.map_or("", |output| output.trim()) {
            "" => format!("{why}; it printed nothing on its console"),
            output => format!("{why}; its last output:\n{output}"),
        }
    }
}
