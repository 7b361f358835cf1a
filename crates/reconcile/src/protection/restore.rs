//! Lists the points of a unit, and plans and starts restores and failovers.

use domain::moves::{MoveRecord, RestoreRequest, Site, Unit};
use domain::protection::{Point, PointKind, failover};
use domain::store::history::EventKind;

use super::record;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::{Error, RolloutError};
use crate::moves::{self, OnProgress};
use crate::observe::snapshot::read_basic;
use crate::store::{self, history, run};
use crate::{image, volume_copy};

/// Returns the snapshots, copies and rescue volumes of a unit that still exist, oldest first.
pub async fn local_points(cluster: &Cluster, unit: &Unit) -> Result<(Site, Vec<Point>), Error> {
    let site = moves::site(cluster, unit).await?;
    let mut points = Vec::new();
    for point in site
        .fleet
        .data_of(unit)
        .into_iter()
        .flat_map(|record| &record.points)
        .filter(|point| point.exists(&site))
    {
        // A move leaves the snapshots of upgrades behind, and a person may delete them.
        let holder = point
            .volumes
            .iter()
            .find_map(|source| point.holder(source, &site));
        if let Some(holder) = holder
            .filter(|holder| point.kind == PointKind::Upgrade && site.is_reachable(&holder.member))
            && !volume_copy::snapshots(cluster, volume_copy::location(holder))
                .await?
                .iter()
                .any(|name| Some(name) == point.snapshot.as_ref())
        {
            continue;
        }
        points.push(point.clone());
    }
    Ok((site, points))
}

/// Plans a restore, and changes nothing.
pub async fn plan(
    context: &Context,
    unit: &Unit,
    point: &Point,
) -> Result<(Site, MoveRecord), Error> {
    plan_request(context, unit, point, false).await
}

async fn plan_request(
    context: &Context,
    unit: &Unit,
    point: &Point,
    is_failover: bool,
) -> Result<(Site, MoveRecord), Error> {
    let cluster = &context.cluster;
    let site = moves::site(cluster, unit).await?;
    let outage = site.fenced.get(&site.home(unit)).cloned();
    if is_failover && outage.is_none() {
        return Err(Error::refused(format!(
            "the volumes of {unit} are not on a fenced member. `homelabctl snapshots {}` lists what can be restored",
            unit.argument()
        )));
    }
    let request = RestoreRequest {
        unit: unit.clone(),
        point: point.clone(),
        outage,
        is_failover,
    };
    let run = context.agent().is_none().then(|| cluster.run.id.clone());
    let mut record = request
        .plan(&site, &context.author(), run)
        .map_err(|reasons| Error::refused(reasons.join("; ")))?;
    // A backup names its images, but lacks their OCI configuration.
    if let Some(restore) = record
        .restore
        .as_mut()
        .filter(|restore| restore.point.kind == PointKind::Backup)
    {
        for app in Vec::from_iter(restore.images.keys().cloned()) {
            if let Some(spec) = restore
                .spec(&app, &site)
                .filter(|spec| spec.image.config.is_none())
                && let Some(restored) = restore.images.get_mut(&app)
            {
                match image::config(
                    cluster,
                    &spec,
                    spec.image.digest.as_deref().unwrap_or_default(),
                )
                .await
                {
                    Err(_) if !spec.needs_image_config() => {}
                    config => restored.config = config?,
                }
            }
        }
    }
    Ok((site, record))
}

/// Restores a point for a person. Ends an unfinished move or restore of the unit first, or replaces one that
/// can't continue.
pub async fn run(
    context: &Context,
    unit: &Unit,
    point: &Point,
    on_progress: OnProgress<'_>,
) -> Result<(), Error> {
    let restoring = async {
        if !plan(context, unit, point)
            .await
            .is_ok_and(|(_, record)| record.abandons())
        {
            match moves::settle(context, unit, on_progress).await {
                Err(Error::Rollout(RolloutError::MovePaused { .. })) => {}
                settled => settled?,
            }
        }
        let (site, record) = plan(context, unit, point).await?;
        moves::begin(context, record, &site.fleet, on_progress).await
    };
    run::with_heartbeat(&context.cluster, Box::pin(restoring)).await
}

/// Restarts a unit from its newest copy, if that is still due.
pub(super) async fn fail_over(context: &Context, unit: &Unit) -> Result<(), Error> {
    let snapshot = retry_transient(|| read_basic(&context.cluster)).await?;
    let Some(point) = failover::due(&snapshot.view(&context.cluster.project), unit) else {
        return Ok(());
    };
    let planned = plan_request(context, unit, point, true).await;
    if planned.is_err() && !point.exists(&moves::site(&context.cluster, unit).await?) {
        // The copy's member was replaced. Without this, `status` would go on promising a failover.
        record::update(context, unit, |record| {
            record.points.retain(|other| other != point)
        })
        .await?;
    }
    let (_, record) = planned?;
    // The record must follow the one that `due` has seen.
    moves::begin(context, record, &snapshot.fleet, &moves::log).await
}

/// Lets applies use the image again that a restore of `app` has left. Returns false if they refuse none.
pub async fn allow_image(context: &Context, app: &str) -> Result<bool, Error> {
    let fleet = store::read_fleet(&context.cluster).await?;
    let Some((unit, _)) = fleet
        .data
        .iter()
        .find(|(_, (_, record))| record.refused_images.contains_key(app))
    else {
        return Ok(false);
    };
    record::update(context, unit, |record| record.refused_images.remove(app)).await?;
    history::add(
        &context.cluster,
        context.author().event(
            EventKind::Confirmation,
            format!("app {app}"),
            "may use the image again that a restore has left",
        ),
    )
    .await;
    Ok(true)
}
