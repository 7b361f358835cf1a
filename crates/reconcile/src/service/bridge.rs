//! Creates and deletes the bridge of an app (see `domain::service::bridge`).

use std::collections::BTreeMap;

use domain::app::observation::Member;
use domain::service::bridge;
use incus::network::{self, Network};

use super::owner;
use crate::cluster::Cluster;
use crate::error::Error;

/// Only this project can have bridges.
const PROJECT: &str = "default";

fn name(cluster: &Cluster, app: &str) -> String {
    bridge::name(&owner(&cluster.project, app))
}

/// Returns the bridge of `app`, or `None` if it doesn't exist on all members.
pub async fn get(cluster: &Cluster, app: &str) -> Result<Option<Network>, Error> {
    match cluster
        .client
        .send(network::get(PROJECT, &name(cluster, app)))
        .await
    {
        Err(error) if error.is_not_found() => Ok(None),
        bridge => Ok(Some(bridge?).filter(|bridge| bridge.status == "Created")),
    }
}

/// Creates the bridge of `app` unless it exists. Incus refuses this while a member is offline.
pub async fn create(
    cluster: &Cluster,
    app: &str,
    config: &BTreeMap<String, String>,
    members: &[Member],
) -> Result<(), Error> {
    if get(cluster, app).await?.is_some() {
        return Ok(());
    }
    // An interrupted attempt may have left the bridge on some members.
    delete(cluster, app).await;
    let (name, description) = (
        name(cluster, app),
        format!("homelab app {}", owner(&cluster.project, app)),
    );
    let request = |config| network::create_bridge(PROJECT, &name, &description, config);
    let nothing = BTreeMap::new();
    let pending = members
        .iter()
        .map(|member| request(&nothing).target(&member.name));
    let requests: Vec<_> = pending.chain([request(config)]).collect();
    for request in requests {
        if let Err(error) = cluster.client.send(request).await {
            delete(cluster, app).await;
            return Err(error.into());
        }
    }
    Ok(())
}

/// Deletes the bridge of `app`. Only logs a failure, because an unused bridge does no harm.
pub(crate) async fn delete(cluster: &Cluster, app: &str) {
    let name = name(cluster, app);
    match cluster.client.send(network::delete(PROJECT, &name)).await {
        Err(error) if !error.is_not_found() => tracing::warn!("the bridge {name} stays: {error}"),
        _ => {}
    }
}
