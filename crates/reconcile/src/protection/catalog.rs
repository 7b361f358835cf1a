//! Reads the points (snapshots, copies, rescue volumes and backups) that a unit can be restored from. Also removes the
//! records of copies that no longer exist.

use std::collections::BTreeMap;

use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::StoredVolume;
use domain_protection::catalog::Catalog;
use domain_protection::destroyed::{self, Leftovers};

use super::{backup, record};
use crate::cluster::Cluster;
use crate::context::Context;
use crate::error::Error;
use crate::observe::stored;
use crate::protection::moves;
use crate::volume::copies;
use crate::{clock, snapshot, store};

/// Returns the snapshots, copies and volumes that still exist: those of the unit, or those under the name `from`.
pub async fn read(cluster: &Cluster, unit: &Unit, from: Option<&str>) -> Result<Catalog, Error> {
    let further = from.map_or(moves::Further::Retired, |_| moves::Further::All);
    let mut catalog = Catalog::new(moves::site_with(cluster, unit, further).await?, unit, from);
    for point in core::mem::take(&mut catalog.local) {
        // The collector or the user may have deleted the snapshot of an upgrade.
        let holder = point
            .volumes
            .iter()
            .find_map(|source| point.holder(source, &catalog.site.volumes));
        if let Some(holder) = holder.filter(|_| point.kind == PointKind::Upgrade)
            && lacks_snapshot(cluster, &catalog.site, &point, holder).await?
        {
            continue;
        }
        catalog.local.push(point);
    }
    Ok(catalog)
}

/// Adds the backups in the unit's repository to `catalog`, if the unit has a repository.
pub async fn add_backups(context: &Context, catalog: &mut Catalog) -> Result<(), Error> {
    if catalog.site.fleet.backup(&catalog.unit).is_some() {
        catalog.add_backups(Box::pin(backup::list(context, &catalog.site, &catalog.unit)).await?);
    }
    Ok(())
}

/// Returns what destroyed apps and stacks have left in the cluster, and with `with_backups` in the fleet's repositories.
pub async fn leftovers(
    context: &Context,
    with_backups: bool,
) -> Result<BTreeMap<Unit, Leftovers>, Error> {
    let cluster = &context.cluster;
    let snapshot = snapshot::read_basic(cluster).await?;
    let snapshot = snapshot.with_volumes(cluster).await?;
    let (fleet, mut backups) = (&snapshot.fleet, Vec::new());
    for unit in destroyed::repository_users(fleet) {
        if with_backups {
            let site = moves::site(cluster, &unit).await?;
            backups.extend(Box::pin(backup::list(context, &site, &unit)).await?);
        }
    }
    Ok(destroyed::leftovers(
        fleet,
        &snapshot.stored_volumes,
        &backups,
    ))
}

/// Whether `holder` is known to have lost the snapshot of `point`.
pub(super) async fn lacks_snapshot(
    cluster: &Cluster,
    site: &Site,
    point: &Point,
    holder: &StoredVolume,
) -> Result<bool, Error> {
    match point
        .snapshot
        .as_ref()
        .filter(|_| site.is_reachable(&holder.member))
    {
        Some(name) => Ok(!copies::snapshots(cluster, copies::location(holder))
            .await?
            .contains(name)),
        None => Ok(false),
    }
}

/// Removes the records of copies whose volumes are gone, so that the agent makes new copies.
pub(crate) async fn forget_lost_copies(context: &Context) -> Result<(), Error> {
    let cluster = &context.cluster;
    let recent = stored::recent(cluster, stored::MAX_AGE).await?;
    let known = store::known_fleet(cluster).await?;
    for (unit, _) in known.lost_copies(&cluster.project, &recent) {
        // Read the records before the volumes, so that a copy made in between is not mistaken for a lost one.
        let fleet = store::read_fleet(cluster).await?;
        let volumes = stored::of_unit(cluster, &fleet, &unit).await?;
        let mut lost = fleet.lost_copies(&cluster.project, &volumes).into_iter();
        if let Some((_, ids)) = lost.find(|(owner, _)| *owner == unit) {
            record::update(context, &unit, |record| {
                record.forget_copies(&ids, fleet.revision_of(&unit), clock::now())
            })
            .await?;
        }
    }
    Ok(())
}
