//! Records which backups belong to this fleet, deletes the expired ones, and checks the repository.

use std::hash::{BuildHasher as _, RandomState};

use domain_fleet::data::backup::stored::StoredBackup;
use domain_fleet::store::repository::{FleetId, RepositoryRecord};
use domain_fleet::unit::Unit;
use domain_protection::backup::repository::Ownership;
use domain_protection::backup::{restic, retention};
use domain_spec::protection::Backup;

use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::protection::restic::Restic;
use crate::protection::{moves, record};
use crate::store::note;
use crate::{clock, store};

/// Gives the fleet an id, unless it has one.
pub(super) async fn identify(cluster: &Cluster) -> Result<(), Error> {
    if store::known_fleet(cluster).await?.id.is_some() {
        return Ok(());
    }
    let id = format!("{:016x}", RandomState::new().hash_one(clock::writer()));
    let created = note::create(cluster, &(), &FleetId(id)).await;
    // A concurrent backup to another repository may have created the id first, which is fine.
    store::read_fleet(cluster)
        .await?
        .id
        .as_ref()
        .map_or(created, |_| Ok(()))
}

/// Applies `change` to the latest record, and stores the result.
pub(super) async fn update(
    cluster: &Cluster,
    unit: &Unit,
    change: impl FnOnce(&mut RepositoryRecord),
) -> Result<(), Error> {
    let fleet = retry_transient(|| store::read_fleet(cluster)).await?;
    let before = fleet.repositories.get(unit).cloned().unwrap_or_default();
    let mut record = before.clone();
    change(&mut record);
    if record == before {
        return Ok(());
    }
    retry_transient(|| note::write(cluster, unit, &record)).await
}

/// Adopts the backups with these ids, so that this fleet's retention policy applies to them.
pub async fn take_over(cluster: &Cluster, unit: &Unit, ids: Vec<String>) -> Result<(), Error> {
    update(cluster, unit, |record| {
        record.adopted.extend(ids);
        record.newest_foreign = None;
    })
    .await
}

/// Deletes the backups among `stored` that have expired now that `new` exists. Prunes and checks the repository if that
/// is due.
pub(super) async fn maintain(
    context: &Context,
    unit: &Unit,
    declared: &Backup,
    restic: &Restic<'_>,
    stored: &[StoredBackup],
    new: &StoredBackup,
) -> Result<(), Error> {
    // A restore or an apply may have happened during the upload.
    let site = moves::site(&context.cluster, unit).await?;
    if site.fleet.backup(unit) != Some(declared) {
        return Ok(());
    }
    let ownership = Ownership::of(&site.fleet, unit, stored);
    let expired = retention::expired(declared, &ownership, stored, new);
    if !expired.is_empty() && !retention::is_paused(&site, unit, stored.len()) {
        forget(restic, unit, &expired).await?;
        update(&context.cluster, unit, |record| {
            for backup in &expired {
                record.adopted.remove(&backup.point.id);
            }
        })
        .await?;
        if ownership.record.is_prune_due(clock::now()) && !retention::has_readers(&site) {
            restic.run(restic::prune()).await?;
            update(&context.cluster, unit, |record| {
                record.pruned_at = Some(clock::now())
            })
            .await?;
        }
    }
    if site
        .fleet
        .data_of(unit)
        .is_some_and(|record| record.backup.is_check_due(clock::now()))
    {
        restic.run(restic::check()).await?;
        record::update(context, unit, |record| {
            record.backup_mut(&declared.repository).checked_at = Some(clock::now())
        })
        .await?;
    }
    Ok(())
}

/// Deletes backups, and checks that they are gone. Before 0.19, restic exits with 0 if the repository refuses that.
async fn forget(restic: &Restic<'_>, unit: &Unit, expired: &[&StoredBackup]) -> Result<(), Error> {
    restic.run(restic::forget(expired)).await?;
    let stored = restic.list(Some(unit)).await?;
    let left = stored.iter().find(|one| {
        expired
            .iter()
            .any(|old| old.point.snapshot == one.point.snapshot)
    });
    match left {
        None => Ok(()),
        Some(left) => Err(Error::refused(format!(
            "restic has not deleted the expired backup {}. Check that the repository allows deletions",
            left.point.id
        ))),
    }
}
