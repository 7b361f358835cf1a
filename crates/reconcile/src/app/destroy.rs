//! The destroy of an app: a tombstone first, so that no other process creates anything, then the workloads.

use std::collections::BTreeMap;

use domain::app::Volume;
use domain::entry::{Entry, Kind};
use domain::observation::VolumeSeen;

use crate::admission;
use crate::calm::calm;
use crate::clock;
use crate::cluster::Cluster;
use crate::ends::Ends;
use crate::error::Error;
use crate::rollout::Rollout;
use crate::store::{self, AppRecord};

/// What the app is doing, as messages say it.
const PHASE: &str = "about to be deleted";

/// An app that is to go.
#[derive(Debug, Clone)]
pub struct Destroy {
    /// Its name.
    pub app: String,
    /// The configuration that wants it gone.
    pub owner: Option<String>,
    /// The volumes that were applied last, if their data is to go as well.
    pub volumes: Option<BTreeMap<String, Volume>>,
    /// Whether an app stays whose create was never finished, because the next create continues it.
    pub keeps_unfinished: bool,
}

/// How a destroy ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Destroyed {
    /// The app is gone, except for volumes that may be copies of its data.
    Gone {
        /// Those volumes.
        left: Vec<VolumeSeen>,
    },
    /// The fleet project has no such app.
    Absent,
    /// The app belongs to another configuration, and was left alone.
    Foreign,
    /// Its create was never finished, and the next one continues it.
    Kept,
}

/// Deletes an app, if it still belongs to the configuration that asks for it.
///
/// # Errors
/// If the app may not be changed, or if workloads are on members that do not answer. The next destroy continues from what is
/// there.
pub async fn destroy(cluster: &Cluster, destroy: Destroy, ends: &Ends) -> Result<Destroyed, Error> {
    let app = destroy.app.as_str();
    let read = async {
        cluster.server().await?;
        store::snapshot(cluster).await
    };
    let fleet = ends.wait_for(app, PHASE, read).await??;
    let record = fleet.app(app);
    let Some(entry) = &record.entry else {
        return Ok(Destroyed::Absent);
    };
    if destroy.owner.as_ref() != Some(&entry.owner) {
        return Ok(Destroyed::Foreign);
    }
    let admitted = admission::removal(cluster, &record, app);
    ends.wait_for(app, PHASE, admitted).await??;
    if destroy.keeps_unfinished && entry.created.is_none() && entry.deleted.is_none() {
        return Ok(Destroyed::Kept);
    }
    // Also if there is a tombstone: an interrupted destroy may still be running, and the new tombstone stops it.
    let buried = ends.bound(bury(cluster, app, entry)).await;
    let tombstone = buried.unwrap_or_else(|| Err(ends.error(app, PHASE)))?;
    // Another process may have recorded more workloads in between.
    let record = calm(|| store::snapshot(cluster)).await?.app(app);
    let left = remove(cluster, &record, tombstone, destroy.volumes, ends).await?;
    let _ = store::sweep(cluster, &fleet, (Kind::App, app), clock::now()).await;
    Ok(Destroyed::Gone { left })
}

/// Takes the steps towards a tombstone.
pub(super) async fn remove(
    cluster: &Cluster,
    record: &AppRecord,
    tombstone: u64,
    volumes: Option<BTreeMap<String, Volume>>,
    ends: &Ends,
) -> Result<Vec<VolumeSeen>, Error> {
    // A tombstone that cannot be read is admitted only if nothing of its app is left.
    let Some(spec) = record.entry.as_ref().and_then(|entry| entry.spec.as_ref()) else {
        return Ok(Vec::new());
    };
    let rollout = Rollout {
        cluster,
        spec,
        architecture: None,
        revision: tombstone,
        secrets: Default::default(),
        work: record.work.clone(),
        work_revision: record.work_revision,
        has_status: record.has_status,
        ends,
    };
    Box::pin(rollout.remove(volumes)).await
}

async fn bury(cluster: &Cluster, app: &str, entry: &Entry) -> Result<u64, Error> {
    let ours = || Some(cluster.project.clone());
    let tombstone = Entry {
        revision: entry.revision + 1,
        // Whoever continues the destroy has to look in the same project.
        project: entry.project.clone().or_else(ours),
        deleted: entry.deleted.or_else(|| Some(clock::now())),
        ..entry.clone()
    };
    store::publish(cluster, app, &tombstone).await?;
    Ok(tombstone.revision)
}
