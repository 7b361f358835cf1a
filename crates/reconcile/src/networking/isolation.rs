//! Creates and deletes the bridge of an isolated stack, and maintains its DNS records.

use domain_fleet::observation::Link;
use domain_spec::app::AppSpec;
use domain_spec::bridge_name::stack_owner;
use domain_workloads::service::bridge::inherited_config;
use domain_workloads::stack::hosts::Names;
use domain_workloads::stack::isolation::dns_change;
use incus::network;
use tokio::sync::OwnedRwLockReadGuard;

use crate::cluster::Cluster;
use crate::cluster::locks::Locks;
use crate::error::Error;
use crate::observe;
use crate::observe::facts;
use crate::service::bridge;

/// One read-write lock per isolated stack. Workload starts take it shared, and a change of the bridge takes it
/// exclusively.
#[derive(Default)]
struct BridgeLocks(Locks<tokio::sync::RwLock<()>>);

/// Creates the stack's bridge unless it exists. It gets the MTU and the DNS settings of the default profile's bridge.
pub(crate) async fn create_bridge(cluster: &Cluster, stack: &str) -> Result<(), Error> {
    let owner = stack_owner(stack);
    if bridge::get(cluster, &owner).await?.is_some() {
        return Ok(());
    }
    let (facts, listing) = (facts::known(cluster).await?, observe::list(cluster).await?);
    if bridge::is_blocked(&listing) {
        return Err(Error::refused(format!(
            "the isolated stack {stack} needs a bridge, and Incus creates one only while all members are online. \
             Start or remove the offline member, and apply again"
        )));
    }
    let devices = facts.profiles.get("default").into_iter().flatten();
    let mut links = devices.filter_map(|(name, device)| Link::of(name, device));
    let shared = match links.find(|link| facts.dhcp_bridges.contains(&link.network)) {
        Some(link) => {
            let request = network::get(&cluster.project, &link.network);
            cluster.client.send(request).await?.config
        }
        None => Default::default(),
    };
    let mut config = inherited_config(&shared);
    config.extend(dns_change(&config, &Names::new()).into_iter().flatten());
    bridge::create(cluster, &owner, &config, &listing.members).await?;
    // Refresh the cached facts, which lack the new bridge.
    facts::read(cluster).await.map(drop)
}

/// Deletes the stack's bridge. Incus refuses while a workload is attached to it, so this is retried whenever a workload
/// leaves.
pub(crate) async fn delete_bridge(cluster: &Cluster, stack: &str) {
    if let Err(error) = bridge::try_delete(cluster, &stack_owner(stack)).await {
        tracing::debug!("the bridge of stack {stack} stays: {error}");
    }
}

/// Keeps this process from changing the bridge of an isolated app, until the guard is dropped. A change restarts the
/// DHCP server, and a program that starts at that moment has no address for its first seconds.
pub(crate) async fn lock_for_start(
    cluster: &Cluster,
    spec: &AppSpec,
) -> Option<OwnedRwLockReadGuard<()>> {
    let stack = spec.stack.as_ref().filter(|_| spec.is_isolated)?;
    Some(
        cluster
            .shared::<BridgeLocks>()
            .0
            .of(stack)
            .read_owned()
            .await,
    )
}

/// Makes the DNS server of the stack's bridge answer for `names`.
pub(crate) async fn sync_dns(cluster: &Cluster, stack: &str, names: &Names) -> Result<(), Error> {
    if let Some(network) = bridge::get(cluster, &stack_owner(stack)).await?
        && let Some(change) = dns_change(&network.config, names)
    {
        let _no_starts = cluster
            .shared::<BridgeLocks>()
            .0
            .of(stack)
            .write_owned()
            .await;
        bridge::patch(cluster, &network, &change).await?;
    }
    Ok(())
}
