//! Stores documents in the fleet project, the Incus project whose profiles hold the desired state and our records. Each
//! revision is one immutable profile.
//!
//! A writer claims a revision number by creating its profile and then checking that no higher one exists. `If-Match` is
//! not used, because two writers within milliseconds both succeed.

pub mod audit;
pub mod history;
pub mod hold;
pub(crate) mod holder;
pub(crate) mod job;
pub(crate) mod kept_disks;
pub mod lead;
mod log;
pub(crate) mod note;
pub mod project;
pub(crate) mod run;
pub(crate) mod series;
pub mod sync;

use std::sync::Arc;

use domain_fleet::store::entry::keys::{TimeFormat, marks, secret_keys};
use domain_fleet::store::entry::{self, Applied, Document, Entry, Kind, RevisionName};
use domain_fleet::store::read;
use domain_fleet::store::record::{Keys, encode};
use domain_fleet::store::rollout_record::RolloutRecord;
pub use domain_fleet::store::{AppRecord, Fleet};
use domain_fleet::unit::Unit;
use domain_spec::app::secret::Secrets;
use domain_spec::value::moment::Moment;
use futures_util::future::BoxFuture;
use incus::profile::{self, ProfilePut};

use crate::clock;
use crate::cluster::Cluster;
use crate::cluster::single_flight::SingleFlight;
use crate::context::retry::retry_transient;
use crate::error::{Error, StoreError};

/// The profile key that holds a unique id for each write. The id tells an apply whether it wrote a revision itself, or
/// a concurrent apply of the same declaration did.
const WRITER: &str = "user.homelab-ops.writer";

const RFC_3339: TimeFormat = TimeFormat {
    parse: clock::parse,
    format: clock::rfc3339,
};

/// The maximum number of tries for a write whose outcome is unknown.
const TRIES: usize = 3;

/// Reads the whole fleet in one request. A missing fleet project gives an empty fleet.
pub fn read_fleet(cluster: &Cluster) -> BoxFuture<'_, Result<Arc<Fleet>, Error>> {
    Box::pin(async move {
        cluster
            .shared::<SingleFlight<Fleet>>()
            .read(list_fleet(cluster))
            .await
    })
}

/// Returns the cached result of this process's last read of the fleet, or reads the fleet if there is none.
pub async fn known_fleet(cluster: &Cluster) -> Result<Arc<Fleet>, Error> {
    cluster
        .shared::<SingleFlight<Fleet>>()
        .last_or_read(list_fleet(cluster))
        .await
}

/// Returns the last read of the fleet, and sends no request.
pub(crate) async fn last_fleet(cluster: &Cluster) -> Option<Arc<Fleet>> {
    cluster.shared::<SingleFlight<Fleet>>().last().await
}

/// Returns a `Fleet` that holds only the latest data record of `unit`. For Incus, this costs a tenth of a full read.
pub(crate) async fn read_data(cluster: &Cluster, unit: &Unit) -> Result<Fleet, Error> {
    let (project, key) = (&cluster.fleet_project, unit.key());
    loop {
        let revision = highest(&names(cluster).await?, Kind::Data, &key);
        if revision == 0 {
            return Ok(Fleet::default());
        }
        let name = RevisionName {
            kind: Kind::Data,
            name: key.clone(),
            revision,
        };
        match cluster
            .client
            .send(profile::get(project, &name.to_string()))
            .await
        {
            Ok(one) => {
                return Ok(read::fleet(
                    project,
                    [(one.name.as_str(), &one.config)],
                    RFC_3339,
                ));
            }
            // Another process has replaced the record since.
            Err(error) if error.is_not_found() => {}
            Err(error) => return Err(error.into()),
        }
    }
}

async fn list_fleet(cluster: &Cluster) -> Result<Fleet, Error> {
    let list = profile::list(&cluster.fleet_project);
    match cluster.client.send(list).await {
        Ok(profiles) => {
            let profiles = profiles.iter().map(|one| (one.name.as_str(), &one.config));
            let fleet = read::fleet(&cluster.fleet_project, profiles, RFC_3339);
            cluster
                .shared::<crate::store::kept_disks::Presence>()
                .note_fleet(&fleet);
            Ok(fleet)
        }
        Err(error) if error.is_not_found() => Ok(Fleet::default()),
        Err(error) => Err(error.into()),
    }
}

/// Publishes a revision of an app, a member or a stack. Keeps the previous revision and deletes all older ones. Creates
/// the fleet project if needed.
///
/// `Ok` means that this call wrote the revision, and that no higher one existed afterwards.
///
/// # Errors
/// `StoreError::Overtaken` if another writer won this number or a higher one.
pub async fn publish<D: Document>(
    cluster: &Cluster,
    name: &str,
    entry: &Entry<D>,
) -> Result<(), Error> {
    publish_with(cluster, name, entry, Keys::new()).await
}

/// Like [`publish`], with further `keys` in the profile.
async fn publish_with<D: Document>(
    cluster: &Cluster,
    name: &str,
    entry: &Entry<D>,
    mut keys: Keys,
) -> Result<(), Error> {
    let name = RevisionName {
        kind: D::KIND,
        name: name.to_owned(),
        revision: entry.revision,
    };
    keys.extend(entry.encode(RFC_3339)?);
    keys.insert(WRITER.to_owned(), clock::writer());
    let names = claim_revision(cluster, &name, keys).await?;
    prune(cluster, &names, &name).await
}

/// Writes an app's rollout record, before the recorded steps run. Retries transient errors.
///
/// # Errors
/// `StoreError::Overtaken` if another writer published a newer revision; `StoreError::RecordTaken` if another executor won the
/// number of this record.
pub async fn record(
    cluster: &Cluster,
    app: &str,
    record_number: u64,
    rollout_record: &RolloutRecord,
) -> Result<(), Error> {
    let name = RevisionName {
        kind: Kind::Work,
        name: app.to_owned(),
        revision: record_number,
    };
    let mut keys = encode(rollout_record)?;
    // All retries use the same writer id. Otherwise a retry would mistake its own record for another executor's.
    keys.insert(WRITER.to_owned(), clock::writer());
    retry_transient(|| claim_record(cluster, &name, &keys, rollout_record.revision)).await
}

async fn claim_record(
    cluster: &Cluster,
    name: &RevisionName,
    keys: &Keys,
    revision: u64,
) -> Result<(), Error> {
    let app = &name.name;
    let names = match claim_revision(cluster, name, keys.clone()).await {
        // Another process wrote a rollout record first. Don't return this `Overtaken`, whose record number means
        // nothing to users. Fail with the app's newer revision if there is one, and otherwise with `RecordTaken`.
        Err(Error::Store(StoreError::Overtaken { .. })) => {
            still_highest_app(cluster, app, revision).await?;
            return Err(Error::Store(StoreError::RecordTaken { app: app.clone() }));
        }
        won => won?,
    };
    let newest = highest(&names, Kind::App, app);
    if newest != revision {
        return Err(Error::Store(StoreError::Overtaken {
            of: name.subject(),
            ours: revision,
            newest,
        }));
    }
    prune(cluster, &names, name).await
}

/// Stores secrets. Call this before publishing the revision that refers to them.
///
/// Each writer picks an unused `number`. If two writers pick the same number, only one succeeds.
///
/// # Errors
/// `StoreError::Overtaken` if another writer stored secrets under this number.
pub async fn store_secrets(
    cluster: &Cluster,
    app: &str,
    number: u64,
    secrets: &Secrets,
) -> Result<(), Error> {
    let mut keys = secret_keys(secrets);
    keys.insert(WRITER.to_owned(), clock::writer());
    create(cluster, &secrets_name(app, number), keys).await
}

/// Deletes the app's secrets with these `numbers`, in the given order. No revision may still refer to them.
pub async fn delete_secrets(cluster: &Cluster, app: &str, numbers: &[u64]) -> Result<(), Error> {
    let names = numbers.iter().map(|number| secrets_name(app, *number));
    delete(cluster, names.collect()).await
}

fn secrets_name(app: &str, number: u64) -> RevisionName {
    RevisionName {
        kind: Kind::Secret,
        name: app.to_owned(),
        revision: number,
    }
}

/// Reads the newest rollout record, after another process took the record number that this process tried to write.
///
/// If that process is rolling out a revision older than `revision`, it is about to stop. The caller then continues from
/// the returned record, so that one of the two processes finishes the rollout.
///
/// # Errors
/// `StoreError::Overtaken` if there is a newer revision; `StoreError::RecordTaken` if a process of the same revision wrote the
/// record.
pub(crate) async fn catch_up(
    cluster: &Cluster,
    app: &str,
    revision: u64,
) -> Result<(u64, RolloutRecord), Error> {
    retry_transient(|| still_highest_app(cluster, app, revision)).await?;
    let fleet = retry_transient(|| read_fleet(cluster)).await?;
    let record = fleet.app(app);
    if record.rollout_record.is_older_than(revision)
        && fleet.unreadable_of(&fleet.unit_of(app)).is_none()
    {
        Ok((record.record_number, record.rollout_record))
    } else {
        Err(Error::Store(StoreError::RecordTaken {
            app: app.to_owned(),
        }))
    }
}

async fn still_highest_app(cluster: &Cluster, app: &str, revision: u64) -> Result<(), Error> {
    let name = RevisionName {
        kind: Kind::App,
        name: app.to_owned(),
        revision,
    };
    still_highest(cluster, &name).await
}

/// Marks a revision as applied or created. Only the provider sets `created`.
///
/// # Errors
/// `StoreError::Overtaken` if another process has published a newer revision in the meantime.
pub async fn finish(
    cluster: &Cluster,
    name: &RevisionName,
    applied: Option<&Applied>,
    created: Option<Moment>,
) -> Result<(), Error> {
    let marks = marks(applied, created, RFC_3339)?;
    let project = &cluster.fleet_project;
    let mut result = Ok(());
    for _ in 0..TRIES {
        result = cluster
            .client
            .send(profile::patch(project, &name.to_string(), &marks))
            .await;
        match &result {
            Err(error) if error.is_interrupted() => {}
            _ => break,
        }
    }
    match result {
        // The writer of a newer revision has deleted this profile. `still_highest` below reports that.
        Err(error) if error.is_not_found() => {}
        other => other?,
    }
    still_highest(cluster, name).await
}

/// Checks that no newer revision than `name` exists. A rollout that wrote no record must call this before it ends.
///
/// # Errors
/// `StoreError::Overtaken` if `name` is not the highest revision.
pub(crate) async fn still_highest(cluster: &Cluster, name: &RevisionName) -> Result<(), Error> {
    check_highest(&names(cluster).await?, name)
}

/// Like [`still_highest`], for a list that the caller has read.
pub(crate) fn check_highest(names: &[RevisionName], name: &RevisionName) -> Result<(), Error> {
    match highest(names, name.kind, &name.name) {
        newest if newest == name.revision => Ok(()),
        newest => Err(overtaken(name, newest)),
    }
}

/// Checks that an app has neither a newer revision than `revision` nor a newer rollout record than `record`.
///
/// # Errors
/// `StoreError::Overtaken` or `StoreError::RecordTaken`.
pub(crate) fn still_newest(
    names: &[RevisionName],
    app: &str,
    revision: u64,
    record: u64,
) -> Result<(), Error> {
    let newest = highest(names, Kind::App, app);
    if newest != revision {
        let name = RevisionName {
            kind: Kind::App,
            name: app.to_owned(),
            revision,
        };
        return Err(overtaken(&name, newest));
    }
    if highest(names, Kind::Work, app) > record {
        Err(Error::Store(StoreError::RecordTaken {
            app: app.to_owned(),
        }))
    } else {
        Ok(())
    }
}

/// Creates the profile of revision `name`, and checks that no higher revision exists. Returns all revision names.
async fn claim_revision(
    cluster: &Cluster,
    name: &RevisionName,
    keys: Keys,
) -> Result<Arc<Vec<RevisionName>>, Error> {
    create(cluster, name, keys).await?;
    let names = names(cluster).await?;
    match highest(&names, name.kind, &name.name) {
        newest if newest == name.revision => Ok(names),
        newest => Err(overtaken(name, newest)),
    }
}

fn overtaken(name: &RevisionName, newest: u64) -> Error {
    if matches!(name.kind, Kind::Move | Kind::Reboot) {
        return StoreError::OperationTaken { of: name.subject() }.into();
    }
    Error::Store(StoreError::Overtaken {
        of: name.subject(),
        ours: name.revision,
        newest,
    })
}

async fn create(cluster: &Cluster, name: &RevisionName, keys: Keys) -> Result<(), Error> {
    let project = &cluster.fleet_project;
    let profile_name = name.to_string();
    let put = ProfilePut {
        description: "Fleet state of homelab; changed by the provider and the agent only."
            .to_owned(),
        config: keys.clone(),
        ..ProfilePut::default()
    };
    for _ in 0..TRIES {
        match cluster
            .client
            .send(profile::create(project, &profile_name, &put))
            .await
        {
            Ok(()) => return Ok(()),
            Err(error) if error.is_not_found() => project::create(cluster).await?,
            // The loser of a race gets 500 or 409, so after any error read the profile to see who won.
            Err(error) => match cluster
                .client
                .send(profile::get(project, &profile_name))
                .await
            {
                // Compare only our own keys, because the agent may have added keys in the meantime.
                Ok(there)
                    if keys
                        .iter()
                        .all(|(key, value)| there.config.get(key) == Some(value)) =>
                {
                    return Ok(());
                }
                Ok(_) => return Err(overtaken(name, name.revision)),
                Err(unread) if !unread.is_not_found() => return Err(unread.into()),
                Err(_) if error.is_interrupted() => {}
                Err(_) => return Err(error.into()),
            },
        }
    }
    Ok(cluster
        .client
        .send(profile::create(project, &profile_name, &put))
        .await?)
}

/// The names of all revisions and records.
pub(crate) async fn names(cluster: &Cluster) -> Result<Arc<Vec<RevisionName>>, Error> {
    let read = async {
        let list = profile::names(&cluster.fleet_project);
        match cluster.client.send(list).await {
            Ok(names) => Ok(names
                .iter()
                .filter_map(|name| RevisionName::parse(name))
                .collect()),
            Err(error) if error.is_not_found() => Ok(Vec::new()),
            Err(error) => Err(error.into()),
        }
    };
    cluster
        .shared::<SingleFlight<Vec<RevisionName>>>()
        .read(read)
        .await
}

pub(crate) fn highest(names: &[RevisionName], kind: Kind, of: &str) -> u64 {
    names
        .iter()
        .filter(|name| name.kind == kind && name.name == of)
        .map(|name| name.revision)
        .max()
        .unwrap_or(0)
}

async fn prune(cluster: &Cluster, names: &[RevisionName], won: &RevisionName) -> Result<(), Error> {
    let revisions = names
        .iter()
        .filter(|name| name.kind == won.kind && name.name == won.name)
        .map(|name| name.revision)
        .collect();
    let old = entry::to_prune(revisions, won.revision)
        .into_iter()
        .map(|revision| RevisionName {
            revision,
            ..won.clone()
        });
    delete(cluster, old.collect()).await
}

pub(crate) async fn delete(cluster: &Cluster, names: Vec<RevisionName>) -> Result<(), Error> {
    for name in names {
        let request = profile::delete(&cluster.fleet_project, &name.to_string());
        match cluster.client.send(request).await {
            Ok(()) => {}
            // Already deleted, or the outcome is unknown. The next write deletes any leftover.
            Err(error) if error.is_not_found() || error.is_interrupted() => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}
