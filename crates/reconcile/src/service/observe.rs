//! Reads the network state for services: one list of networks, and one list of forwards for each managed bridge.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::Arc;

use domain::app::observation::MemberStatus;
use domain::service::{Bridge, ForwardKey, Network};
use incus::network::{self, forward};

use super::{host, marks};
use crate::cluster::Cluster;
use crate::error::Error;
use crate::observe::Listing;

/// Reads bridges, network forwards and the addresses of members. Concurrent callers share one read.
pub(crate) async fn network(cluster: &Cluster, listing: &Listing) -> Result<Arc<Network>, Error> {
    cluster
        .reads
        .services
        .network
        .read(Box::pin(read(cluster, listing)))
        .await
}

async fn read(cluster: &Cluster, listing: &Listing) -> Result<Network, Error> {
    let Cluster {
        client, project, ..
    } = cluster;
    let networks = client.send(network::list(project)).await?;
    let mut found = Network::default();
    for one in networks.iter().filter(|one| one.is_managed_bridge()) {
        let Some(bridge) = Bridge::read(&one.config) else {
            continue;
        };
        found.bridges.insert(one.name.clone(), bridge);
        for forward in client.send(forward::list(project, &one.name)).await? {
            let Ok(address) = forward.listen_address.parse() else {
                continue;
            };
            let listen = ForwardKey {
                member: listing.standalone.is_none().then_some(forward.location),
                network: one.name.clone(),
                address,
            };
            found.forwards.insert(listen, marks::read(&forward.put));
        }
    }
    let server = cluster.server().await?;
    let standalone = listing
        .standalone
        .iter()
        .map(|_| (None, server.config.get("core.https_address"), true));
    let members = listing.members.iter().map(|one| {
        (
            Some(one.name.clone()),
            listing.urls.get(&one.name),
            one.status == MemberStatus::Online,
        )
    });
    let machines: Vec<_> = standalone.chain(members).collect();
    for (member, api, is_online) in machines {
        let host = match api.and_then(|api| listen_ip(api)) {
            None if is_online => host::address(cluster, &networks, &member).await?,
            host => host,
        };
        found.hosts.extend(host.map(|host| (member, host)));
    }
    Ok(found)
}

/// The address at which Incus listens, if that is one IPv4 address which other machines can reach.
fn listen_ip(api: &str) -> Option<Ipv4Addr> {
    let api = api.trim_start_matches("https://");
    let with_port = api.parse::<SocketAddrV4>().map(|api| *api.ip());
    let address = with_port.or_else(|_| api.parse()).ok()?;
    (!address.is_unspecified() && !address.is_loopback()).then_some(address)
}

/// Returns the members that lack the kernel module `br_netfilter`, as Incus reports them. Empty if the request fails.
pub async fn without_netfilter(cluster: &Cluster) -> Vec<String> {
    let members = cluster.client.send(network::without_netfilter()).await;
    members.unwrap_or_default()
}
