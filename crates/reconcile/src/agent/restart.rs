//! Restarts an unhealthy workload.

use domain_fleet::store::rollout_record::RolloutRecord;
use domain_workloads::rollout::grace::Grace;
use incus::instance::{self, Action};

use crate::context::Context;
use crate::error::Error;
use crate::rollout::{Rollout, busy_instances};
use crate::store::AppRecord;
use crate::workload::unguarded;

/// Stores `rollout_record`, and restarts the workload. Kills it if it doesn't stop within `grace`.
///
/// Incus stops and starts the workload in one operation, so the workload starts even if the agent dies meanwhile.
pub(super) async fn run(
    context: &Context,
    record: &AppRecord,
    rollout_record: RolloutRecord,
    workload: &str,
    grace: Grace,
) -> Result<(), Error> {
    let (cluster, Some(spec)) = (&context.cluster, record.spec()) else {
        return Ok(());
    };
    // Skip a workload with a running Incus operation. A user may be stopping or moving it, which makes its checks fail.
    if busy_instances(cluster, &spec.name, &rollout_record)
        .await?
        .contains(workload)
    {
        return Ok(());
    }
    let mut rollout = Rollout::new(context, spec, record);
    rollout.record(rollout_record).await?;
    tracing::warn!("restarting {workload}, because its health check fails");
    let restart = |force| {
        instance::set_state(
            &cluster.project,
            workload,
            Action::Restart,
            grace.period,
            force,
        )
    };
    let fence = rollout.fence();
    crate::rollout::shared_network::stop_clients(&fence, workload).await?;
    if grace.signal_as.is_some() {
        return Box::pin(unguarded::restart(&fence, workload, grace)).await;
    }
    match fence.finish(restart(false)).await {
        Err(Error::Incus(error)) if !(error.is_interrupted() || error.is_busy()) => {
            tracing::warn!("killing {workload}, because it has not stopped: {error}");
            fence.finish(restart(true)).await.map(drop)
        }
        result => result.map(drop),
    }
}
