//! Records a stop outside of a rollout, so that a later rollout starts the workload again.

use domain_fleet::observation::{Observation, Workload};
use domain_workloads::rollout::events::record_stops;
use domain_workloads::rollout::grace::{Grace, grace_period};
use domain_workloads::rollout::step::Step;

use super::Rollout;
use crate::clock;
use crate::error::Error;
use crate::store::AppRecord;

/// Records the stop as the step of a rollout, so that the agent may undo it. Returns the workload's grace period.
pub(crate) async fn record_stop(
    rollout: &mut Rollout<'_>,
    record: &AppRecord,
    seen: &Observation,
    workload: &Workload,
) -> Result<Grace, Error> {
    let grace = grace_period(rollout.spec, seen, workload);
    let step = Step::Stop {
        place: workload.place.clone(),
        generation: workload.generation,
        name: workload.name.clone(),
        grace,
    };
    let mut rollout_record = record.current_record();
    record_stops(&mut rollout_record, &[step], seen, clock::now());
    rollout.record(rollout_record).await.map(|()| grace)
}
