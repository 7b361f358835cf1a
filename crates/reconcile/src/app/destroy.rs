//! Destroys an app. Publishes a tombstone first, so that no other process creates workloads, and then deletes the app's
//! workloads.

use std::collections::BTreeMap;

use domain_fleet::operation;
use domain_fleet::store::entry::{Entry, Kind, ResumeInfo};
use domain_fleet::store::pull::PullRecord;
use domain_spec::app::Volume;
use domain_workloads::edited_files::has_editable;
use futures_util::future::BoxFuture;

use super::follow;
use super::publish::resume_info;
use crate::app::Removed;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::{Error, StoreError};
use crate::observe::facts;
use crate::rollout::{Rollout, edited_files};
use crate::store::{self, AppRecord, Fleet, hold, run};
use crate::{admission, clock, tombstone};

/// The app's phase in error messages, as in "the apply was stopped while app web was about to be deleted".
const PHASE: &str = "about to be deleted";

/// The input of [`destroy`].
#[derive(Debug, Clone)]
pub struct Destroy {
    pub app: String,
    /// The id of the configuration that requests the destroy.
    pub owner: Option<String>,
    /// The volumes to retire, as the last apply declared them. `None` keeps all volumes.
    pub volumes: Option<BTreeMap<String, Volume>>,
    /// Whether to keep an app whose create never finished, so that the next apply can finish creating the app.
    pub keeps_unfinished: bool,
}

/// How a destroy ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Destroyed {
    /// The app is deleted. Volumes that may hold a copy of its data are kept, and listed in `Removed::left`.
    Gone(Removed),
    /// The fleet project has no such app.
    Absent,
    /// The app belongs to another configuration, and was left alone.
    Foreign,
    /// The app's create never finished. The app stays, so that the next create can continue.
    Kept,
}

/// Deletes an app, unless it belongs to another OpenTofu configuration than `destroy.owner`.
///
/// # Errors
/// Fails if this process may not change the app, or if a member with one of the app's workloads does not answer.
/// The next destroy continues the work.
#[tracing::instrument(name = "app", level = "error", skip_all, fields(name = %destroy.app))]
pub async fn destroy(context: &Context, destroy: Destroy) -> Result<Destroyed, Error> {
    let Context {
        cluster, deadline, ..
    } = context;
    let app = destroy.app.as_str();
    let read = async {
        cluster.server().await?;
        if destroy.volumes.iter().flatten().next().is_some() {
            // Called for its side effect: it looks up the default storage pool, which may hold the volumes to delete.
            facts::read(cluster).await?;
        }
        store::read_fleet(cluster).await
    };
    let fleet = deadline.wait_for(app, PHASE, read).await??;
    let record = fleet.app(app);
    let Some(entry) = &record.entry else {
        return Ok(Destroyed::Absent);
    };
    if destroy.owner.as_ref() != Some(&entry.owner) {
        return Ok(Destroyed::Foreign);
    }
    let admitted = admission::removal(cluster, &record, app);
    deadline.wait_for(app, PHASE, admitted).await??;
    crate::operation::check(&fleet, operation::Kind::Destroy, &fleet.unit_of(app))?;
    if destroy.keeps_unfinished && entry.created.is_none() && entry.deleted.is_none() {
        return Ok(Destroyed::Kept);
    }
    // Publish even if a tombstone exists: an interrupted destroy may still be running, and the new tombstone stops it.
    let tombstone = tombstone(cluster, &fleet, (&record, entry), destroy.volumes.clone());
    let published = deadline
        .run_step(store::publish(cluster, app, &tombstone))
        .await;
    published.unwrap_or_else(|| Err(deadline.error(app, PHASE)))?;
    let removing = async {
        // Read the record again, because another process may have added workloads before the tombstone was published.
        let mut record = retry_transient(|| store::read_fleet(cluster))
            .await?
            .app(app);
        record.entry = Some(tombstone);
        loop {
            match remove(context, &record).await {
                Err(Error::Store(StoreError::RecordTaken { .. })) => {
                    record = follow(context, app, record.revision()).await?
                }
                result => return result,
            }
        }
    };
    let removed = match run::with_heartbeat(cluster, Box::pin(removing)).await {
        Ok(removed) => removed,
        Err(error) => return Err(hold::after(cluster, &fleet, error).await),
    };
    // Delete the app's holds. Otherwise they would keep the agent from changing a later app with this name.
    let _ = hold::end(cluster, &fleet, |hold| hold.app.as_deref() == Some(app)).await;
    let _ = tombstone::sweep(cluster, &fleet, (Kind::App, app), clock::now()).await;
    crate::networking::private_network::sweep(context).await;
    crate::protection::collector::run_after_destroy(context).await;
    Ok(Destroyed::Gone(removed))
}

/// Like [`destroy`], before the create of an app with the same name. That app gets the files that this one has edited.
///
/// # Errors
/// As for [`destroy`]. If only the handover of the files fails, they stay in a rescue instance.
pub fn destroy_for_successor(
    context: &Context,
    request: Destroy,
) -> BoxFuture<'_, Result<Destroyed, Error>> {
    Box::pin(async move {
        let (deadline, app) = (&context.deadline, request.app.clone());
        let read = retry_transient(|| Box::pin(edited_files::to_offer(&context.cluster, &app)));
        let instances = deadline.wait_for(&app, PHASE, read).await??;
        let destroyed = Box::pin(destroy(context, request)).await?;
        if matches!(destroyed, Destroyed::Gone(_)) {
            let fence = Fence::new(context);
            let offered = Box::pin(edited_files::offer(&fence, instances));
            if let Some(Err(error)) = deadline.run_step(offered).await {
                tracing::warn!(
                    "app {app} starts without its edited files: {}",
                    error.describe()
                );
            }
        }
        Ok(destroyed)
    })
}

/// Deletes the app whose tombstone is in `record`.
pub(crate) async fn remove(context: &Context, record: &AppRecord) -> Result<Removed, Error> {
    // If the spec is unreadable, `admission` allows a destroy only when the app has nothing left to delete.
    let Some(spec) = record.spec() else {
        return Ok(Removed::default());
    };
    crate::rollout::failed_output::delete(&context.cluster, &spec.name, record).await;
    if record.pull.is_some() {
        // Delete the record of an image download that a killed apply has left behind. It is only for display.
        let _ = Box::pin(store::note::delete::<PullRecord>(
            &context.cluster,
            &spec.name,
        ))
        .await;
    }
    let volumes = record
        .resume_info()
        .and_then(|resume_info| resume_info.delete_volumes.clone());
    Box::pin(Rollout::new(context, spec, record).remove(volumes)).await
}

fn tombstone(
    cluster: &Cluster,
    fleet: &Fleet,
    (record, entry): (&AppRecord, &Entry),
    delete_volumes: Option<BTreeMap<String, Volume>>,
) -> Entry {
    let ours = || Some(cluster.project.clone());
    // After a failed rollout, only this spec tells which files the workloads have edited.
    let last_good = record
        .last_good()
        .filter(|good| has_editable(good) && Some(*good) != record.spec());
    Entry {
        revision: entry.revision + 1,
        // Store the workloads' project, so that another process can continue the destroy there.
        project: entry.project.clone().or_else(ours),
        deleted: entry.deleted.or_else(|| Some(clock::now())),
        resume_info: Some(Box::new(ResumeInfo {
            delete_volumes,
            last_good: last_good.cloned(),
            ..resume_info(cluster, fleet)
        })),
        ..entry.clone()
    }
}
