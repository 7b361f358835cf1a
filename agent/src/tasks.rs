//! Runs each of the agent's tasks in a Tokio task, so that an error, a panic or a long wait affects no other task.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use domain_automation::agent::order::{Order, Task};
use domain_automation::agent::outcomes::Outcomes;
use domain_automation::agent::schedule::{Action, TaskKey, Version};
use domain_fleet::observation::Workload;
use domain_workloads::rollout::policy::{Limits, Scope};
use reconcile::agent;
use reconcile::cluster::Cluster;
use reconcile::context::acting::Acting;
use reconcile::context::nic::Nic;
use reconcile::context::tunnels::Tunnels;
use reconcile::network_lease::Polls;
use tokio::sync::watch;
use tokio::task::{Id, JoinSet};
use tokio_util::sync::CancellationToken;

/// The running tasks. Dropping this aborts them.
pub(crate) struct Tasks {
    running: BTreeMap<TaskKey, RunningTask>,
    spawned: JoinSet<Action>,
    pub(crate) nic: Arc<Nic>,
    pub(crate) tunnels: Arc<Tunnels>,
    member_changes: Arc<reconcile::member::Changes>,
    polls: Polls,
    pub(crate) outcomes: watch::Sender<Outcomes>,
}

struct RunningTask {
    id: Id,
    version: Version,
    /// The scope of the task's rollout. `None` if the task is not a rollout.
    scope: Option<Scope>,
    /// How long to wait before the task runs again if it panics.
    backoff: Duration,
    limits: watch::Sender<Limits>,
    stop: CancellationToken,
}

impl Tasks {
    pub(crate) fn new(polls: Polls) -> Self {
        Self {
            running: BTreeMap::new(),
            spawned: JoinSet::new(),
            nic: Arc::default(),
            tunnels: Arc::default(),
            member_changes: Arc::default(),
            polls,
            outcomes: watch::Sender::default(),
        }
    }

    /// Applies `orders`: updates the limits of running tasks, stops outdated tasks, and starts new tasks. `lead` is the
    /// `N` of the profile `lead.r<N>` that names this agent as the acting agent.
    pub(crate) fn update(
        &mut self,
        cluster: &Cluster,
        lead: u64,
        own: &Workload,
        mut orders: BTreeMap<TaskKey, Order>,
    ) {
        for (key, task) in &self.running {
            match orders.remove(key) {
                Some(order)
                    if order.version == task.version
                        && !task.scope.is_some_and(|scope| order.ends(scope)) =>
                {
                    task.limits.send_replace(order.limits);
                }
                _ => task.stop.cancel(),
            }
        }
        let new = orders
            .into_iter()
            .filter_map(|(key, mut order)| Some((key, order.task.take()?, order)));
        for (key, task, order) in new {
            let scope = match task {
                Task::Resume { scope, .. } => Some(scope),
                _ => None,
            };
            let (limits, stop) = (watch::Sender::new(order.limits), CancellationToken::new());
            let acting = Acting {
                lead,
                own: own.clone(),
                limits: limits.subscribe(),
                nic: Arc::clone(&self.nic),
                tunnels: Arc::clone(&self.tunnels),
                member_changes: Arc::clone(&self.member_changes),
                polls: self.polls.clone(),
                outcomes: self.outcomes.clone(),
            };
            let run = agent::run_task(cluster.clone(), acting, task, order.backoff, stop.clone());
            let id = self.spawned.spawn(run).id();
            self.running.insert(
                key,
                RunningTask {
                    id,
                    version: order.version,
                    scope,
                    backoff: order.backoff,
                    limits,
                    stop,
                },
            );
        }
    }

    /// If no rollout is running, removes the proxy devices that health checks have added to the agent's container.
    pub(crate) async fn clean_up(&self, cluster: &Cluster, own: &Workload) {
        if self
            .running
            .keys()
            .all(|key| !matches!(key, TaskKey::App(_) | TaskKey::Move(_) | TaskKey::Reboot))
            && let Err(error) = self.tunnels.close(cluster, own).await
        {
            tracing::debug!("{}", error.describe());
        }
    }

    /// Waits for the next task to end. Returns `None` at once if none is running.
    pub(crate) async fn next(&mut self) -> Option<(TaskKey, Version, Action)> {
        let (id, action) = match self.spawned.join_next_with_id().await? {
            Ok((id, action)) => (id, Some(action)),
            Err(panic) => (panic.id(), None),
        };
        let (key, task) = self
            .running
            .extract_if(.., |_, task| task.id == id)
            .next()?;
        Some((
            key,
            task.version,
            action.unwrap_or(Action::Requeue(task.backoff)),
        ))
    }
}
