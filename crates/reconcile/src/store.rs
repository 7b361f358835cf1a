//! The fleet store: profiles of the fleet project as documents, one immutable profile per revision.
//!
//! Before: `rollout.rs`, `member/entry.rs` and the provider's Reads. After: `incus::profile`. `domain::store::entry` and
//! `domain::member::claim` decide who may write; here is how a number is won: by creating its profile, and by seeing
//! afterwards that none is higher. `If-Match` guards nothing (two writers within milliseconds both succeed), so it is not
//! used.

pub(crate) mod admission;
mod document;
pub mod hold;
pub mod lead;
pub(crate) mod note;
pub(crate) mod run;
mod tombstone;

use std::collections::BTreeMap;
use std::sync::Arc;

use domain::app::spec::secret::Secrets;
use domain::store::entry::{self, Applied, Document, Entry, Kind, RevisionName};
use domain::store::rollout_record::RolloutRecord;
use domain::value::moment::Moment;
use incus::profile::{self, ProfilePut};
use incus::project;

use crate::cluster::Cluster;
use crate::context::clock;
use crate::context::retry::retry_transient;
use crate::error::Error;

use document::Keys;
pub use domain::store::{AppRecord, Fleet};
pub use tombstone::{clear, sweep};

/// Who has written a revision: two applies of one declaration at once would else write the same, and each would take the
/// other's revision for its own.
const WRITER: &str = "user.homelab-ops.writer";

/// How often a write whose outcome is unclear is looked up and tried again.
const TRIES: usize = 3;

/// One complete snapshot of the fleet, in one request; a fleet project that does not exist holds nothing.
///
/// # Errors
/// If no endpoint answers.
pub async fn read_fleet(cluster: &Cluster) -> Result<Arc<Fleet>, Error> {
    cluster.reads.fleet.read(list_fleet(cluster)).await
}

/// Returns the fleet as this process has read it last.
pub(crate) async fn known_fleet(cluster: &Cluster) -> Result<Arc<Fleet>, Error> {
    cluster.reads.fleet.last_or_read(list_fleet(cluster)).await
}

async fn list_fleet(cluster: &Cluster) -> Result<Fleet, Error> {
    let list = profile::list(&cluster.fleet_project);
    match cluster.client.send(list).await {
        Ok(profiles) => Ok(document::fleet(&profiles)),
        Err(error) if error.is_not_found() => Ok(Fleet::default()),
        Err(error) => Err(error.into()),
    }
}

/// Publishes a revision of what is wanted of an app or a member.
///
/// # Expected flow
/// Create the profile of the next number (and the fleet project, if this is its first), list the names, delete what
/// is older than the predecessor.
///
/// # Guarantees
/// `Ok` means that it was the highest revision after it was there, and that this call has written it.
///
/// # Errors
/// [`Error::Overtaken`] if another writer won this number or a higher one.
pub async fn publish<D: Document>(
    cluster: &Cluster,
    name: &str,
    entry: &Entry<D>,
) -> Result<(), Error> {
    let name = RevisionName {
        kind: D::KIND,
        name: name.to_owned(),
        revision: entry.revision,
    };
    let mut keys = document::write_entry(entry)?;
    keys.insert(WRITER.to_owned(), clock::writer());
    let names = claim_revision(cluster, &name, keys).await?;
    prune(cluster, &names, &name).await
}

/// Records what was decided for an app, before it is done; a cluster that is disturbed is waited for.
///
/// # Errors
/// [`Error::Overtaken`] if another writer published a newer revision; [`Error::RecordTaken`] if another executor won the
/// number of this record.
pub async fn record(
    cluster: &Cluster,
    app: &str,
    work_revision: u64,
    work: &RolloutRecord,
) -> Result<(), Error> {
    let name = RevisionName {
        kind: Kind::Work,
        name: app.to_owned(),
        revision: work_revision,
    };
    let mut keys = document::write_work(work)?;
    // Written once for all tries: under another one its own record would be another executor's.
    keys.insert(WRITER.to_owned(), clock::writer());
    retry_transient(|| claim_record(cluster, &name, &keys, work.revision)).await
}

async fn claim_record(
    cluster: &Cluster,
    name: &RevisionName,
    keys: &Keys,
    revision: u64,
) -> Result<(), Error> {
    let app = &name.name;
    let names = match claim_revision(cluster, name, keys.clone()).await {
        // Users don't know the numbers of records. The error says whether a newer revision exists.
        Err(Error::Overtaken { .. }) => {
            still_highest_app(cluster, app, revision).await?;
            return Err(Error::RecordTaken { app: app.clone() });
        }
        won => won?,
    };
    let newest = highest(&names, Kind::App, app);
    if newest != revision {
        return Err(Error::Overtaken {
            of: name.subject(),
            ours: revision,
            newest,
        });
    }
    prune(cluster, &names, name).await
}

/// Stores secrets, before the revision is published that refers to them.
///
/// Each writer uses a new number. Only one of two writers of the same number continues.
///
/// # Errors
/// [`Error::Overtaken`] if another writer stored secrets under this number.
pub async fn store_secrets(
    cluster: &Cluster,
    app: &str,
    number: u64,
    secrets: &Secrets,
) -> Result<(), Error> {
    let mut keys = document::write_secrets(secrets);
    keys.insert(WRITER.to_owned(), clock::writer());
    create(cluster, &secrets_name(app, number), keys).await
}

/// Deletes secrets that no revision refers to, in this order.
///
/// # Errors
/// If Incus does not answer.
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

/// The newest record of an app, for the executor of `revision` whose own record lost its number.
///
/// A process of an older revision may still win a number, and then stops at once. The process of the newest revision reads that
/// record and continues. Otherwise the two could stop each other.
///
/// # Errors
/// [`Error::Overtaken`] if there is a newer revision; [`Error::RecordTaken`] if a process of the same revision wrote the
/// record.
pub(crate) async fn catch_up(
    cluster: &Cluster,
    app: &str,
    revision: u64,
) -> Result<(u64, RolloutRecord), Error> {
    retry_transient(|| still_highest_app(cluster, app, revision)).await?;
    let record = retry_transient(|| read_fleet(cluster)).await?.app(app);
    match record.work.is_older_than(revision) {
        true => Ok((record.work_revision, record.work)),
        false => Err(Error::RecordTaken {
            app: app.to_owned(),
        }),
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

/// Adds the marks of a finished change to a revision. Only the provider adds `created`.
///
/// # Errors
/// [`Error::Overtaken`] if a newer revision exists after that: another process has continued with the app or member, and
/// its change counts.
pub async fn finish(
    cluster: &Cluster,
    name: &RevisionName,
    applied: Option<&Applied>,
    created: Option<Moment>,
) -> Result<(), Error> {
    let marks = document::marks(applied, created)?;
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
        // It was deleted below newer ones, which the list shows.
        Err(error) if error.is_not_found() => {}
        other => other?,
    }
    still_highest(cluster, name).await
}

/// Checks that a revision is still the highest one. A process that records no steps has to ask before it ends.
///
/// # Errors
/// [`Error::Overtaken`] if it is not.
pub(crate) async fn still_highest(cluster: &Cluster, name: &RevisionName) -> Result<(), Error> {
    match highest(&names(cluster).await?, name.kind, &name.name) {
        newest if newest == name.revision => Ok(()),
        newest => Err(overtaken(name, newest)),
    }
}

/// Makes sure that an app has neither a newer revision than `revision` nor a newer work record than `record`.
///
/// # Errors
/// [`Error::Overtaken`] or [`Error::RecordTaken`].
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
    match highest(names, Kind::Work, app) > record {
        true => Err(Error::RecordTaken {
            app: app.to_owned(),
        }),
        false => Ok(()),
    }
}

/// Creates the profile and makes sure that it is the highest of its kind; returns all names that were there then.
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
    Error::Overtaken {
        of: name.subject(),
        ours: name.revision,
        newest,
    }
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
            Err(error) if error.is_not_found() => create_project(cluster).await?,
            // Losers get 500 as well as 409, so any refusal is answered by what is there now.
            Err(error) => match cluster
                .client
                .send(profile::get(project, &profile_name))
                .await
            {
                Ok(there) if there.config == keys => return Ok(()),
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

/// Profiles of its own and nothing else: everything but profiles is shared with the project `default`.
async fn create_project(cluster: &Cluster) -> Result<(), Error> {
    let off = [
        "images",
        "networks",
        "networks.zones",
        "storage.buckets",
        "storage.volumes",
    ]
    .map(|feature| (format!("features.{feature}"), "false".to_owned()));
    let mut config = BTreeMap::from(off);
    config.insert("features.profiles".to_owned(), "true".to_owned());
    let description = "Desired state of the fleet, kept by homelab.";
    let name = &cluster.fleet_project;
    match cluster
        .client
        .send(project::create(name, description, &config))
        .await
    {
        Ok(()) => Ok(()),
        // Another process was faster, or our own request was cut off.
        Err(error) => match cluster.client.send(project::get(name)).await {
            Ok(_) => Ok(()),
            Err(_) => Err(error.into()),
        },
    }
}

/// The names of all revisions and records.
pub(crate) async fn names(cluster: &Cluster) -> Result<Arc<Vec<RevisionName>>, Error> {
    let look = async {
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
    cluster.reads.revisions.read(look).await
}

fn highest(names: &[RevisionName], kind: Kind, of: &str) -> u64 {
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

async fn delete(cluster: &Cluster, names: Vec<RevisionName>) -> Result<(), Error> {
    for name in names {
        let request = profile::delete(&cluster.fleet_project, &name.to_string());
        match cluster.client.send(request).await {
            Ok(()) => {}
            // Whether it went now or before, it is gone; one that stays is deleted by the next write.
            Err(error) if error.is_not_found() || error.is_interrupted() => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}
