//! What the agent asks of the cluster. `domain::agent` has decided it, and the steps of apps are those of `app::resume`.

mod tunnels;

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;

use domain::agent::order::Task;
use domain::app::observation::Workload;
use domain::app::rollout::policy::{Limits, Scope};
use domain::app::spec::agent::{VERSION, VERSION_KEY};
use domain::app::spec::key;
use domain::store::Progress;
use incus::instance;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::app::resume_within;
use crate::app::rollout::{self, Rollout};
use crate::cluster::Cluster;
use crate::context::clock;
use crate::context::deadline::Deadline;
use crate::error::Error;
use crate::store::{AppRecord, note};

pub use tunnels::Tunnels;

/// One attempt may take so much longer than the health deadline of its app. The next attempt continues it.
const ATTEMPT_TIME: Duration = Duration::from_secs(30 * 60);

/// The acting agent, while it works on one app.
#[derive(Debug, Clone)]
pub struct Acting {
    /// The number of its `lead` record. It sends no change once there is a higher one.
    pub lead: u64,
    /// Its own workload.
    pub own: Workload,
    /// What its latest pass allows for the app.
    pub limits: watch::Receiver<Limits>,
    /// Its connections to workloads.
    pub tunnels: Arc<Tunnels>,
}

/// Carries out a task. The status of the app says why it has failed.
///
/// # Errors
/// Those of [`resume`](crate::app::resume).
pub async fn perform(
    mut cluster: Cluster,
    acting: Acting,
    record: AppRecord,
    task: Task,
    stop: CancellationToken,
) -> Result<(), Error> {
    cluster.acting = Some(acting);
    let (Some(spec), deadline) = (record.spec(), attempt_deadline(&record, stop)) else {
        return Ok(());
    };
    match task {
        Task::Note(work) => {
            Rollout::new(&cluster, spec, &record, &deadline)
                .record(*work)
                .await
        }
        Task::Resume { scope, pause } => {
            let ended = Box::pin(resume_within(
                &cluster, &spec.name, &record, scope, &deadline,
            ))
            .await;
            if !deadline.stop.is_cancelled() {
                let next_attempt = Some(clock::now().plus(pause));
                rollout::write_status(
                    &cluster,
                    &spec.name,
                    &record,
                    ended.as_ref().err(),
                    next_attempt,
                )
                .await;
            }
            ended
        }
    }
}

/// Creates and starts the missing agents, for a person. After a failed upgrade they get the last good image.
///
/// # Errors
/// Those of [`resume`](crate::app::resume).
pub async fn deploy(cluster: &Cluster, app: &str, record: &AppRecord) -> Result<(), Error> {
    let scope = match (record.progress(), record.last_good()) {
        (Progress::Failed(_), Some(_)) => Scope::Repairs,
        _ => Scope::Declared,
    };
    let deadline = attempt_deadline(record, CancellationToken::new());
    match Box::pin(resume_within(cluster, app, record, scope, &deadline)).await {
        // One of the new agents acts already, and continues.
        Err(Error::RecordTaken { .. }) => Ok(()),
        ended => ended,
    }
}

fn attempt_deadline(record: &AppRecord, stop: CancellationToken) -> Deadline {
    let deadline = record.spec().map(|spec| spec.health.healthy_deadline);
    Deadline::new(
        stop,
        ATTEMPT_TIME.saturating_add(deadline.unwrap_or_default()),
    )
}

/// Notes on the agent's own instance its version, and that it has read the cluster since its start.
///
/// # Errors
/// If Incus does not answer.
pub async fn mark_ready(cluster: &Cluster, own: &Workload) -> Result<(), Error> {
    let ready = BTreeMap::from([
        (key::READY.to_owned(), own.started_at.clone()),
        (VERSION_KEY.to_owned(), VERSION.to_owned()),
    ]);
    Ok(cluster
        .client
        .send(instance::patch_config(
            &cluster.project,
            &own.name,
            &ready,
            &own.description,
        ))
        .await?)
}

/// Deletes the profiles of holds and runs that are over.
///
/// # Errors
/// If Incus does not answer.
pub async fn delete_expired(cluster: &Cluster, profiles: &[String]) -> Result<(), Error> {
    for name in profiles {
        note::delete(cluster, name).await?;
    }
    Ok(())
}
