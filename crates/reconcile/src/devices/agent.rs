//! Adds and removes the devices that an agent gives its own container.

use domain_fleet::observation::Workload;
use domain_spec::app::agent::is_runtime_device;

use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::devices::{addition, removal};
use crate::error::Error;

/// Adds a device to the agent's container. Incus does nothing if the container has the same device already.
pub async fn add(
    cluster: &Cluster,
    own: &Workload,
    name: &str,
    settings: &[(&str, &str)],
) -> Result<(), incus::Error> {
    let request = addition(cluster, (&own.name, &own.description), name, settings);
    cluster.client.send(request).await
}

/// Removes the devices whose names match `is_chosen`. Fails if Incus is busy with the container.
pub async fn remove(
    cluster: &Cluster,
    own: &Workload,
    is_chosen: impl Fn(&str) -> bool,
) -> Result<(), Error> {
    if let Some(request) = removal(cluster, &own.name, is_chosen).await? {
        cluster.client.finish(request).await?;
    }
    Ok(())
}

/// Removes the devices that a stopped agent has added to itself, because Incus doesn't start a container if the parent
/// interface of one of its NICs is gone. The agent adds the devices again once it runs.
pub(crate) async fn remove_before_start(fence: &Fence<'_>, agent: &str) -> Result<(), Error> {
    if let Some(request) = removal(fence.cluster(), agent, is_runtime_device).await? {
        fence.finish(request).await?;
    }
    Ok(())
}
