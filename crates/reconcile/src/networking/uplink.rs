//! Finds a member's uplink: the interface through which it reaches the LAN, and to which the workloads' LAN NICs
//! attach.

use core::time::Duration;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use domain_fleet::observation::MemberStatus;
use domain_workloads::networking::uplink::{Uplink, Uplinks};
use incus::network::{self, NetworkState};
use ipnet::Ipv4Net;
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::cluster::Cluster;
use crate::cluster::locks::Locks;
use crate::error::Error;
use crate::observe::{Listing, networks};
use crate::service::{host, listen_ip, on};

/// Only this project shows the interfaces of a member.
const PROJECT: &str = "default";

const CACHE_TTL: Duration = Duration::from_secs(60);

/// Caches the uplink by member and declared parent, so that a plan's number of requests doesn't grow with the number of
/// apps.
pub(super) type Cache = Locks<Mutex<Option<(Instant, Option<Uplink>)>>>;

/// Returns the uplinks of the machines that answer. `parent` is the declared interface.
pub async fn all(
    cluster: &Cluster,
    listing: &Listing,
    parent: Option<&str>,
) -> Result<Uplinks, Error> {
    let online = listing
        .members
        .iter()
        .filter(|one| one.status == MemberStatus::Online);
    let machines = online.map(|one| (&one.name, Some(one.name.clone())));
    let mut found = BTreeMap::new();
    for (name, member) in
        Vec::from_iter(machines.chain(listing.standalone.iter().map(|name| (name, None))))
    {
        match of(cluster, listing, &member, parent).await {
            Err(error) if error.is_unanswered() || error.is_unavailable() => {}
            uplink => found.extend([(name.clone(), uplink?)]),
        }
    }
    Ok(found)
}

pub(crate) async fn of(
    cluster: &Cluster,
    listing: &Listing,
    member: &Option<String>,
    parent: Option<&str>,
) -> Result<Option<Uplink>, Error> {
    let mut cached = cluster
        .shared::<super::Shared>()
        .uplinks
        .of(&format!("{member:?} {parent:?}"))
        .lock_owned()
        .await;
    if let Some((_, uplink)) = cached.as_ref().filter(|(at, _)| at.elapsed() < CACHE_TTL) {
        return Ok(uplink.clone());
    }
    let address = own_address(cluster, listing, member).await?;
    let is_wanted = |uplink: &Uplink| {
        parent.is_some()
            || uplink
                .address
                .is_some_and(|one| Some(one.addr()) == address)
    };
    let mut found = None;
    for (device, candidate) in candidates(cluster, member, parent).await? {
        let state = match cluster
            .client
            .send(on(network::state(PROJECT, &device), member))
            .await
        {
            Err(error) if error.is_not_found() => continue,
            state => state?,
        };
        found = Some(with_state(candidate, &state, address)).filter(is_wanted);
        if found.is_some() {
            break;
        }
    }
    *cached = Some((Instant::now(), found.clone()));
    Ok(found)
}

/// Returns the address on which a member forwards.
pub(crate) async fn own_address(
    cluster: &Cluster,
    listing: &Listing,
    member: &Option<String>,
) -> Result<Option<Ipv4Addr>, Error> {
    match member
        .as_ref()
        .and_then(|name| listen_ip(listing.urls.get(name)?))
    {
        Some(address) => Ok(Some(address)),
        None => host::address(cluster, &networks::known(cluster).await?, member).await,
    }
}

/// Returns the possible uplinks, each with the device that has its addresses.
async fn candidates(
    cluster: &Cluster,
    member: &Option<String>,
    parent: Option<&str>,
) -> Result<Vec<(String, Uplink)>, Error> {
    if let Some(mut interfaces) = host::os_interfaces(cluster, member).await? {
        interfaces.retain(|one| {
            one.r#type != "wireguard" && parent.is_none_or(|parent| parent == one.name)
        });
        let candidate = |one: incus::os::Interface| {
            let device = one.device();
            let uplink = Uplink {
                is_bridge: device != one.name,
                has_strict_hwaddr: one.has_strict_hwaddr,
                name: one.name,
                ..Uplink::default()
            };
            (device, uplink)
        };
        return Ok(interfaces.into_iter().map(candidate).collect());
    }
    let names = match parent {
        Some(parent) => vec![parent.to_owned()],
        None => {
            cluster
                .client
                .send(on(network::names(PROJECT), member))
                .await?
        }
    };
    Ok(names
        .into_iter()
        .map(|name| {
            (
                name.clone(),
                Uplink {
                    name,
                    ..Uplink::default()
                },
            )
        })
        .collect())
}

fn with_state(uplink: Uplink, state: &NetworkState, own: Option<Ipv4Addr>) -> Uplink {
    let addresses = state.addresses.iter().filter_map(|one| {
        format!("{}/{}", one.address, one.netmask)
            .parse::<Ipv4Net>()
            .ok()
    });
    Uplink {
        is_bridge: uplink.is_bridge || !state.bridge.upper_devices.is_empty(),
        address: addresses.min_by_key(|one| Some(one.addr()) != own),
        mtu: state.mtu,
        ..uplink
    }
}
