//! Manages scratch spaces: the temporary instances, volumes and bridge of one operation, such as a restore test. A
//! record is stored before any of them is created, so that they can be found and deleted afterwards.

use core::time::Duration;

use domain_fleet::store::record::Record as _;
use domain_fleet::store::scratch::{Purpose, Scratch};
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::Role;

use super::snapshot::log_leftover;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::service::bridge;
use crate::store::{note, run};
use crate::volume::copies;
use crate::{clock, observe, store, workload};

/// Runs `work`, and then deletes the resources that it created with this `id`. If the process is killed, the agent
/// deletes them.
pub(super) async fn with<T, E: From<Error>>(
    context: &Context,
    unit: &Unit,
    purpose: Purpose,
    id: &str,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    let cluster = &context.cluster;
    let scratch = Scratch {
        unit: unit.clone(),
        project: cluster.project.clone(),
        purpose,
        run: context.agent().is_none().then(|| cluster.run_id.clone()),
        since: clock::now(),
    };
    log_leftover(
        unit,
        delete_where(context, |other| other.is_expired(scratch.since)).await,
    );
    Fence::new(context).check_role().await?;
    retry_transient(|| note::write(cluster, id, &scratch)).await?;
    let guarded = Box::pin(async {
        let result = work.await;
        log_leftover(unit, retry_transient(|| delete(context, id)).await);
        result
    });
    match scratch.run {
        Some(_) => run::with_heartbeat(cluster, guarded).await,
        None => guarded.await,
    }
}

pub(super) async fn delete_where(
    context: &Context,
    is_chosen: impl Fn(&Scratch) -> bool,
) -> Result<(), Error> {
    for (id, scratch) in &store::known_fleet(&context.cluster).await?.scratch {
        if scratch.project == context.cluster.project && is_chosen(scratch) {
            Box::pin(delete(context, id)).await?;
        }
    }
    Ok(())
}

/// Deletes the instances, the volumes and the bridge with this id, and then its record.
pub(super) async fn delete(context: &Context, id: &str) -> Result<(), Error> {
    let (cluster, fence, name) = (
        &context.cluster,
        &Fence::new(context),
        Scratch::profile_name(id),
    );
    for instance in &observe::list(cluster).await?.instances {
        if instance
            .config
            .as_ref()
            .and_then(|config| config.get(Scratch::KEY))
            .is_some_and(|own| own == id)
        {
            workload::delete(fence, &instance.name, Duration::ZERO).await?;
        }
    }
    for volume in &observe::stored::read(cluster).await? {
        if Role::Scratch.set_of(volume) == Some(id) {
            copies::delete_temporary(fence, volume).await?;
        }
    }
    if store::read_fleet(cluster)
        .await?
        .scratch
        .get(id)
        .is_none_or(|one| one.purpose == Purpose::RestoreTest)
    {
        bridge::isolated::delete(cluster, &name).await?;
    }
    note::delete::<Scratch>(cluster, id).await
}
