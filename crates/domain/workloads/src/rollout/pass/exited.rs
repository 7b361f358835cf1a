//! Reads the exit code of a workload that has exited, and restarts an exited candidate (a new workload on trial) after
//! its backoff delay.

use domain_fleet::observation::{Status, Workload};

use super::Pass;
use crate::rollout::Decision;
use crate::rollout::step::Step;

impl Pass<'_> {
    /// Returns the step that reads the exit code, if the workload has one that this process has not read.
    pub(super) fn read_exit_code(&self, workload: &Workload) -> Option<Step> {
        let name = &workload.name;
        let has_ended =
            workload.status == Status::Stopped || self.memory.steps.exited.contains(name);
        let has_code =
            has_ended && workload.ever_started && self.observation.containers.get(name)?.logs_exit;
        (has_code && !self.memory.steps.exit_codes.contains_key(name))
            .then(|| Step::ReadExitCode { name: name.clone() })
    }

    /// Postpones `start` until the exit code has been read, because a start erases the code.
    pub(super) fn after_exit_code(&self, workload: &Workload, start: Decision) -> Decision {
        match self.read_exit_code(workload) {
            Some(read) => Decision {
                steps: vec![read],
                ..self.no_steps()
            },
            None => start,
        }
    }

    /// Restarts a stopped candidate once its backoff delay is over. The restart doesn't extend the trial's deadline.
    pub(super) fn restart_candidate(&self, candidate: &Workload) -> Option<Decision> {
        if candidate.status != Status::Stopped || self.now < self.next_restart(candidate)? {
            return None;
        }
        let mut decision = self.start(candidate, false);
        decision
            .rollout_record
            .begin_trial(candidate, self.trial_start(candidate));
        if candidate.healthy_since.is_some() {
            let (name, description) = (candidate.name.clone(), candidate.description.clone());
            decision
                .steps
                .insert(0, Step::ClearHealthy { name, description });
        }
        Some(self.after_exit_code(candidate, decision))
    }
}
