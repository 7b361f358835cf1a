//! Adds and removes the devices that an agent gives its own container.

use std::collections::BTreeMap;

use domain::app::observation::Workload;
use domain::app::spec::agent::is_runtime_device;
use incus::Request;
use incus::instance::{self, Instance};
use incus::operation::Operation;

use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::error::Error;

/// Adds a device to the agent's container. Incus does nothing if the container has the same device already.
pub async fn add(
    cluster: &Cluster,
    own: &Workload,
    name: &str,
    settings: &[(&str, &str)],
) -> Result<(), incus::Error> {
    let settings = settings
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    let devices = [(name.to_owned(), settings.collect())].into();
    let own = Instance {
        name: own.name.clone(),
        description: own.description.clone(),
        ..Instance::default()
    };
    let request = instance::patch_devices(&cluster.project, &own, &devices, &BTreeMap::new());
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

/// Removes the devices that a stopped agent has added to itself. Incus doesn't start a container if the parent
/// interface of one of its NICs is gone, and the agent adds the devices again.
pub(crate) async fn remove_before_start(fence: &Fence<'_>, agent: &str) -> Result<(), Error> {
    if let Some(request) = removal(fence.cluster(), agent, is_runtime_device).await? {
        fence.finish(request).await?;
    }
    Ok(())
}

/// Returns the request that removes the chosen devices, or `None` if the instance has none of them.
async fn removal(
    cluster: &Cluster,
    name: &str,
    is_chosen: impl Fn(&str) -> bool,
) -> Result<Option<Request<Operation>>, Error> {
    let whole = cluster
        .client
        .send(instance::get_with_etag(&cluster.project, name))
        .await?;
    let names = whole
        .instance
        .devices
        .iter()
        .flatten()
        .map(|(name, _)| name.as_str());
    let chosen: Vec<&str> = names.filter(|name| is_chosen(name)).collect();
    Ok((!chosen.is_empty()).then(|| instance::remove_devices(&cluster.project, &whole, &chosen)))
}
