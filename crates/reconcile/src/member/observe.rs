//! Reads the state of a machine and then of the cluster, so that a machine that has just joined is in the member list.
//! A server that doesn't answer is reported as unknown, never as empty.

mod convert;
mod machine;

use std::collections::BTreeMap;

use convert::{key_of, managed, member, pool_of, token_of, trusted_of, volume_of};
use domain_fleet::member::MemberSpec;
use domain_fleet::member::os::Section;
use domain_fleet::store::join::JoinRecord;
use domain_fleet::store::member::MemberEntry;
use domain_machines::member::observation::{
    Candidate, Cluster as ObservedCluster, Member, Observation, Status,
};
use domain_spec::app::key;
use futures_util::future::{join_all, try_join_all};
use incus::certificate_store;
use incus::cluster::{self, group, join, token};
use incus::instance::Instance;
use incus::server::{self, Server};
use incus::storage::{self, volume};
use incus::{Client, Fingerprint, instance, network};
pub(super) use machine::machine;
use machine::{candidate, initialized};

use super::attempts::Attempts;
use crate::cluster::Cluster;
use crate::error::Error;
use crate::store;

/// The observed state of a cluster, with extra details for display.
#[derive(Debug, Clone, Default)]
pub struct ClusterSnapshot {
    /// The cluster state from which `domain` decides how to join, repair or remove a member.
    pub seen: ObservedCluster,
    /// The members as Incus lists them, by name.
    pub members: BTreeMap<String, cluster::Member>,
    /// The certificate of the cluster.
    pub fingerprint: Option<Fingerprint>,
    /// The cluster's host name, if its certificate is signed by a certificate authority.
    pub host: Option<String>,
}

/// All members, with their entries in the fleet project.
#[derive(Debug, Clone, Default)]
pub struct MembersSnapshot {
    pub read_cluster: ClusterSnapshot,
    /// The entries of the members, by name.
    pub entries: BTreeMap<String, MemberEntry>,
    /// The progress of the joins that the agent makes or has made, by name.
    pub joins: BTreeMap<String, JoinRecord>,
}

/// Observes one member's machine and the cluster.
pub(super) async fn all(
    cluster: &Cluster,
    spec: &MemberSpec,
    attempts: &Attempts,
    may_evacuate: bool,
) -> Result<(Observation, Option<ClusterSnapshot>), Error> {
    let observed = Box::pin(once(cluster, spec, attempts, may_evacuate)).await;
    // Observe again if the first machine has formed the cluster meanwhile.
    if Box::pin(cluster.client.follow_first_use()).await {
        return Box::pin(once(cluster, spec, attempts, may_evacuate)).await;
    }
    observed
}

async fn once(
    cluster: &Cluster,
    spec: &MemberSpec,
    attempts: &Attempts,
    may_evacuate: bool,
) -> Result<(Observation, Option<ClusterSnapshot>), Error> {
    let candidate = candidate(cluster, &spec.address).await?;
    let mut view = read_cluster(cluster).await?;
    if let Some(view) = &mut view {
        add_instances(cluster, &mut view.seen).await?;
        initializing(&cluster.client, &mut view.seen).await?;
        attempts.annotate(&mut view.seen, &spec.name);
        if let Some(member) = view
            .seen
            .members
            .iter_mut()
            .find(|one| one.name == spec.name)
        {
            super::os::observe(cluster, member, spec.os.sections()).await?;
            if may_evacuate {
                member.movable =
                    Box::pin(crate::protection::moves::movable(cluster, &spec.name)).await?;
            }
        }
    }
    let observation = Observation {
        cluster: view.as_ref().map(|view| view.seen.clone()),
        candidate,
    };
    Ok((observation, view))
}

/// Returns a placeholder for a machine that was not contacted.
pub(super) fn unobserved() -> Candidate {
    Candidate::Unreachable("the machine was not contacted".to_owned())
}

/// Reads the cluster. `None` if no cluster seems to exist yet.
///
/// # Errors
/// If a clustered server fails during the read or has lost its database. An unreachable endpoint is an error only if
/// the cluster is already known, because the endpoint may then be a member.
pub async fn read_cluster(cluster: &Cluster) -> Result<Option<ClusterSnapshot>, Error> {
    let client = &cluster.for_members().client;
    let members = match client.send(cluster::members()).await {
        Ok(members) => members,
        Err(error) if error.is_no_cluster() => return Ok(None),
        // No cluster is known yet, so the endpoints may be machines that are still being installed.
        Err(error) if error.may_be_no_cluster() && client.cluster().is_none() => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let (servers, seen) = tokio::join!(servers(client, &members), shared(client));
    let mut seen = seen?;
    let listed = members.iter();
    seen.members = listed
        .map(|listed| member(listed, servers.get(&listed.server_name)))
        .collect();
    seen.fingerprint = client
        .cluster()
        .map(|one| one.to_string())
        .unwrap_or_default();
    Ok(Some(ClusterSnapshot {
        seen,
        fingerprint: client.cluster(),
        host: client.known_cluster().and_then(|known| known.host),
        members: members
            .into_iter()
            .map(|one| (one.server_name.clone(), one))
            .collect(),
    }))
}

/// Like [`read_cluster`], and also reads the members' entries and their settings of IncusOS.
pub async fn read_members(cluster: &Cluster) -> Result<Option<MembersSnapshot>, Error> {
    let Some(mut view) = read_cluster(cluster).await? else {
        return Ok(None);
    };
    let fleet = store::read_fleet(&cluster.for_members()).await?;
    let declared = |name: &String| {
        fleet
            .members
            .get(name)
            .and_then(|entry| Some(entry.spec.as_ref()?.os.sections()))
    };
    // Ignore errors: a section that can't be read shows no drift, just like a member that doesn't answer.
    join_all(view.seen.members.iter_mut().map(|member| {
        // Always read the update section, which says whether a member reboots by itself.
        let sections = declared(&member.name)
            .into_iter()
            .flatten()
            .chain([Section::Update])
            .collect();
        super::os::observe(cluster, member, sections)
    }))
    .await;
    Ok(Some(MembersSnapshot {
        read_cluster: view,
        joins: fleet.joins.clone(),
        entries: fleet.members.clone(),
    }))
}

/// Adds the instances of each member. A refresh skips this, because the list request hangs while a member is
/// unreachable.
async fn add_instances(cluster: &Cluster, seen: &mut ObservedCluster) -> Result<(), Error> {
    let instances = cluster.client.send(instance::list_everywhere()).await?;
    for member in &mut seen.members {
        let here = instances.iter().filter(|one| one.location == member.name);
        let (workloads, others): (Vec<_>, Vec<_>) =
            here.partition(|one| belongs_to(one, &cluster.project, &member.name));
        let name = |one: &&Instance| {
            if one.project == cluster.project {
                one.name.clone()
            } else {
                format!("{} (project {})", one.name, one.project)
            }
        };
        let names = |set: Vec<&Instance>| set.iter().map(name).collect();
        (member.workloads, member.instances) = (names(workloads), names(others));
    }
    Ok(())
}

/// Whether an instance is the workload of a per-node app for `member`.
fn belongs_to(instance: &Instance, project: &str, member: &str) -> bool {
    let key = |name: &str| instance.config.as_ref()?.get(name).map(String::as_str);
    instance.project == project && key(key::APP).is_some() && key(key::NODE) == Some(member)
}

/// If the cluster has one member and it runs IncusOS, records whether that member is still applying its seed.
async fn initializing(client: &Client, seen: &mut ObservedCluster) -> Result<(), Error> {
    if let [
        Member {
            server: Some(server),
            ..
        },
    ] = seen.members.as_mut_slice()
        && server.incusos
    {
        server.initializing = initialized(client).await? != Some(true);
    }
    Ok(())
}

/// Reads the server information of each member. Skips offline members, whose requests would block.
async fn servers(client: &Client, members: &[cluster::Member]) -> BTreeMap<String, Server> {
    let answers = |member: &&cluster::Member| Status::read(&member.status) != Status::Offline;
    let ask = |member: &cluster::Member| {
        let name = member.server_name.clone();
        async move {
            let server = client.send(server::get().target(&name)).await;
            Some((name, server.ok()?))
        }
    };
    let asked = members.iter().filter(answers).map(ask);
    join_all(asked).await.into_iter().flatten().collect()
}

/// Reads the cluster-wide pools, networks, groups, volumes, certificates and tokens.
async fn shared(client: &Client) -> Result<ObservedCluster, incus::Error> {
    let (pools, networks, groups, trusted, tokens, own) = tokio::try_join!(
        client.send(storage::pools()),
        client.send(network::list("default")),
        client.send(group::list()),
        client.send(certificate_store::list()),
        client.send(token::pending()),
        client.send(join::get()),
    )?;
    let local = pools.iter().filter(|pool| pool.status == "Created");
    let volumes = local.map(|pool| async move {
        let volumes = client.send(volume::list(&pool.name)).await?;
        Ok::<_, incus::Error>(
            volumes
                .into_iter()
                .map(|one| volume_of(&pool.name, one))
                .collect::<Vec<_>>(),
        )
    });
    let volumes = try_join_all(volumes).await?;
    Ok(ObservedCluster {
        groups: groups.into_iter().map(|group| group.name).collect(),
        pools: pools.into_iter().map(pool_of).collect(),
        networks: managed(networks).collect(),
        // Volumes of shared pools have no member.
        volumes: volumes
            .into_iter()
            .flatten()
            .filter(|one| !one.member.is_empty())
            .collect(),
        trusted: trusted.into_iter().filter_map(trusted_of).collect(),
        tokens: tokens.into_iter().map(token_of).collect(),
        member_keys: own.member_config.into_iter().map(key_of).collect(),
        ..ObservedCluster::default()
    })
}
