//! Finds out whether the members have the kernel module `br_netfilter`.

use core::time::Duration;
use std::net::Ipv4Addr;

use domain_fleet::observation::network::Network;
use incus::network::forward::{self, ForwardPut};
use incus::{Request, network, os};
use tokio::time::{Instant, sleep};

use super::on;
use crate::cluster::Cluster;
use crate::context::retry::retry_transient;
use crate::error::Error;

/// The dummy address of RFC 7600, which gets no traffic.
const PROBE_ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 0, 8);

/// A probe forward that exists for this long counts as left over from an interrupted apply.
const PROBE_TIMEOUT: Duration = Duration::from_secs(15);

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The reason why workloads can't reach services on their own bridge and member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoNetfilter {
    /// IncusOS never loads `br_netfilter`, and Incus doesn't warn there.
    IncusOs,
    /// Incus warns that these members lack `br_netfilter`. It warns only on a member that has a network forward.
    Members(Vec<String>),
}

/// Returns `None` if the members have `br_netfilter`, or if Incus doesn't say.
pub async fn without_netfilter(cluster: &Cluster) -> Option<NoNetfilter> {
    let client = &cluster.client;
    match tokio::join!(
        client.send(os::environment()),
        client.send(network::without_netfilter())
    ) {
        (Ok(Some(_)), _) => Some(NoNetfilter::IncusOs),
        (_, Ok(members)) if !members.is_empty() => Some(NoNetfilter::Members(members)),
        _ => None,
    }
}

/// Whether a member lacks `br_netfilter`. Unlike [`without_netfilter`], this also covers members without a forward. It
/// creates a temporary forward for that, so a plan must not call it.
pub(super) async fn is_missing(
    cluster: &Cluster,
    seen: &Network,
    bridge: &str,
) -> Result<bool, Error> {
    match retry_transient(|| probe_members(cluster, seen, bridge)).await {
        Err(error) if !error.is_unanswered() => {
            tracing::warn!("the check for br_netfilter failed: {}", error.describe());
            Ok(without_netfilter(cluster).await.is_some())
        }
        result => result,
    }
}

async fn probe_members(cluster: &Cluster, seen: &Network, bridge: &str) -> Result<bool, Error> {
    let client = &cluster.client;
    if client.send(os::environment()).await?.is_some() {
        return Ok(true);
    }
    // A client that may not read warnings fails here, before it has written anything.
    client.send(network::without_netfilter()).await?;
    for member in seen.hosts.keys() {
        probe(cluster, bridge, member).await?;
    }
    Ok(!client.send(network::without_netfilter()).await?.is_empty())
}

/// Creates and deletes a forward without ports. That makes Incus check for the module, and its warning outlasts the
/// forward.
async fn probe(cluster: &Cluster, bridge: &str, member: &Option<String>) -> Result<(), Error> {
    let (project, address) = (&cluster.project, &PROBE_ADDRESS.to_string());
    let empty = ForwardPut {
        description: "homelab checks for br_netfilter with this forward, and deletes it."
            .to_owned(),
        ..ForwardPut::default()
    };
    let _writing = cluster
        .shared::<super::Shared>()
        .lock_forwards(member)
        .await;
    let create = on(forward::create(project, bridge, address, &empty), member);
    let is_created = is_accepted(cluster, create).await?;
    if is_created || is_left_behind(cluster, bridge, member).await? {
        let delete = on(forward::delete(project, bridge, address), member);
        is_accepted(cluster, delete).await?;
    }
    Ok(())
}

/// Waits until another apply has deleted its probe. Returns `true` if the probe stays, as after a killed apply.
///
/// Incus stores a forward first, and then checks the module only if the forward still exists. An early delete would
/// therefore hide the warning from both applies.
async fn is_left_behind(
    cluster: &Cluster,
    bridge: &str,
    member: &Option<String>,
) -> Result<bool, Error> {
    let began = Instant::now();
    while began.elapsed() < PROBE_TIMEOUT {
        let get = forward::get(&cluster.project, bridge, &PROBE_ADDRESS.to_string());
        match cluster.client.send(on(get, member)).await {
            Ok(_) => sleep(POLL_INTERVAL).await,
            Err(error) if error.is_not_found() => return Ok(false),
            Err(error) => return Err(error.into()),
        }
    }
    Ok(true)
}

/// Sends a request, and returns `false` if Incus refuses it. A transient error stays an error.
async fn is_accepted<T>(cluster: &Cluster, request: Request<T>) -> Result<bool, Error> {
    match cluster.client.send(request).await.map_err(Error::from) {
        Err(error) if error.is_transient() => Err(error),
        result => Ok(result.is_ok()),
    }
}
