//! The fourth stage of a pass: executes the steps. The steps of one place run in order, and places run concurrently.

use std::collections::BTreeMap;

use domain_fleet::observation::{Observation, edits};
use domain_spec::app::place::Place;
use domain_workloads::rollout::step::{Step, StepOutput};
use domain_workloads::rollout::step_results::TooManyFailures;
use domain_workloads::rollout::{Decision, Next, PROBE_INTERVAL, to_probe};
use futures_util::stream::{self, StreamExt as _};
use tokio::time::Instant;

use super::{Goal, Passes};
use crate::context::journal;
use crate::error::{Error, StoreError};
use crate::rollout::CreateInputs;
use crate::rollout::execute::{Template, execute};

/// A step counts as failed once its request has gone unanswered in this many consecutive passes.
const MAX_UNANSWERED: u32 = 3;

/// How many places are worked on at a time. This equals OpenTofu's default `-parallelism`.
const MAX_LANES: usize = 10;

/// How many replicas are deleted concurrently. The limit is high because each stop can take its whole grace period, and
/// an app may have hundreds of workloads.
const MAX_DELETE_LANES: usize = 32;

impl Passes<'_, '_> {
    /// Executes the steps of a decision that is already stored. Returns what the rollout does next.
    pub(super) async fn execute(
        &mut self,
        decision: Decision,
        observation: &Observation,
    ) -> Result<Next, Error> {
        // An agent never deletes its own workload. It stops here: the stored decision makes another agent the acting
        // agent, and that agent executes the delete.
        let own = self.rollout.context.agent().map(|agent| &agent.own.name);
        if decision
            .steps
            .iter()
            .any(|step| matches!(step, Step::Delete { name, .. } if Some(name) == own))
        {
            return Err(Error::Store(StoreError::RecordTaken { app: self.app() }));
        }
        let is_stamp =
            |step: &Step| matches!(step, Step::StampHealthy { .. } | Step::ClearHealthy { .. });
        self.volumes
            .take_if(|_| !decision.steps.iter().all(is_stamp));
        let results = self
            .run_lanes(lanes(&decision.steps, observation), observation)
            .await;
        let succeeded = results.iter().filter(|(_, result)| result.is_ok()).count();
        if let Some(error) = self.remember(results)? {
            return self.catch_up(error).await.map(|()| Next::Again);
        }
        if succeeded < decision.steps.len() {
            self.memory.steps.count_failed_pass();
            return Ok(Next::Wait(PROBE_INTERVAL));
        }
        self.memory.steps.reset_failed_passes();
        // Clear `has_gap` (a pause in the health checks) once a pass has checked every candidate.
        let is_checked = |name: &String| self.memory.health.probes.contains_key(name);
        let has_gap = self.memory.health.has_gap
            && !to_probe(&self.inputs(observation))
                .iter()
                .all(|one| is_checked(&one.name));
        let health = &mut self.memory.health;
        health.has_gap = has_gap;
        health
            .restarted
            .retain(|name| !health.probes.contains_key(name));
        Ok(decision.next)
    }

    /// Runs the lanes (lists of steps) concurrently, each up to its first failure or the deadline. Returns the results.
    async fn run_lanes(
        &self,
        lanes: Vec<Vec<Step>>,
        observation: &Observation,
    ) -> Vec<(Step, Result<StepOutput, Error>)> {
        let (rollout, deadline) = (&*self.rollout, self.deadline());
        let create = match self.goal {
            Goal::Declared(target) => &target.create,
            Goal::Removed(_) => &CreateInputs::default(),
        };
        let last_good = rollout.found.last_good();
        let specs = Vec::from_iter(last_good.into_iter().chain([rollout.spec]));
        let to_rescue = edits::to_rescue(&specs, observation);
        let to_rescue = match &self.goal {
            Goal::Declared(_) => to_rescue,
            Goal::Removed(removal) => removal.to_rescue(to_rescue),
        };
        let template = &Template {
            fence: rollout.fence(),
            spec: rollout.spec,
            last_good,
            last_secrets: last_good.and_then(|spec| rollout.found.secrets_of(spec)),
            observation,
            to_rescue,
            fingerprint: &create.fingerprint,
            member_fingerprints: &create.member_fingerprints,
            render: &create.render,
            is_stopped: self.rollout.rollout_record.is_stopped,
            on_loss: rollout.on_loss,
        };
        let run = |lane: Vec<Step>| async move {
            let mut results = Vec::with_capacity(lane.len());
            for step in lane {
                let started_at = Instant::now();
                let Some(result) = deadline.run_step(execute(template, &step)).await else {
                    break;
                };
                journal::log_step(
                    &step.to_string(),
                    started_at.elapsed(),
                    &result,
                    &rollout.secrets,
                );
                let has_failed = result.is_err();
                if let Step::Migrate { name, .. } = &step
                    && observation
                        .workload(name)
                        .is_some_and(|one| !one.status.is_reachable())
                {
                    rollout.context.count_recovery(!has_failed);
                }
                results.push((step, result));
                if has_failed {
                    break;
                }
            }
            results
        };
        let only_deletes = lanes
            .iter()
            .flatten()
            .all(|step| matches!(step, Step::Delete { .. }));
        let concurrency = if only_deletes {
            MAX_DELETE_LANES
        } else {
            MAX_LANES
        };
        stream::iter(lanes.into_iter().map(run))
            .buffer_unordered(concurrency)
            .concat()
            .await
    }

    /// Records the step results in `self.memory`. Returns `Ok(Some(error))` if a step was interrupted through no fault
    /// of the workload, for example because another process has taken over the app.
    ///
    /// # Errors
    /// If steps have failed in too many passes in a row.
    fn remember(
        &mut self,
        results: Vec<(Step, Result<StepOutput, Error>)>,
    ) -> Result<Option<Error>, Error> {
        let (steps, mut interruption) = (&mut self.memory.steps, None);
        for (step, result) in results {
            match result {
                Ok(output) => {
                    if let Step::Create { name, .. } = &step {
                        self.created.insert(name.clone());
                    }
                    steps.record_success(&step, output);
                }
                // The request was never sent: another process has taken over the app, or the check for that failed.
                Err(error)
                    if error.is_overtaken()
                        || matches!(error, Error::Store(StoreError::Unchecked { .. })) =>
                {
                    interruption = Some(error)
                }
                // A member is shutting down or booting. The agent doesn't count that as a failure of the workload.
                Err(error) if error.is_unavailable() && self.rollout.context.agent().is_some() => {
                    interruption = Some(error)
                }
                // No response came. Don't count a failure: the next pass sees whether Incus ran the request.
                Err(error)
                    if error.is_unanswered() && steps.failed_pass_count() < MAX_UNANSWERED => {}
                Err(error) => {
                    if let Err(TooManyFailures) = steps.record_failure(&step, &error.to_string()) {
                        return Err(error);
                    }
                    if let (Step::Create { name, .. }, Error::Incus(error)) = (step, error) {
                        self.create_errors.insert(name, error);
                    }
                }
            }
        }
        Ok(interruption)
    }
}

/// Groups the steps by place. Each group is a lane, and lanes can run concurrently.
fn lanes(steps: &[Step], observation: &Observation) -> Vec<Vec<Step>> {
    let place = |step: &Step| match step {
        Step::Create { place, .. }
        | Step::CreateVolume { place, .. }
        | Step::ResizeVolume { place, .. }
        | Step::Stop { place, .. }
        | Step::ReleaseAddresses { place, .. }
        | Step::DetachVolumes { place, .. }
        | Step::DisableAutostart { place, .. }
        | Step::Start { place, .. }
        | Step::Migrate { place, .. }
        | Step::Delete { place, .. } => Some(place.clone()),
        Step::Reload(step) => Some(step.place.clone()),
        Step::RootDisk(step) => Some(step.place.clone()),
        Step::Forward { .. } => None,
        Step::StampHealthy { name, .. }
        | Step::SetSpecHash { name, .. }
        | Step::PinAddress { name, .. }
        | Step::SetCheckProxy { name, .. }
        | Step::ClearHealthy { name, .. }
        | Step::ReadExitCode { name }
        | Step::ReadOutput { name, .. } => observation
            .workload(name)
            .map(|workload| workload.place.clone()),
    };
    let mut lanes: BTreeMap<Option<Place>, Vec<Step>> = BTreeMap::new();
    for step in steps {
        lanes.entry(place(step)).or_default().push(step.clone());
    }
    lanes.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_steps_of_one_place_stay_in_order_and_wait_for_no_other_place() {
        let create = |place: &str| Step::Create {
            place: place.parse().expect("a place"),
            generation: 1,
            name: format!("web-{place}-g1"),
            member: None,
            volumes: Vec::new(),
            nic: None,
        };
        let counts = |steps: &[Step]| {
            let lanes = lanes(steps, &Observation::default());
            lanes.iter().map(Vec::len).collect::<Vec<usize>>()
        };
        assert_eq!(counts(&[create("0"), create("1"), create("0")]), [2, 1]);
        assert_eq!(counts(&[create("@a"), create("@b"), create("@a")]), [2, 1]);
    }
}
