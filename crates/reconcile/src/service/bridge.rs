//! Creates and deletes the bridge of an app (see `domain_workloads::service::bridge`).

mod create;
pub(crate) mod isolated;

use std::collections::BTreeMap;

use domain_fleet::facts::Facts;
use domain_fleet::observation::{MemberStatus, marks};
use domain_spec::app::AppSpec;
use domain_spec::bridge_name;
use domain_workloads::service::bridge;
use domain_workloads::service::check_proxy::CheckProxy;
use incus::network::{self, Network};

use super::{netfilter, owner};
use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::devices;
use crate::error::{Error, ignore_not_found};
use crate::observe::Listing;

pub(super) use create::UnfinishedBridges;
pub use create::create;

/// Only this project can have bridges.
const PROJECT: &str = "default";

/// Whether a member is offline. Incus then creates no bridge.
pub(crate) fn is_blocked(listing: &Listing) -> bool {
    let mut members = listing.members.iter();
    members.any(|member| member.status == MemberStatus::Offline)
}

/// Returns the config for an app's own bridge, if the app gets an address. `None` if it needs no bridge, or can't get
/// one.
pub(crate) async fn own_config(
    cluster: &Cluster,
    spec: &AppSpec,
    facts: &Facts,
    listing: &Listing,
) -> Result<Option<BTreeMap<String, String>>, Error> {
    if is_blocked(listing) {
        return Ok(None);
    }
    let seen = super::network(cluster, listing).await?;
    let Some(nic) = seen.declared_nic(spec, &facts.profiles) else {
        return Ok(None);
    };
    let shared = cluster
        .client
        .send(network::get(&cluster.project, &nic.network))
        .await?;
    let Some(config) = bridge::own_config(&nic, &shared.config, facts) else {
        return Ok(None);
    };
    let is_needed = Box::pin(netfilter::is_missing(cluster, &seen, &nic.network)).await?;
    Ok(is_needed.then_some(config))
}

/// Adds or removes the proxy device through which a rollout checks a workload on its app's own bridge.
pub(crate) async fn set_check_proxy(
    fence: &Fence<'_>,
    name: &str,
    proxy: Option<CheckProxy>,
    description: &str,
) -> Result<(), Error> {
    let cluster = fence.cluster();
    if let Some(CheckProxy { listen, target }) = proxy {
        // Listen on all addresses, because Incus rejects the member's own address if a network forward uses it.
        let (listen, connect) = (format!("tcp:0.0.0.0:{listen}"), format!("tcp:{target}"));
        let device = [
            ("type", "proxy"),
            ("listen", &listen),
            ("connect", &connect),
        ];
        return fence
            .send(devices::addition(
                cluster,
                (name, description),
                marks::CHECK_DEVICE,
                &device,
            ))
            .await;
    }
    if let Some(request) =
        devices::removal(cluster, name, |device| device == marks::CHECK_DEVICE).await?
    {
        fence.finish(request).await?;
    }
    Ok(())
}

pub(crate) fn name(cluster: &Cluster, app: &str) -> String {
    bridge_name::of(&owner(&cluster.project, app))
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

/// Sets config keys of one of our bridges.
pub async fn patch(
    cluster: &Cluster,
    bridge: &Network,
    config: &BTreeMap<String, String>,
) -> Result<(), Error> {
    Ok(cluster
        .client
        .send(network::patch(
            PROJECT,
            &bridge.name,
            &bridge.description,
            config,
        ))
        .await?)
}

/// Deletes the bridge of `app`. Only logs a failure, because an unused bridge does no harm.
pub(crate) async fn delete(cluster: &Cluster, app: &str) {
    if let Err(error) = try_delete(cluster, app).await {
        tracing::warn!("the bridge {} stays: {error}", name(cluster, app));
    }
}

/// Deletes the bridge of `app`. Treats 404 as success.
pub(crate) async fn try_delete(cluster: &Cluster, app: &str) -> Result<(), Error> {
    ignore_not_found(
        cluster
            .client
            .send(network::delete(PROJECT, &name(cluster, app)))
            .await,
    )
}
