//! Takes, lists and deletes the snapshots of a custom volume or of a kept root disk.

use std::time::Duration;

use domain_fleet::root_disk::carrier::is_root_disk;
use incus::operation::Operation;
use incus::storage::copy;
use incus::{Request, instance};
use tokio::time::sleep;

use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::error::{Error, ignore_not_found};
use crate::volume::{Location, root_disk};

const ATTEMPTS: u32 = 5;
const PAUSE: Duration = Duration::from_secs(1);

/// Returns the instance that has the volume as its root disk. `None` for a custom volume, and for a missing root disk:
/// the caller then sends the request for a custom volume, and gets the usual 404.
async fn instance_of(cluster: &Cluster, at: Location<'_>) -> Result<Option<String>, Error> {
    if !is_root_disk(at.name) {
        return Ok(None);
    }
    Ok(Box::pin(root_disk::find(cluster, at))
        .await?
        .map(|disk| disk.instance))
}

pub(crate) async fn take_snapshot(
    fence: &Fence<'_>,
    at: Location<'_>,
    name: &str,
) -> Result<(), Error> {
    let project = &fence.cluster().project;
    let request = match instance_of(fence.cluster(), at).await? {
        Some(instance) => instance::snapshot::create(project, &instance, name),
        None => at.aim(copy::snapshot(project, at.pool, at.name, name)),
    };
    finish(fence, request).await
}

/// Repeats a request that has overlapped with another snapshot of the same instance. The app may be frozen meanwhile.
async fn finish(fence: &Fence<'_>, request: Request<Operation>) -> Result<(), Error> {
    for _ in 1..ATTEMPTS {
        match fence.finish(request.clone()).await {
            Err(Error::Incus(error)) if error.has_overlapping_snapshot() => sleep(PAUSE).await,
            ended => return ended.map(drop),
        }
    }
    fence.finish(request).await.map(drop)
}

/// Lists the names of a volume's snapshots, oldest first.
pub(crate) async fn snapshots(cluster: &Cluster, at: Location<'_>) -> Result<Vec<String>, Error> {
    let request = match instance_of(cluster, at).await? {
        Some(instance) => instance::snapshot::names(&cluster.project, &instance),
        None => at.aim(copy::snapshots(&cluster.project, at.pool, at.name)),
    };
    Ok(cluster.client.send(request).await?)
}

/// Deletes a snapshot. Treats 404 as success.
pub(crate) async fn delete_snapshot(
    fence: &Fence<'_>,
    at: Location<'_>,
    name: &str,
) -> Result<(), Error> {
    let project = &fence.cluster().project;
    let request = match instance_of(fence.cluster(), at).await? {
        Some(instance) => instance::snapshot::delete(project, &instance, name),
        None => at.aim(copy::delete_snapshot(project, at.pool, at.name, name)),
    };
    ignore_not_found(finish(fence, request).await)
}
