//! Handles a failed candidate: records the failure, deletes the candidate, restarts the old workload and returns the
//! error.

use domain_fleet::observation::{Status, Workload};
use domain_fleet::store::rollout_record::{FailureRecord, truncate_error};
use domain_spec::app::oci::exit;
use domain_spec::app::place::Place;
use domain_spec::app::share;

use super::Pass;
use crate::rollout::slot::{self, Slot, Trial};
use crate::rollout::step::{DeleteReason, Step};
use crate::rollout::{Decision, Failure, Next};

impl<'a> Pass<'a> {
    /// Reads the output of failed candidates. Once all outputs are read, records the failures and deletes the
    /// candidates.
    pub(super) fn handle_failed_trials(&self) -> Option<Decision> {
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
        let keep = self.read_output_steps(&candidates);
        if candidates.is_empty() || !keep.is_empty() {
            return (!keep.is_empty()).then(|| Decision {
                steps: keep,
                ..self.no_steps()
            });
        }
        // Keep a failed workload if it has served before and is the only workload of its replica, because that replica
        // has no older generation to roll back to.
        let (kept, deleted): (Vec<&Workload>, Vec<&Workload>) =
            candidates.into_iter().partition(|one| self.has_served(one));
        let mut decision = self.delete(&deleted, DeleteReason::Failed);
        let refused = deleted
            .iter()
            .filter(|one| self.memory.steps.start_error(&one.name).is_some());
        for workload in refused {
            decision
                .rollout_record
                .record_failed_create(&workload.name, &self.spec_hash);
        }
        for workload in kept {
            decision.rollout_record.record_workload(workload);
        }
        for (candidate, why) in failed {
            let record = self.failure_record(
                &candidate.place,
                candidate.generation,
                &candidate.name,
                &self.describe(why, candidate),
            );
            decision.rollout_record.record_failure(record);
        }
        Some(decision)
    }

    /// Whether the rollout record lists `workload` as serving, and its replica has no other reachable workload.
    fn has_served(&self, workload: &Workload) -> bool {
        let mut others = self.observation.workloads.iter();
        let is_other = |one: &Workload| {
            one.place == workload.place && one.name != workload.name && one.status.is_reachable()
        };
        self.rollout_record.serves(workload) && !others.any(is_other)
    }

    /// Records a failed create that left no instance, so that the next pass sees `Slot::Failed` at `place`.
    pub(super) fn record_failed_create(&self, place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        if !matches!(slot, Slot::Outdated(_) | Slot::Missing) {
            return None;
        }
        let errors = &self.memory.steps.create_errors;
        let mut stored = self.rollout_record.slots.get(place)?.workloads.iter().rev();
        let (stored, error) =
            stored.find_map(|stored| Some((stored, errors.get(&stored.name)?)))?;
        let mut decision = self.with_steps(Vec::new());
        decision
            .rollout_record
            .record_failed_create(&stored.name, &self.spec_hash);
        let message = format!("it could not be created: {error}");
        decision.rollout_record.record_failure(self.failure_record(
            place,
            stored.generation,
            &stored.name,
            &message,
        ));
        Some(decision)
    }

    /// Ends the rollout after one replica has failed. If other replicas are still on trial, waits for their results
    /// before reporting the failure. Several can be on trial because missing replicas are created together.
    pub(super) fn end_failed_revision(&self) -> Option<Decision> {
        let end = self.first_slot(Self::end_failed_place)?;
        let is_undecided = |trial: &Trial| matches!(trial, Trial::Running { .. });
        let mut slots = self.slots.iter();
        let is_on_trial = slots
            .any(|(_, slot)| matches!(slot, Slot::OnTrial { trial, .. } if is_undecided(trial)));
        match end.next {
            Next::Failed(_) if is_on_trial => self.wait(),
            _ => Some(end),
        }
    }

    /// Ends a failed revision: restarts the old workload if it is stopped, and otherwise reports the failure.
    pub(super) fn end_failed_place(&self, _place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        let Slot::Failed { failure, serving } = slot else {
            return None;
        };
        if let Some(stopped) = serving.filter(|workload| self.can_start(workload)) {
            return Some(self.start(stopped, stopped.healthy_since.is_some()));
        }
        let kept = serving.is_some_and(|workload| workload.name == failure.candidate);
        let down = serving.filter(|workload| !kept && !slot::is_running(workload));
        // Find a running workload for the error message. If `replicas` was lowered, a surplus workload counts too.
        let mut others = self.surplus();
        let serving = serving.filter(|workload| slot::is_running(workload));
        let serving = serving.or_else(|| others.find(|workload| slot::is_running(workload)));
        let app_failure = self.rollout_record.failure.as_ref();
        let failure = app_failure
            .filter(|recorded| recorded.place == failure.place)
            .unwrap_or(failure);
        Some(Decision {
            next: Next::Failed(Box::new(Failure {
                record: failure.clone(),
                candidate: failure.candidate.clone(),
                kept,
                has_root_disk: self.has_root_disk(),
                serving: serving.map(|workload| workload.name.clone()),
                down: down.map(|workload| workload.name.clone()),
            })),
            ..self.no_steps()
        })
    }

    /// Restarts each old workload of an exclusive app that was stopped for an upgrade, unless its replacement is
    /// running. The old workloads then serve until the next apply. Reverts unfinished reloads first. Returns `None`
    /// if there is nothing to do.
    pub(crate) fn rollback(&self) -> Option<Decision> {
        if let Some(decision) = self
            .first_slot(Self::cancel_reload)
            .or_else(|| self.first_slot(Self::settle_root_disk))
        {
            return Some(decision);
        }
        let restarts = |(place, slot): &'a (Place, Slot<'a>)| {
            let down = match slot {
                Slot::Outdated(workload) | Slot::Stopped { workload, .. } => Some(*workload),
                Slot::Failed { serving, .. } => *serving,
                Slot::OnTrial {
                    candidate, serving, ..
                } => serving.filter(|_| slot::is_down(candidate)),
                _ => None,
            };
            let down = down.filter(|workload| self.can_start(workload))?;
            Some((place, self.start(down, down.healthy_since.is_some())))
        };
        let restarts = self.slots.iter().filter_map(restarts).collect();
        self.is_exclusive().then(|| self.merge(restarts)).flatten()
    }

    /// Whether a workload is stopped, is on the same member as its volumes, and this process has not already failed to
    /// start it.
    pub(super) fn can_start(&self, workload: &Workload) -> bool {
        let start_failed = self.memory.steps.start_error(&workload.name).is_some()
            || self.memory.steps.exited.contains(&workload.name);
        workload.status == Status::Stopped && !start_failed && !self.is_apart_from_volumes(workload)
    }

    pub(super) fn failure_record(
        &self,
        place: &Place,
        generation: u64,
        candidate: &str,
        error: &str,
    ) -> FailureRecord {
        FailureRecord {
            place: place.clone(),
            generation,
            revision: self.rollout_record.revision,
            candidate: candidate.to_owned(),
            image: self.spec.image.reference.as_str().to_owned(),
            error: truncate_error(error),
            at: self.now,
            is_reload: false,
            is_edit: self
                .observation
                .workload(candidate)
                .is_some_and(|one| self.is_edited(one)),
        }
    }

    /// Returns the steps that read the output and the exit code of each failed candidate. Skips what was already read.
    fn read_output_steps(&self, failed: &[&Workload]) -> Vec<Step> {
        let unread = |candidate: &&&Workload| {
            let outputs = &self.memory.steps.outputs;
            !outputs.contains_key(&candidate.name)
        };
        let keep = |candidate: &&Workload| Step::ReadOutput {
            name: candidate.name.clone(),
            never_ran: self.memory.steps.start_error(&candidate.name).is_some(),
        };
        let codes = failed.iter().filter_map(|one| self.read_exit_code(one));
        failed
            .iter()
            .filter(unread)
            .map(keep)
            .chain(codes)
            .collect()
    }

    /// Appends the candidate's last output to the reason for its failure.
    fn describe(&self, why: &str, candidate: &Workload) -> String {
        let output = self.memory.steps.outputs.get(&candidate.name);
        let start_error = self.memory.steps.start_error(&candidate.name);
        // If mounting a share failed, the program has not run. Omit its output, which would be from an earlier start.
        if let Some(failure) = start_error.and_then(|error| share::failure::of_rollout(error)) {
            return failure;
        }
        if let Some(cause) = start_error
            .and(output)
            .filter(|_| self.observation.containers.contains_key(&candidate.name))
            .and_then(|log| exit::exec_error(log))
        {
            return format!("it could not be started, because {cause}");
        }
        let container = self.observation.containers.get(&candidate.name);
        let may_need_tty = container.is_some_and(|one| one.has_launcher)
            && !self.spec.workload.process.tty
            && self.memory.steps.exit_code(&candidate.name) == Some(0.into());
        match output.map_or("", |output| output.trim()) {
            "" if may_need_tty => format!(
                "{why}; it printed nothing on its console. If it waits for input, as a shell does, set `workload.tty = true`"
            ),
            "" => format!("{why}; it printed nothing on its console"),
            output => format!("{why}; its last output:\n{output}"),
        }
    }
}
