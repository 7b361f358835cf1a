//! The record of a decision, which is stored before its steps are executed.

use domain::agent::limits::Scope;
use domain::app::observation::Observation;
use domain::app::rollout::Decision;
use domain::app::rollout::step::Step;
use domain::value::moment::Moment;

use super::{Memory, Rollout};
use crate::error::Error;

/// Adds to the record what the next process has to know.
pub(super) fn annotate(
    rollout: &Rollout<'_>,
    decision: &mut Decision,
    observation: &Observation,
    now: Moment,
) {
    let Decision { work, steps, .. } = decision;
    work.record_stops(steps, observation, now);
    if rollout.scope == Scope::Repairs {
        // A repair changes nothing about the failed rollout.
        work.failure.clone_from(&rollout.found.work.failure);
    }
    // Missing uuids alone are worth no write.
    if *work != rollout.work || steps.iter().any(Step::needs_record) {
        work.record_uuids(observation);
    }
}

/// Stores the record of a decision, if it is new. False: another process has written a record, so the pass decides again.
///
/// A process writes a record before its first change, even if the last record says the same. Otherwise two processes could act
/// on one record.
pub(super) async fn record(
    rollout: &mut Rollout<'_>,
    decision: &Decision,
    memory: &mut Memory,
) -> Result<bool, Error> {
    let acts = decision.steps.iter().any(Step::needs_record);
    if decision.work == rollout.work && (memory.recorded || !acts) {
        return Ok(true);
    }
    match rollout.record(decision.work.clone()).await {
        Ok(()) => {
            memory.recorded = true;
            Ok(true)
        }
        Err(Error::RecordTaken { .. }) if memory.may_catch_up() => {
            rollout.catch_up().await?;
            Ok(false)
        }
        Err(error) => Err(error),
    }
}
