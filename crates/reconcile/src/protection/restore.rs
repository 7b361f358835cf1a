//! Plans and starts restores and failovers. A restore brings a unit (an app, or a stack with its apps) back to a point,
//! which is an earlier state of its data. A failover restores the newest copy after the unit's member has failed.

use domain_fleet::data::point::Point;
use domain_fleet::moves::MoveRecord;
use domain_fleet::site::Site;
use domain_fleet::store::history::EventKind;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::Role;
use domain_protection::failover;
use domain_protection::moves::{RestoreOptions, RestoreRequest};
use domain_protection::network_lease::fence::candidate;

use super::{catalog, disposal, fetch, record};
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::{Error, RolloutError};
use crate::network_lease::fence::poll;
use crate::observe::volume_list;
use crate::protection::moves::{self, OnProgress};
use crate::snapshot::read_basic;
use crate::store;
use crate::store::{history, run};

/// Plans a restore, and changes nothing.
pub async fn plan(
    context: &Context,
    unit: &Unit,
    point: &Point,
    options: &RestoreOptions,
) -> Result<(Site, MoveRecord), Error> {
    plan_request(context, unit, point, options, None).await
}

/// For a failover, `failover` identifies the member's outage by its last heartbeat. It is `None` for a restore.
async fn plan_request(
    context: &Context,
    unit: &Unit,
    point: &Point,
    options: &RestoreOptions,
    failover: Option<&String>,
) -> Result<(Site, MoveRecord), Error> {
    let cluster = &context.cluster;
    let site = moves::site_with(cluster, unit, moves::Further::Of(point)).await?;
    let (is_failover, home) = (failover.is_some(), site.home(unit));
    let outage = failover.or(site.fenced.get(&home)).cloned();
    if is_failover && site.is_reachable(&home) {
        return Err(Error::refused(format!(
            "the volumes of {unit} are not on a fenced member. `homelabctl snapshots {}` lists what can be restored",
            unit.argument()
        )));
    }
    let request = RestoreRequest {
        unit: unit.clone(),
        point: point.clone(),
        options: options.clone(),
        outage,
        is_failover,
    };
    let run = context.agent().is_none().then(|| cluster.run_id.clone());
    let mut record = request
        .plan(&site, &context.author(), run)
        .map_err(|reasons| Error::refused(reasons.join("; ")))?;
    // A failover skips this check, because it has nothing to lose by trying.
    if let Some(restore) = record.restore.as_mut().filter(|_| !is_failover) {
        let volumes = restore
            .new_volumes(&site, unit, &record.copy, Role::Clone)
            .map_err(Error::refused)?;
        Box::pin(fetch::check(
            cluster,
            &site,
            (options, &request.command()),
            restore,
            &volumes,
        ))
        .await?;
    }
    Ok((site, record))
}

/// Restores a point for the CLI. First ends an unfinished move or restore of the unit, or replaces one that can't
/// continue.
pub async fn run(
    context: &Context,
    unit: &Unit,
    point: &Point,
    options: &RestoreOptions,
    on_progress: OnProgress<'_>,
) -> Result<(), Error> {
    let restoring = async {
        if !plan(context, unit, point, options)
            .await
            .is_ok_and(|(_, record)| record.abandons())
        {
            match moves::settle(context, unit, on_progress).await {
                Err(Error::Rollout(RolloutError::MovePaused { .. })) => {}
                settled => settled?,
            }
        }
        let (site, record) = plan(context, unit, point, options).await?;
        keep_data_of_move(context, unit, &site).await?;
        moves::begin(context, record, &site.fleet, on_progress).await
    };
    run::with_heartbeat(&context.cluster, Box::pin(restoring)).await
}

/// Restarts a unit from its newest copy, if the failover is still due.
pub(super) async fn fail_over(context: &Context, unit: &Unit) -> Result<(), Error> {
    let snapshot = retry_transient(|| read_basic(&context.cluster)).await?;
    let view = snapshot.view(&context.cluster.project);
    let (point, lease) = match (failover::due(&view, unit), candidate(&view, unit)) {
        (Some(point), _) => (point, None),
        (None, Some((point, record))) => (point, Some(record)),
        (None, None) => return Ok(()),
    };
    let home = failover::home(&view, unit);
    let Some((home, outage)) = home.and_then(|home| view.outages.get_key_value(home)) else {
        return Ok(());
    };
    if let Some(record) = lease {
        poll(context, (view.fleet, unit), (record, None), point).await?;
    }
    volume_list::note_failover(&context.cluster, home, outage).await;
    let planned = plan_request(
        context,
        unit,
        point,
        &RestoreOptions::default(),
        Some(outage),
    )
    .await;
    if planned.is_err() {
        catalog::forget_lost_copies(context).await?;
    }
    let (site, mut record) = planned?;
    keep_data_of_move(context, unit, &site).await?;
    if let Some(restore) = &mut record.restore {
        restore.is_automatic = lease.is_some();
    }
    // Pass the fleet state that `due` has read, so that the new record directly follows the one that was checked.
    moves::begin(context, record, &snapshot.fleet, &moves::log).await
}

/// Keeps the surviving data of an unfinished move as rescue volumes. Only the move's record says which of its snapshots
/// and old volumes are good, and which workloads it has stopped for good. The restore is about to replace that record.
async fn keep_data_of_move(context: &Context, unit: &Unit, site: &Site) -> Result<(), Error> {
    let Some((_, moving)) = site.fleet.moves.get(unit) else {
        return Ok(());
    };
    if let Some(point) = moving.surviving_data(site) {
        disposal::keep_as_rescue(context, unit, &point).await?;
    }
    if moving.abandons() {
        return Ok(());
    }
    Box::pin(record::note_leftovers(context, moving, site)).await
}

/// Lets applies use the image again that `app` ran before a restore. Returns false if no image of `app` is blocked.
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
