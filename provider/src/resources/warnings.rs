//! The warnings and refusals that need more than a resource's own values: the cluster, a registry, or other resources.
//!
//! A resource calls them from `check_plan`, `check_unchanged` or `check_destroy`, and its apply repeats those that refuse.
//! What follows from its configuration and its private state alone is in its `plan`.

pub(super) mod agent;
pub(super) mod creates;
pub(super) mod data_checks;
pub(super) mod first_plan;
pub(super) mod first_stop;
pub(super) mod guest;
pub(super) mod image_home;
pub(super) mod interruptions;
pub(super) mod lost_volumes;
pub(super) mod members;
pub(super) mod networking;
pub(super) mod peers;
pub(super) mod plan_checks;
pub(super) mod protection;
pub(super) mod reachability;
pub(super) mod refusals;
pub(super) mod secret_check;
pub(super) mod service;
pub(super) mod stack;
pub(super) mod standby;

use core::time::Duration;
use std::sync::Arc;

use reconcile::cluster::Cluster;
use reconcile::snapshot::Snapshot;
use tokio::time::timeout;

use crate::session::Session;

/// A plan skips a check that takes longer. The apply checks again.
pub(super) const TIME_LIMIT: Duration = Duration::from_secs(15);

/// Returns the cluster as the refresh has read it.
pub(super) async fn look(session: &Session) -> Option<(Cluster, Arc<Snapshot>)> {
    let cluster = session
        .cluster()
        .ok()
        .filter(|_| !session.first_plan.has_ended())?;
    let snapshot = timeout(TIME_LIMIT, Box::pin(session.look(&cluster)))
        .await
        .ok()?
        .ok()?;
    Some((cluster, snapshot))
}
