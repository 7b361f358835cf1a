//! The third stage of a pass: stores the decision in the fleet project, before any step is executed.

use domain_fleet::observation::Observation;
use domain_workloads::rollout::Decision;
use domain_workloads::rollout::events::{record_decision, record_stops};
use domain_workloads::rollout::policy::Scope;
use domain_workloads::rollout::step::Step;
use domain_workloads::rollout::step_results::MAX_FAILED_PASSES;

use super::Passes;
use crate::error::{Error, StoreError};

/// This rollout's attempts to write a record.
#[derive(Default)]
pub(super) struct Attempts {
    /// Whether this rollout has written the newest record.
    owns_record: bool,
    /// How often another process has written the next rollout record before this process could.
    lost: u32,
}

impl Passes<'_, '_> {
    /// Adds workload kills, stops and `volatile.uuid` values to the rollout record in `decision`, and redacts secrets.
    pub(super) fn annotate(&self, decision: Decision, observation: &Observation) -> Decision {
        let rollout = &*self.rollout;
        let mut decision = decision.redact_secrets(&rollout.secrets, &rollout.rollout_record);
        let Decision {
            rollout_record,
            steps,
            ..
        } = &mut decision;
        self.memory.steps.record_kills(rollout_record, self.now);
        record_stops(rollout_record, steps, observation, self.now);
        if rollout.scope == Scope::Repairs {
            // A repair must not clear the last rollout's failure from the record.
            rollout_record
                .failure
                .clone_from(&rollout.found.rollout_record.failure);
        }
        if !steps.is_empty() || rollout_record.failure != rollout.rollout_record.failure {
            record_decision(
                rollout_record,
                &self.inputs(observation),
                steps,
                &rollout.context.author(),
            );
        }
        // The workloads' UUIDs alone aren't worth a write, so add them only if the record will be written anyway.
        if *rollout_record != rollout.rollout_record || steps.iter().any(Step::needs_record) {
            rollout_record.record_uuids(observation);
        }
        decision
    }

    /// Takes a concurrency permit if `decision` puts load on Incus. A change of forwards needs none, because it mostly
    /// waits. Neither does a rollout that waits for other apps, because those need the permits. Returns false if this
    /// call had to wait, which makes `decision` stale.
    pub(super) async fn acquire_permit(&mut self, decision: &Decision) -> bool {
        let is_light =
            |step: &Step| matches!(step, Step::Forward { .. } | Step::StampHealthy { .. });
        if decision.steps.iter().all(is_light) || !self.rollout.context.start_gate.is_open() {
            self.permit.release();
            return true;
        }
        let deadline = self.deadline().clone();
        self.permit.acquire(&deadline).await
    }

    /// Stores the rollout record of `decision` if the record has changed. Returns false if another process wrote a
    /// record first, which makes `decision` stale.
    ///
    /// Before its first change to Incus, a process stores even an unchanged record. Otherwise two processes could both
    /// execute the steps of the same record.
    pub(super) async fn record(&mut self, decision: &Decision) -> Result<bool, Error> {
        let has_changes = decision.steps.iter().any(Step::needs_record);
        if decision.rollout_record == self.rollout.rollout_record
            && (self.records.owns_record || !has_changes)
        {
            return Ok(true);
        }
        match self.rollout.record(decision.rollout_record.clone()).await {
            Ok(()) => self.records.owns_record = true,
            Err(error) => self.catch_up(error).await?,
        }
        Ok(self.records.owns_record)
    }

    /// If `error` is `RecordTaken`, loads the other process's rollout record to continue from it. Returns other errors.
    pub(super) async fn catch_up(&mut self, error: Error) -> Result<(), Error> {
        self.records.owns_record = false;
        self.records.lost += 1;
        match error {
            Error::Store(StoreError::RecordTaken { .. })
                if self.records.lost <= MAX_FAILED_PASSES =>
            {
                self.rollout.catch_up().await
            }
            error => Err(error),
        }
    }
}
