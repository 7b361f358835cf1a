//! Deletes the revisions before a tombstone, and expired tombstones. A tombstone is the last revision of a deleted
//! entry.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::store::entry::{self, Document, Entry, Kind, RevisionName};
use domain_fleet::unit::Unit;
use domain_spec::value::moment::Moment;
use domain_workloads::preflight::returning;
use tokio::sync::Mutex;

use crate::cluster::Cluster;
use crate::error::Error;
use crate::observe;
use crate::store::{AppRecord, Fleet, delete, highest, names, note};

/// The apps and revisions of the tombstones that this process keeps for their volumes. It reads those volumes only once.
#[derive(Default)]
struct WithVolumes(Mutex<BTreeSet<(String, u64)>>);

/// Deletes the revisions before the tombstone of an app, a member or a stack. For an app it also deletes the rollout
/// records, secrets and status, unless a newer revision exists.
pub async fn clear(cluster: &Cluster, kind: Kind, of: &str, tombstone: u64) -> Result<(), Error> {
    let names = names(cluster).await?;
    let is_newest = highest(&names, kind, of) == tombstone;
    let is_old = |name: &RevisionName| match name.kind {
        Kind::Work | Kind::Secret => kind == Kind::App && is_newest,
        Kind::Lead
        | Kind::Move
        | Kind::Data
        | Kind::Holder
        | Kind::Network
        | Kind::Reboot
        | Kind::Runs => false,
        Kind::App | Kind::Member | Kind::Stack | Kind::Job => {
            name.kind == kind && name.revision < tombstone
        }
    };
    let mut old: Vec<RevisionName> = names
        .iter()
        .filter(|name| name.name == of && is_old(name))
        .cloned()
        .collect();
    old.sort();
    delete(cluster, old).await?;
    if kind == Kind::App && is_newest {
        note::status(cluster, of, None).await;
    }
    Ok(())
}

/// Deletes the tombstones that are older than a day. Skips `own`, the app, member or stack that the caller is changing.
pub async fn sweep(
    cluster: &Cluster,
    fleet: &Fleet,
    own: (Kind, &str),
    now: Moment,
) -> Result<(), Error> {
    for (app, record) in &fleet.apps {
        let entry = record.entry.as_ref();
        let expired = entry.filter(|entry| entry::is_expired(entry, now));
        // Keep the tombstone if the app belongs to another executor or Incus project, where leftovers can't be seen.
        let may_delete = record.admission_state(app).check(&cluster.project).is_ok();
        if let Some(entry) = expired.filter(|_| may_delete && own != (Kind::App, app))
            && is_gone(cluster, app, record).await?
            && !Box::pin(has_volumes(cluster, entry)).await?
        {
            sweep_one(cluster, app, entry).await?;
        }
    }
    for (name, job) in &fleet.jobs {
        let expired = job
            .entry
            .as_ref()
            .filter(|entry| entry::is_expired(entry, now));
        if let Some(entry) =
            expired.filter(|_| job.runs.current.is_none() && own != (Kind::Job, name))
        {
            crate::store::series::clear(
                cluster,
                &crate::store::series::latest(fleet, Kind::Runs, name),
            )
            .await?;
            sweep_one(cluster, name, entry).await?;
        }
    }
    sweep_all(cluster, &fleet.members, own, now).await?;
    delete(cluster, unused_end_marks(fleet)).await?;
    sweep_all(cluster, &fleet.stacks, own, now).await
}

/// Returns the end markers that moves have left for units whose tombstones have expired.
fn unused_end_marks(fleet: &Fleet) -> Vec<RevisionName> {
    let is_gone = |unit: Unit| {
        fleet.revision_of(&unit) == 0
            && !fleet.moves.contains_key(&unit)
            && fleet.unreadable_of(&unit).is_none()
    };
    let names = fleet
        .record_numbers
        .keys()
        .filter(|(kind, name)| *kind == Kind::Move && Unit::parse(name).is_some_and(is_gone));
    names
        .map(|(kind, name)| crate::store::series::latest(fleet, *kind, name))
        .collect()
}

async fn sweep_all<D: Document>(
    cluster: &Cluster,
    entries: &BTreeMap<String, Entry<D>>,
    own: (Kind, &str),
    now: Moment,
) -> Result<(), Error> {
    for (name, entry) in entries {
        if own != (D::KIND, name) && entry::is_expired(entry, now) {
            sweep_one(cluster, name, entry).await?;
        }
    }
    Ok(())
}

/// Whether a destroyed app has no workloads or volumes left. A finished destroy deletes the rollout record, so the
/// cluster is only read if that record still exists.
async fn is_gone(cluster: &Cluster, app: &str, record: &AppRecord) -> Result<bool, Error> {
    if record.record_number == 0 {
        return Ok(true);
    }
    let listing = observe::list(cluster).await?;
    let observation = listing.of_app(app, &record.rollout_record);
    // A volume also keeps the app from being gone: an interrupted destroy may not have deleted the volume yet.
    let left = observe::volumes(cluster, app).await?;
    Ok(observation.workloads.is_empty() && observation.unclear.is_empty() && left.is_empty())
}

/// Whether a volume that the destroyed app has mounted exists. A create then compares its app with the tombstone.
async fn has_volumes(cluster: &Cluster, tombstone: &Entry) -> Result<bool, Error> {
    let Some(spec) = &tombstone.spec else {
        return Ok(false);
    };
    let id = (spec.name.clone(), tombstone.revision);
    let mut known = cluster.shared::<WithVolumes>().0.lock().await;
    if known.contains(&id) {
        return Ok(true);
    }
    let owners = returning::owners(spec).cloned().collect();
    let stored = observe::stored::of_owners(cluster, owners).await?;
    let has_volumes = returning::has_volumes(spec, &stored);
    known.extend(has_volumes.then_some(id));
    Ok(has_volumes)
}

async fn sweep_one<D: Document>(
    cluster: &Cluster,
    name: &str,
    entry: &Entry<D>,
) -> Result<(), Error> {
    clear(cluster, D::KIND, name, entry.revision).await?;
    let tombstone = RevisionName {
        kind: D::KIND,
        name: name.to_owned(),
        revision: entry.revision,
    };
    delete(cluster, vec![tombstone]).await
}
