//! Lets the agent start an app's workloads after their member has booted. Incus does that itself for workloads without
//! a standby, the member that holds copies for a failover.

use futures_util::future::join_all;

use crate::context::Context;
use crate::error::Error;
use crate::rollout::Rollout;
use crate::store::AppRecord;
use crate::{needs, workload};

/// Starts `workloads` once the app's needs answer. The fence blocks the start requests if a move, a failover or an apply has taken over the app
/// since `record` was read.
pub(super) async fn run(
    context: &Context,
    record: &AppRecord,
    workloads: &[String],
) -> Result<(), Error> {
    let Some(spec) = record.spec() else {
        return Ok(());
    };
    needs::until_ready(context, record, &[]).await;
    let rollout = Rollout::new(context, spec, record);
    let fence = rollout.fence();
    let starts = Vec::from_iter(workloads.iter().map(|name| workload::start(&fence, name)));
    let results = context
        .deadline
        .wait_for(&spec.name, "starting", join_all(starts))
        .await?;
    results.into_iter().collect::<Result<(), Error>>()?;
    tracing::info!("started {} after the boot", workloads.join(", "));
    Ok(())
}
