//! Stops a workload outside of a rollout, so that a later rollout starts it again.

use domain_fleet::observation::{Observation, Workload};
use domain_workloads::rollout::events::record_stops;
use domain_workloads::rollout::grace::grace_period;
use domain_workloads::rollout::step::Step;

use super::Rollout;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::store::AppRecord;
use crate::{clock, workload};

/// Records the stop as the step of a rollout, so that the agent may undo it. Then stops the workload.
pub(crate) async fn stop_recorded(
    fence: &Fence<'_>,
    record: &AppRecord,
    seen: &Observation,
    workload: &Workload,
) -> Result<(), Error> {
    let Some(spec) = record.spec() else {
        return Ok(());
    };
    let (name, grace) = (&workload.name, grace_period(spec, seen, workload));
    let step = Step::Stop {
        place: workload.place.clone(),
        generation: workload.generation,
        name: name.clone(),
        grace,
    };
    let mut rollout_record = record.current_record();
    record_stops(&mut rollout_record, &[step], seen, clock::now());
    Rollout::new(fence.context, spec, record)
        .record(rollout_record)
        .await?;
    workload::stop(fence, name, grace).await.map(drop)
}
