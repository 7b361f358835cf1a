//! Takes a snapshot of a unit's data before an upgrade, and keeps that snapshot if the upgrade fails.

use domain_fleet::data::point::PointKind;
use domain_fleet::store::failed_upgrades::FailedUpgrades;
use domain_fleet::store::{AppRecord, Fleet};
use domain_fleet::unit::Unit;
use domain_protection::snapshot::{FREEZE_TIMEOUT, must_wait};
use domain_protection::upgrade::{self, MAX_DEFAULT_COPY, SnapshotReason};
use domain_spec::app::AppSpec;
use domain_workloads::rollout::PROBE_INTERVAL;
use incus::operation::{self, Operation, Progress};
use tokio::time::sleep;

use super::snapshot::{self, Subject, log_leftover};
use super::{freeze, record};
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::store::note;
use crate::volume::copies::location;
use crate::volume::counted_bytes;

/// Takes a snapshot, if needed, before `spec` replaces the revision of `before`. Apps of a stack that are upgraded in
/// the same `run` share one snapshot.
pub(crate) async fn prepare(
    context: &Context,
    spec: &AppSpec,
    before: &AppRecord,
    fleet: &Fleet,
    run: &str,
) -> Result<(), Error> {
    keep_failed(&context.cluster, &spec.name, fleet).await?;
    let units = upgrade::units(spec, fleet);
    let Some(reason) = upgrade::before_publish(spec, before, fleet) else {
        // A killed apply can leave workloads frozen. Without an agent, this apply must thaw them.
        for unit in units.iter().filter(|_| fleet.agent().is_none()) {
            if fleet.data_of(unit).is_some_and(|one| one.freeze.is_some()) {
                let thaw = freeze::prevent(context, unit, 2 * FREEZE_TIMEOUT, async {});
                Box::pin(thaw).await;
            }
        }
        return Ok(());
    };
    // Ignore a failure if another apply has published a revision. The caller's next step then fails with the right
    // message.
    let is_overtaken = |now: &Fleet| {
        let record = now.apps.get(&spec.name);
        record.is_some_and(|record| record.revision() != before.revision())
    };
    for unit in &units {
        let taken = Box::pin(take_snapshot(context, unit, run, reason, is_overtaken)).await;
        let now = async || crate::store::read_fleet(&context.cluster).await;
        if taken.is_err() && !now().await.is_ok_and(|now| is_overtaken(&now)) {
            return taken;
        }
    }
    Ok(())
}

/// Takes a snapshot before the first edit of a root disk, if the same revision also starts to keep that disk.
/// [`prepare`] covers all later changes.
pub(crate) async fn before_first_edit(context: &Context, spec: &AppSpec) -> Result<(), Error> {
    let record = crate::store::read_fleet(&context.cluster)
        .await?
        .app(&spec.name);
    if record.last_good().is_some_and(AppSpec::keeps_root_disk) {
        return Ok(());
    }
    take_snapshot(
        context,
        &Unit::of(spec),
        &format!("{} {}", spec.name, record.revision()),
        SnapshotReason::Declared,
        |_| false,
    )
    .await
}

/// Takes a snapshot of `unit`, if needed, before an apply runs a job. The apps that this apply upgrades later share the
/// snapshot.
pub(crate) async fn before_job(context: &Context, unit: &Unit) -> Result<(), Error> {
    let fleet = crate::operation::before_apply(context, unit).await?;
    if let Some(reason) = upgrade::before_job(unit, &fleet) {
        take_snapshot(context, unit, &context.cluster.run_id, reason, |_| false).await?;
    }
    Ok(())
}

/// If the app's current upgrade has not succeeded, records the snapshot from before it as one to keep. Once the next
/// revision exists, the failure is no longer visible.
pub(crate) async fn keep_failed(cluster: &Cluster, app: &str, fleet: &Fleet) -> Result<(), Error> {
    match FailedUpgrades::next(fleet, app) {
        None => Ok(()),
        Some(record) if record == FailedUpgrades::default() => {
            retry_transient(|| note::delete::<FailedUpgrades>(cluster, app)).await
        }
        Some(record) => retry_transient(|| note::write(cluster, app, &record)).await,
    }
}

/// Returns the instances that Incus is starting or stopping, for example for an apply that was killed.
async fn switching_instances(cluster: &Cluster) -> Result<Vec<String>, Error> {
    let mut all = cluster
        .client
        .send(operation::list(&cluster.project))
        .await?;
    all.retain(|one| {
        one.progress() == Progress::Running
            && matches!(one.instance_verb(), Some("start" | "stop" | "restart"))
    });
    Ok(all
        .iter()
        .flat_map(Operation::instances)
        .map(str::to_owned)
        .collect())
}

/// Fails if a snapshot would copy more than [`MAX_DEFAULT_COPY`].
async fn check_copy(cluster: &Cluster, unit: &Unit, subject: &Subject) -> Result<(), Error> {
    let pools = &subject.site.facts.pools;
    let mut left = MAX_DEFAULT_COPY;
    for volume in &subject.volumes {
        if pools
            .get(&volume.pool)
            .is_some_and(|pool| pool.driver == "dir")
        {
            let used = retry_transient(|| counted_bytes(cluster, location(volume), left)).await?;
            let rest = left.checked_sub(used);
            left = rest.ok_or_else(|| Error::refused(upgrade::too_large(unit)))?;
        }
    }
    Ok(())
}

async fn take_snapshot(
    context: &Context,
    unit: &Unit,
    run: &str,
    reason: SnapshotReason,
    is_needless: impl Fn(&Fleet) -> bool,
) -> Result<(), Error> {
    let subject = loop {
        // Read the operations before the instances, so that an operation that ends in between is not missed.
        let switching = retry_transient(|| switching_instances(&context.cluster)).await?;
        let subject = Subject::read(context, unit).await?;
        if subject.volumes.is_empty()
            || subject.record.upgrade_run.as_deref() == Some(run)
            || is_needless(&subject.site.fleet)
        {
            return Ok(());
        }
        if !must_wait(&subject.site, &subject.volumes, &switching) {
            break subject;
        }
        drop(subject);
        context
            .deadline
            .wait_for(
                unit.name(),
                "waiting for a start or a stop",
                sleep(PROBE_INTERVAL),
            )
            .await?;
    };
    if reason == SnapshotReason::Default {
        Box::pin(check_copy(&context.cluster, unit, &subject)).await?;
    }
    let point = subject.point(unit, PointKind::Upgrade);
    record::update(context, unit, |record| {
        record.pending.extend(
            point
                .snapshot
                .clone()
                .map(|name| (PointKind::Upgrade, name)),
        )
    })
    .await?;
    let taken = subject.take(context, unit, &point).await;
    record::update(context, unit, |record| match taken {
        Ok(()) => record.add_upgrade(point.clone(), run, &subject.site.fleet, unit),
        Err(_) => drop(record.pending.remove(&PointKind::Upgrade)),
    })
    .await?;
    log_leftover(unit, snapshot::prune(context, unit, &subject.volumes).await);
    taken.map_err(|error| {
        Error::refused(upgrade::failure(
            unit,
            reason,
            &error.describe(),
            &subject.site.facts,
        ))
    })
}
