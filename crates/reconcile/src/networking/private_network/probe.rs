//! Probes whether the members can exchange the packets of a private network.

use core::time::Duration;
use std::collections::BTreeSet;
use std::sync::Arc;

use domain_fleet::store::private_network::Fault;
use domain_spec::bridge_name;
use domain_workloads::networking::probe::{self, Heartbeats, Side, deafness, diagnose};
use domain_workloads::networking::tunnels;
use futures_util::future::{join_all, try_join};
use futures_util::stream::{self, StreamExt as _};
use incus::network;
use tokio::time::{Instant, sleep, timeout};

use super::{PROJECT, own_networks, record};
use crate::cluster::Cluster;
use crate::context::Context;
use crate::error::Error;
use crate::networking::{hooks, uplink};
use crate::observe::Listing;
use crate::service::on;
use crate::snapshot::{Snapshot, read_basic};

/// A request to a member that is off hangs until Incus lists the member as offline.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The kernel sends three heartbeats in five seconds.
const LISTEN_TIME: Duration = Duration::from_secs(12);
const READ_INTERVAL: Duration = Duration::from_secs(1);

const CONCURRENCY: usize = 8;

/// Repairs a network for the agent, and records the faults that are left.
pub(crate) async fn check(context: &Context, name: &str) -> Result<(), Error> {
    let cluster = &context.cluster;
    let synced = super::sync(context, name).await;
    super::sweep(context).await;
    let snapshot = read_basic(cluster).await?;
    let Some(known) = snapshot
        .fleet
        .networks
        .get(name)
        .map(|record| &record.faults)
    else {
        return synced;
    };
    let mut found = faults(cluster, &snapshot, name).await;
    let suspects = BTreeSet::from_iter(
        found
            .iter()
            .filter(|one| !known.contains(one))
            .flat_map(|one| one.members.clone()),
    );
    if !suspects.is_empty() {
        for member in suspects {
            if let Err(error) = hooks::reload(context, &Some(member)).await {
                tracing::warn!("could not repair the tunnel: {}", error.describe());
            }
        }
        found = faults(cluster, &read_basic(cluster).await?, name).await;
    }
    if found != *known {
        record::update(context, name, |record, _| record.faults.clone_from(&found)).await?;
    }
    synced
}

/// Replaces the recorded faults in `snapshot` with those of a probe. Writes nothing.
pub async fn refresh(cluster: &Cluster, snapshot: &mut Snapshot) {
    let names = own_networks(cluster, &snapshot.fleet, |_| true);
    let found = join_all(Vec::from_iter(
        names.iter().map(|name| faults(cluster, snapshot, name)),
    ))
    .await;
    for (name, faults) in names.into_iter().zip(found) {
        Arc::make_mut(&mut snapshot.fleet)
            .networks
            .entry(name)
            .and_modify(|record| record.faults = faults);
    }
}

/// Probes each pair of members, and returns the faults. Skips a member whose Incus doesn't answer, because `status`
/// already reports that member.
async fn faults(cluster: &Cluster, snapshot: &Snapshot, name: &str) -> Vec<Fault> {
    let (bridge, listing) = (
        bridge_name::of_network(&cluster.project, name),
        &*snapshot.listing,
    );
    let members = probe::members(name, &snapshot.view(&cluster.project));
    if members.len() < 2 {
        return Vec::new();
    }
    let reads = Vec::from_iter(
        members
            .iter()
            .map(|member| timeout(TIMEOUT, side(cluster, listing, &bridge, member))),
    );
    let sides = Vec::from_iter(join_all(reads).await.into_iter().flatten().flatten());
    let mut pairs = Vec::new();
    for (index, one) in sides.iter().enumerate() {
        pairs.extend(sides[index + 1..].iter().map(|other| async move {
            let is_deaf = timeout(
                TIMEOUT,
                Box::pin(listen(cluster, listing, [&one.member, &other.member])),
            )
            .await
            .ok()??;
            diagnose([one, other], is_deaf)
        }));
    }
    let found: Vec<_> = stream::iter(pairs).buffered(CONCURRENCY).collect().await;
    found.into_iter().flatten().collect()
}

/// Returns whether each of two members misses the heartbeats of the other.
async fn listen(cluster: &Cluster, listing: &Listing, members: [&String; 2]) -> Option<[bool; 2]> {
    let [one, other] = members.map(|member| tunnels::member_address(listing.urls.get(member)?));
    let (device, began) = (&tunnels::heartbeat_device(one?, other?), Instant::now());
    let read = || {
        try_join(
            heartbeats(cluster, device, members[0]),
            heartbeats(cluster, device, members[1]),
        )
    };
    let first = read().await.ok()?;
    loop {
        sleep(READ_INTERVAL).await;
        let last = read().await.ok()?;
        let verdicts = deafness(first.into(), last.into());
        if !verdicts.contains(&None)
            || last.0.sent + last.1.sent == 0
            || began.elapsed() >= LISTEN_TIME
        {
            return Some(verdicts.map(Option::unwrap_or_default));
        }
    }
}

async fn heartbeats(cluster: &Cluster, device: &str, member: &str) -> Result<Heartbeats, Error> {
    let counters = match cluster
        .client
        .send(network::state(PROJECT, device).target(member))
        .await
    {
        Err(error) if error.is_not_found() => Default::default(),
        state => state?.counters,
    };
    // A packet that the sender's own firewall drops counts as an error there, which Incus doesn't show.
    Ok(Heartbeats {
        sent: counters.packets_sent,
        received: counters.packets_received,
    })
}

async fn side(
    cluster: &Cluster,
    listing: &Listing,
    bridge: &str,
    name: &str,
) -> Result<Side, Error> {
    let (member, device) = (&Some(name.to_owned()), tunnels::device(bridge));
    let state = |name| {
        cluster
            .client
            .send(on(network::state(PROJECT, name), member))
    };
    let outdated = tunnels::outdated(bridge, &listing.instances, &tunnels::members(&listing.urls));
    Ok(Side {
        member: name.to_owned(),
        has_tunnel: state(bridge).await?.bridge.upper_devices.contains(&device)
            && state(&device).await?.state == "up",
        uplink: uplink::of(cluster, listing, member, None).await?,
        is_outdated: outdated.iter().any(|one| one.member == *member),
    })
}
