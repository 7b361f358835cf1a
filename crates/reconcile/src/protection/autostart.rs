//! Turns Incus's autostart off for workloads with a standby or a backup, so that the agent starts them instead. Also
//! turns it back on.

use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_protection::autostart::{Change, record, stale_standbys};
use domain_protection::duty;
use futures_util::FutureExt as _;
use incus::instance;

use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::{snapshot, store};

/// Applies all changes, even after a failure, and returns the last error.
pub(crate) async fn set(context: &Context, changes: &[Change]) -> Result<(), Error> {
    let (fence, mut result) = (Fence::new(context), Ok(()));
    for change in changes {
        let request = instance::patch_config(
            &context.cluster.project,
            &change.workload,
            &change.keys,
            &change.description,
        );
        let changing = async {
            if change.gives_back() {
                forget(context, &change.workload).boxed().await?;
            }
            fence.send(request).await
        };
        result = changing.await.and(result);
    }
    result
}

/// Removes a workload from the records that say that its autostart is off.
async fn forget(context: &Context, workload: &str) -> Result<(), Error> {
    let fleet = store::read_fleet(&context.cluster).await?;
    for (unit, (_, data)) in &fleet.data {
        if data.autostart_off.contains_key(workload) {
            super::record::update(context, unit, |data| data.autostart_off.remove(workload))
                .await?;
        }
    }
    Ok(())
}

/// Like [`set`], and then records the workloads whose autostart is off.
pub(crate) async fn set_and_record(context: &Context, changes: &[Change]) -> Result<(), Error> {
    let mut result = set(context, changes).await;
    let snapshot = snapshot::read_basic(&context.cluster).await?;
    let updates = record::updates(&snapshot.view(&context.cluster.project));
    for (unit, uuids) in &updates {
        let written =
            super::record::update(context, unit, |data| data.autostart_off.clone_from(uuids));
        result = written.await.and(result);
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

/// Turns Incus's autostart back on, after the agent app was destroyed.
pub(crate) async fn restore(context: &Context) -> Result<(), Error> {
    let snapshot = snapshot::read_basic(&context.cluster).await?;
    // Clear the standby states, so that a future agent can't fail a unit over before it has turned the autostart off
    // again.
    for unit in snapshot.fleet.data.keys() {
        super::record::update(context, unit, |record| record.standby = None).await?;
    }
    set(
        context,
        &duty::autostart_changes(&snapshot.view(&context.cluster.project)),
    )
    .await
}
