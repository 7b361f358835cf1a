//! The acting agent repairs the hosts files of stacks, in a task of its own so that no pass waits for it.

use std::time::Duration;

use domain::agent::FleetView;
use domain::stack::hosts::Checks;
use reconcile::cluster::Cluster;
use reconcile::stack::hosts;
use tokio::task::JoinSet;

/// The repairs. Dropping this ends them.
#[derive(Default)]
pub(crate) struct Repairs {
    checks: Checks,
    task: JoinSet<()>,
}

impl Repairs {
    /// Checks the stacks that are due, unless the last checks are still running.
    pub(crate) fn start(&mut self, cluster: &Cluster, view: &FleetView<'_>, uptime: Duration) {
        self.task.try_join_next();
        if !self.task.is_empty() {
            return;
        }
        let due = self.checks.take_due(view, uptime);
        if due.is_empty() {
            return;
        }
        let (cluster, lead) = (cluster.clone(), view.fleet.lead_revision);
        self.task.spawn(async move {
            for stack in due {
                if let Err(error) = Box::pin(hosts::sync(&cluster, &stack, Some(lead))).await {
                    log::warn!("stack {stack}: {}", error.describe());
                }
            }
        });
    }
}
