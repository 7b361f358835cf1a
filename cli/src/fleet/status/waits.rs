//! Adds to the status what each rollout waits for.

use std::time::Duration;

use domain_fleet::view::FleetView;
use reconcile::cluster::Cluster;
use reconcile::observe::waits;
use status::FleetStatus;
use tokio::time::timeout;

use crate::output::plain;

/// Incus asks every member for its operations, so a member that has just failed lets the request hang.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Adds nothing if the read fails, because the rest of the status is useful without it.
pub(super) async fn add(status: &mut FleetStatus, cluster: &Cluster, view: &FleetView<'_>) {
    let Ok(Ok(waits)) = timeout(READ_TIMEOUT, Box::pin(waits::read(cluster, view))).await else {
        return;
    };
    for (app, wait) in waits {
        // An app's rollout comes before its other changes.
        let object = format!("app {app}");
        if let Some(change) = status.changes.iter_mut().find(|one| one.object == object) {
            (change.waits_for, change.wait_detail) = (Some(wait.what), wait.detail);
        }
    }
}

/// Returns one sentence for each rollout.
pub(super) fn lines(status: &FleetStatus) -> impl Iterator<Item = String> {
    status.changes.iter().filter_map(|change| {
        let (app, what) = (
            change.object.strip_prefix("app ")?,
            change.waits_for.as_ref()?,
        );
        Some(plain(&match &change.wait_detail {
            Some(detail) => format!("App {app} waits for {what}: {detail}."),
            None => format!("App {app} waits for {what}."),
        }))
    })
}
