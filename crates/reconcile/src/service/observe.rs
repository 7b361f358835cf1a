//! Reads the network state for services: the names of the networks, and one list of forwards for each managed bridge.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::Arc;

use domain_fleet::observation::MemberStatus;
use domain_fleet::observation::network::{Bridge, ForwardKey, Network};
use futures_util::stream::{self, StreamExt as _};
use incus::network::forward;

use super::{host, marks};
use crate::cluster::Cluster;
use crate::error::Error;
use crate::observe::{Listing, networks};

const CONCURRENT_LISTS: usize = 8;

/// Reads bridges, network forwards and the addresses of members. Concurrent callers share one read.
pub(crate) async fn network(cluster: &Cluster, listing: &Listing) -> Result<Arc<Network>, Error> {
    cluster
        .shared::<super::Shared>()
        .network
        .read(Box::pin(read(cluster, listing)))
        .await
}

async fn read(cluster: &Cluster, listing: &Listing) -> Result<Network, Error> {
    let Cluster {
        client, project, ..
    } = cluster;
    let networks = networks::known(cluster).await?;
    let mut found = Network::default();
    let managed = networks.iter().filter(|one| one.is_managed_bridge());
    found.bridges = managed
        .filter_map(|one| Some((one.name.clone(), Bridge::read(&one.config)?)))
        .collect();
    let lists = found
        .bridges
        .keys()
        .map(|name| client.send(forward::list(project, name)));
    let lists = stream::iter(lists.collect::<Vec<_>>()).buffered(CONCURRENT_LISTS);
    for (name, forwards) in found.bridges.keys().zip(lists.collect::<Vec<_>>().await) {
        // The bridge of a destroyed app may have been deleted since the list.
        let forwards = forwards.or_else(|error| {
            if error.is_not_found() {
                Ok(Vec::new())
            } else {
                Err(error)
            }
        });
        for forward in forwards? {
            let Ok(address) = forward.listen_address.parse() else {
                continue;
            };
            let listen = ForwardKey {
                member: listing.standalone.is_none().then_some(forward.location),
                network: name.clone(),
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
pub(crate) fn listen_ip(api: &str) -> Option<Ipv4Addr> {
    let api = api.trim_start_matches("https://");
    let with_port = api.parse::<SocketAddrV4>().map(|api| *api.ip());
    let address = with_port.or_else(|_| api.parse()).ok()?;
    (!address.is_unspecified() && !address.is_loopback()).then_some(address)
}
