//! The apps that the agent is working on, each in a task of its own. An error or a panic affects only its own app.

use std::collections::BTreeMap;
use std::sync::Arc;

use domain::agent::order::{Order, Task};
use domain::app::observation::Workload;
use domain::app::rollout::policy::{Limits, Scope};
use domain::store::Fleet;
use reconcile::agent::{self, Acting, Tunnels};
use reconcile::cluster::Cluster;
use tokio::sync::watch;
use tokio::task::{Id, JoinSet};
use tokio_util::sync::CancellationToken;

/// The highest number of apps that the agent works on at a time.
const MOST_JOBS: usize = 64;

/// The running jobs. Dropping this ends them.
#[derive(Default)]
pub(crate) struct Jobs {
    by_app: BTreeMap<String, Job>,
    tasks: JoinSet<bool>,
    pub(crate) tunnels: Arc<Tunnels>,
}

struct Job {
    id: Id,
    revision: u64,
    /// `None` for a note.
    scope: Option<Scope>,
    limits: watch::Sender<Limits>,
    stop: CancellationToken,
}

/// A job that has ended.
pub(crate) struct Ended {
    pub(crate) app: String,
    /// Whether the agent pauses before the next job of this app.
    pub(crate) is_attempt: bool,
}

impl Jobs {
    /// Gives running jobs their new limits, stops those without an order, and starts the new ones.
    pub(crate) fn direct(
        &mut self,
        cluster: &Cluster,
        fleet: &Fleet,
        own: &Workload,
        mut orders: BTreeMap<String, Order>,
    ) {
        for (app, job) in &self.by_app {
            let is_current = fleet
                .apps
                .get(app)
                .is_some_and(|record| record.revision() == job.revision);
            match orders.remove(app) {
                Some(order) if is_current && !job.scope.is_some_and(|scope| order.ends(scope)) => {
                    job.limits.send_replace(order.limits);
                }
                _ => job.stop.cancel(),
            }
        }
        let tasks = orders
            .into_iter()
            .filter_map(|(app, order)| Some((app, order.task?, order.limits)));
        for (app, task, limits) in tasks.take(MOST_JOBS - self.by_app.len()) {
            let (record, stop) = (fleet.app(&app), CancellationToken::new());
            let revision = record.revision();
            let scope = match task {
                Task::Note(_) => None,
                Task::Resume { scope, .. } => Some(scope),
            };
            let limits = watch::Sender::new(limits);
            let acting = Acting {
                lead: fleet.lead_revision,
                own: own.clone(),
                limits: limits.subscribe(),
                tunnels: Arc::clone(&self.tunnels),
            };
            let job = agent::perform(cluster.clone(), acting, record, task, stop.clone());
            let id = self.tasks.spawn(async move { job.await.is_ok() }).id();
            self.by_app.insert(
                app,
                Job {
                    id,
                    revision,
                    scope,
                    limits,
                    stop,
                },
            );
        }
    }

    /// Removes the proxy devices of health checks once no job needs them.
    pub(crate) async fn clean_up(&self, cluster: &Cluster, own: &Workload) {
        if self.by_app.is_empty()
            && let Err(error) = self.tunnels.close(cluster, own).await
        {
            log::debug!("{}", error.describe());
        }
    }

    /// The next job that ends. `None` at once if none is running.
    pub(crate) async fn next(&mut self) -> Option<Ended> {
        let ended = self.tasks.join_next_with_id().await?;
        let (id, has_succeeded) = ended.unwrap_or_else(|panic| (panic.id(), false));
        let (app, job) = self.by_app.extract_if(.., |_, job| job.id == id).next()?;
        Some(Ended {
            app,
            is_attempt: job.scope.is_some() || !has_succeeded,
        })
    }
}
