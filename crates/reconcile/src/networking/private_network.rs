//! Creates, repairs and destroys private networks, which span all members with a bridge and a VXLAN tunnel on each.
//! Each call may be interrupted, and the next one continues.

pub mod probe;
mod record;

use std::collections::BTreeSet;

use domain_fleet::observation::{MemberStatus, Power};
use domain_fleet::store::entry::Kind;
use domain_fleet::store::private_network::{NetworkRecord, Phase};
use domain_spec::bridge_name::{self, network_owner};
use domain_spec::private_network::NetworkSpec;
use domain_spec::value::issue::Issue;
use domain_workloads::networking::admit::{Surroundings, check_is_new};
use domain_workloads::networking::tunnels;
use futures_util::future::{BoxFuture, join_all};
use incus::network;

use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::{Error, ignore_not_found};
use crate::networking::{edit_config, hooks, uplink};
use crate::observe::{Listing, facts};
use crate::service::{bridge, on};
use crate::snapshot::{Snapshot, read_basic};
use crate::store;
use crate::store::series;

pub(crate) use record::{assign, reserve};

/// Only this project can have bridges.
const PROJECT: &str = "default";

/// Returns the record that a new network would get, or why it can't be created. Changes nothing.
pub async fn admit(
    cluster: &Cluster,
    spec: &NetworkSpec,
    snapshot: &Snapshot,
) -> Result<Result<NetworkRecord, Vec<Issue>>, Error> {
    let facts = facts::known(cluster).await?;
    let uplinks = match uplink::all(cluster, &snapshot.listing, None).await {
        // `admit` refuses a restricted project with a better message.
        Err(Error::Incus(error)) if error.status() == Some(403) => Default::default(),
        uplinks => uplinks?,
    };
    let surroundings = Surroundings {
        fleet: &snapshot.fleet,
        facts: &facts,
        members: &snapshot.listing.members,
        urls: &snapshot.listing.urls,
        uplinks,
    };
    Ok(surroundings.admit(spec))
}

/// Creates a network for the configuration `owner`.
pub async fn create(
    context: &Context,
    spec: &NetworkSpec,
    owner: &str,
) -> Result<NetworkRecord, Error> {
    let (cluster, name) = (&context.cluster, &spec.name);
    // Hold the lock, so that the next network to be created sees this one's subnet.
    let _only_writer = cluster
        .shared::<crate::networking::Shared>()
        .records
        .lock()
        .await;
    let snapshot = retry_transient(|| read_basic(cluster)).await?;
    retry_transient(|| facts::read(cluster)).await?;
    let before = snapshot
        .fleet
        .readable_network(name)
        .map_err(Error::refused)?;
    Error::unless_empty(name, Vec::from_iter(check_is_new(name, before)))?;
    let admitted = retry_transient(|| admit(cluster, spec, &snapshot)).await?;
    let mut record = admitted.map_err(|issues| Error::Preflight {
        app: name.clone(),
        issues,
    })?;
    owner.clone_into(&mut record.owner);
    if before.is_some_and(|before| before.mtu != record.mtu) {
        delete_bridge(context, name, &snapshot.listing).await?;
    }
    let mut latest = series::latest(&snapshot.fleet, Kind::Network, name);
    series::write(context, &mut latest, &record).await?;
    retry_transient(|| create_bridge(context, name, &record, &snapshot.listing)).await?;
    record.phase = Phase::Active;
    series::write(context, &mut latest, &record).await?;
    Ok(record)
}

async fn create_bridge(
    context: &Context,
    name: &str,
    record: &NetworkRecord,
    listing: &Listing,
) -> Result<(), Error> {
    bridge::create(
        &context.cluster,
        &network_owner(name),
        &tunnels::bridge_config(record.mtu),
        &listing.members,
    )
    .await?;
    for member in online(listing) {
        keep_tunnel(&Fence::new(context), name, &member).await?;
    }
    Ok(())
}

/// Keeps Incus from deleting the tunnel on a member. A member that has joined later lacks that setting.
pub(crate) async fn keep_tunnel(
    fence: &Fence<'_>,
    name: &str,
    member: &Option<String>,
) -> Result<(), Error> {
    let cluster = fence.cluster();
    let name = &bridge_name::of_network(&cluster.project, name);
    let bridge = cluster
        .client
        .send(on(network::get(PROJECT, name), member))
        .await?;
    match tunnels::member_change(name, &bridge.config).filter(|_| member.is_some()) {
        Some(change) => {
            fence
                .send(on(
                    network::patch(PROJECT, name, &bridge.description, &change),
                    member,
                ))
                .await
        }
        None => Ok(()),
    }
}

/// Creates a missing bridge, and connects exactly the cluster's current members.
pub async fn sync(context: &Context, name: &str) -> Result<(), Error> {
    let cluster = &context.cluster;
    let Snapshot { fleet, listing, .. } = &read_basic(cluster).await?;
    let Some(record) = fleet
        .networks
        .get(name)
        .filter(|one| one.phase != Phase::Creating)
    else {
        return Ok(());
    };
    let members = tunnels::members(&listing.urls);
    let outdated = tunnels::outdated(
        &bridge_name::of_network(&cluster.project, name),
        &listing.instances,
        &members,
    );
    // Only an apply recreates a missing bridge, because the agent's read may predate a destroy.
    if context.agent().is_none() && record.phase == Phase::Active || !outdated.is_empty() {
        create_bridge(context, name, record, listing).await?;
    }
    // Update the hooks stored on the workloads last, because outdated ones tell the next process that work is left.
    let running = outdated.iter().filter(|one| one.power != Power::Stopped);
    let reloads = Vec::from_iter(
        BTreeSet::from_iter(running.map(|one| &one.member))
            .into_iter()
            .map(|member| hooks::reload(context, member)),
    );
    join_all(reloads)
        .await
        .into_iter()
        .collect::<Result<(), Error>>()?;
    for workload in outdated {
        ignore_not_found(
            edit_config(&Fence::new(context), &workload.name, |_, config| {
                tunnels::with_members(config, &members)
            })
            .await,
        )?;
    }
    Ok(())
}

/// Repairs a network for an apply. This also cancels an interrupted destroy.
pub async fn repair(context: &Context, name: &str) -> Result<(), Error> {
    record::update(context, name, |record, _| record.phase = Phase::Active).await?;
    retry_transient(|| sync(context, name)).await
}

/// Syncs all networks after a member has joined or left. Only logs a failure, which the next plan shows.
pub(crate) fn follow_members(context: &Context) -> BoxFuture<'_, ()> {
    Box::pin(async move {
        let context = &context.with_cluster(context.cluster.for_members());
        let Some(fleet) = store::last_fleet(&context.cluster).await else {
            return;
        };
        for name in own_networks(&context.cluster, &fleet, |_| true) {
            if let Err(error) = retry_transient(|| sync(context, &name)).await {
                tracing::warn!(
                    "the private network {name} has outdated members: {}",
                    error.describe()
                );
            }
        }
    })
}

/// Destroys the network of the configuration `owner`. Returns the apps and jobs that still use it, and so delay its
/// deletion.
pub async fn destroy(context: &Context, name: &str, owner: &str) -> Result<Vec<String>, Error> {
    record::update(context, name, |record, _| {
        if record.owner == owner {
            record.phase = Phase::Terminating;
        }
    })
    .await?;
    retry_transient(|| finalize(context, name)).await
}

/// Deletes a destroyed network unless apps or jobs still use it, and returns those.
async fn finalize(context: &Context, name: &str) -> Result<Vec<String>, Error> {
    let _only_writer = context
        .cluster
        .shared::<crate::networking::Shared>()
        .records
        .lock()
        .await;
    let Snapshot { fleet, listing, .. } = &read_basic(&context.cluster).await?;
    if fleet
        .networks
        .get(name)
        .is_none_or(|one| one.phase != Phase::Terminating)
    {
        return Ok(Vec::new());
    }
    let users = Vec::from_iter(fleet.network_users(name).map(str::to_owned));
    if users.is_empty() {
        delete_bridge(context, name, listing).await?;
        series::clear(
            &context.cluster,
            &series::latest(fleet, Kind::Network, name),
        )
        .await?;
    }
    Ok(users)
}

/// Deletes the destroyed networks that have lost their last user. Only logs a failure, because the next change tries again.
pub(crate) fn sweep(context: &Context) -> BoxFuture<'_, ()> {
    Box::pin(async move {
        let Some(fleet) = store::last_fleet(&context.cluster).await else {
            return;
        };
        for name in own_networks(&context.cluster, &fleet, |one| {
            one.phase == Phase::Terminating
        }) {
            if let Err(error) = finalize(context, &name).await {
                tracing::warn!("the private network {name} stays: {}", error.describe());
            }
        }
    })
}

async fn delete_bridge(context: &Context, name: &str, listing: &Listing) -> Result<(), Error> {
    let (cluster, fence) = (&context.cluster, Fence::new(context));
    if bridge::is_blocked(listing) {
        return Err(Error::refused("Incus deletes a bridge only while all members are online. Start or remove the offline member".to_owned()));
    }
    fence.check_now().await?;
    // Delete the bridge first. Incus refuses while an instance has a NIC on it, and the tunnel must then stay too.
    bridge::try_delete(cluster, &network_owner(name)).await?;
    let (removal, members) = (
        [tunnels::removal_hook(&bridge_name::of_network(
            &cluster.project,
            name,
        ))],
        online(listing),
    );
    let runs = Vec::from_iter(
        members
            .iter()
            .map(|member| hooks::run(&fence, member, &removal)),
    );
    join_all(runs).await.into_iter().collect()
}

fn own_networks(
    cluster: &Cluster,
    fleet: &store::Fleet,
    matches: fn(&NetworkRecord) -> bool,
) -> Vec<String> {
    let own = fleet
        .networks
        .iter()
        .filter(|(_, one)| one.project == cluster.project && matches(one));
    own.map(|(name, _)| name.clone()).collect()
}

/// Returns the online members, or `None` for a single server.
pub(super) fn online(listing: &Listing) -> Vec<Option<String>> {
    let members = listing
        .members
        .iter()
        .filter(|one| one.status == MemberStatus::Online);
    members
        .map(|one| Some(one.name.clone()))
        .chain(listing.members.is_empty().then_some(None))
        .collect()
}
