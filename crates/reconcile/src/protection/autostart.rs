//! Hands the autostart of workloads with a standby to the agent, and back to Incus.

use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_protection::autostart::{Change, stale_standbys};
use domain_protection::duty;
use incus::instance;

use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::observe::snapshot;

/// Makes all changes, and returns the last error.
pub(crate) async fn set(context: &Context, changes: &[Change]) -> Result<(), Error> {
    let (fence, mut result) = (Fence::new(context), Ok(()));
    for Change {
        workload,
        description,
        keys,
    } in changes
    {
        result = fence
            .send(instance::patch_config(
                &context.cluster.project,
                workload,
                keys,
                description,
            ))
            .await
            .and(result);
    }
    result
}

/// Deletes the states that [`stale_standbys`] names, unless a new agent has begun a copy since the read of `fleet`.
pub(super) async fn forget_stale_standbys(
    context: &Context,
    applied: &Unit,
    fleet: &Fleet,
) -> Result<(), Error> {
    for (unit, stale) in stale_standbys(fleet, applied) {
        super::record::update(context, unit, |record| {
            record.standby.take_if(|state| state == stale)
        })
        .await?;
    }
    Ok(())
}

/// Gives the autostart back to Incus, after the agent was destroyed.
pub(crate) async fn restore(context: &Context) -> Result<(), Error> {
    let snapshot = snapshot::read_basic(&context.cluster).await?;
    // A later agent must not fail a unit over before it has turned the autostart off again.
    for unit in snapshot.fleet.data.keys() {
        super::record::update(context, unit, |record| record.standby = None).await?;
    }
    set(
        context,
        &duty::autostart_changes(&snapshot.view(&context.cluster.project)),
    )
    .await
}
