//! Reads the state of a machine and then of the cluster, so that a machine that has just joined is in the member list.
//! A server that doesn't answer is reported as unknown, never as empty.

use core::time::Duration;
use std::collections::BTreeMap;

use domain::app::spec::key;
use domain::member::declared::parse_address;
use domain::member::document::MemberEntry;
use domain::member::observation::{
    Candidate, Cluster as ObservedCluster, Member, MemberKey, MemberServer, Observation,
    PendingToken, Pool, Roles, Server as Machine, Status, System, TrustKind, TrustedCertificate,
    Version, Volume,
};
use domain::member::os::OsSettings;
use domain::member::os::Section;
use domain::member::pending::JoinRecord;
use domain::member::spec::{Address, MemberSpec};
use futures_util::future::{join_all, try_join_all};
use incus::certificate_store;
use incus::cluster::{self, group, join, token};
use incus::instance::Instance;
use incus::operation::{self, Progress};
use incus::server::{self, Server};
use incus::storage::{self, volume};
use incus::{Client, Endpoint, Fingerprint, Limits, instance, network, os};

use super::attempts::Attempts;
use crate::cluster::Cluster;
use crate::error::{Error, StepError};
use crate::store;

/// Short timeouts, because a single machine answers promptly or not at all.
const LIMITS: Limits = Limits {
    next_endpoint: Duration::from_secs(2),
    health_check: Duration::from_secs(10),
    wait_slice: Duration::from_secs(30),
    event_silence: Duration::from_secs(35),
};

/// The API extension that lets a server store its logs in a volume.
const LOGS_EXTENSION: &str = "daemon_storage_logs";

/// The names of the IncusOS applications that provide Incus.
const APPLICATIONS: [&str; 2] = ["incus", "incus-lts-7.0"];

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
                member.movable = Box::pin(crate::moves::movable(cluster, &spec.name)).await?;
            }
        }
    }
    let observation = Observation {
        cluster: view.as_ref().map(|view| view.seen.clone()),
        candidate,
    };
    Ok((observation, view))
}

/// Returns the agent app's `primary` attribute: the member on which the acting agent should run.
pub(super) async fn primary(cluster: &Cluster) -> Result<Option<String>, Error> {
    let fleet = store::read_fleet(cluster).await?;
    Ok(fleet
        .agent()
        .and_then(|(_, record)| record.spec()?.primary.clone()))
}

/// Returns a placeholder for a machine that was not contacted.
pub(super) fn unobserved() -> Candidate {
    Candidate::Unreachable("the machine was not contacted".to_owned())
}

/// Returns a client for the machine at `address`. If `server` is set, the machine's certificate must match it.
pub(super) fn machine(
    cluster: &Cluster,
    address: &Address,
    server: Option<Fingerprint>,
) -> Result<Client, Error> {
    let text = format!("https://{address}");
    let endpoint = Endpoint::parse(&text).map_err(|cause| {
        Error::Member(StepError::Address {
            address: text.clone(),
            cause,
        })
    })?;
    Ok(cluster.client.for_server(endpoint, server, LIMITS))
}

async fn candidate(cluster: &Cluster, address: &Address) -> Result<Candidate, Error> {
    // Use a new client each time, because a machine gets the cluster's certificate when it joins.
    let client = machine(cluster, address, None)?;
    match client.send(server::get()).await {
        Err(error) => Ok(
            match (error.untrusting_server(), error.server_without_database()) {
                (Some(fingerprint), _) => Candidate::Untrusting {
                    fingerprint: fingerprint.to_string(),
                },
                (None, Some(fingerprint)) => Candidate::NoDatabase {
                    fingerprint: fingerprint.to_string(),
                    why: error.to_string(),
                },
                (None, None) => Candidate::Unreachable(error.to_string()),
            },
        ),
        Ok(server) => match read_machine(&client, server).await {
            Ok(machine) => Ok(Candidate::Trusting(Box::new(machine))),
            // Treat a failed read as an unreachable machine: Incus may be restarting, as it does during a join.
            Err(error) => Ok(Candidate::Unreachable(error.to_string())),
        },
    }
}

async fn read_machine(client: &Client, server: Server) -> Result<Machine, incus::Error> {
    let fingerprint = client.cluster().map(|fingerprint| fingerprint.to_string());
    let operations = client.send(operation::list("default")).await?;
    // Detect a running bootstrap or join: only those operations have the key `cluster` in `resources`.
    let busy = operations.iter().any(|one| {
        let runs = one.class == "task" && one.progress() == Progress::Running;
        runs && one.resources.contains_key("cluster")
    });
    let key = |name: &str| {
        server
            .config
            .get(name)
            .filter(|value| !value.is_empty())
            .cloned()
    };
    let machine = Machine {
        fingerprint: fingerprint.unwrap_or_default(),
        name: server.environment.server_name.clone(),
        version: version(&server),
        clustered: server.environment.server_clustered,
        busy,
        cluster_address: key("cluster.https_address"),
        https_address: key("core.https_address"),
        ..Machine::default()
    };
    // Pools, networks and instances matter only before the machine joins.
    if machine.clustered || busy {
        Ok(machine)
    } else {
        with_resources(client, &server, machine).await
    }
}

async fn with_resources(
    client: &Client,
    server: &Server,
    machine: Machine,
) -> Result<Machine, incus::Error> {
    let (pools, networks, instances, system) = tokio::try_join!(
        client.send(storage::pools()),
        client.send(network::list("default")),
        client.send(instance::list_everywhere()),
        system(client, server),
    )?;
    let names = pools.into_iter().map(|pool| pool.name);
    let names: Vec<String> = names.collect();
    let volumes = names.iter().map(|pool| client.send(volume::list(pool)));
    let volumes = try_join_all(volumes).await?;
    let paths = names.iter().zip(volumes).flat_map(|(pool, volumes)| {
        let path = move |volume: volume::Volume| format!("{pool}/{}", volume.name);
        volumes.into_iter().map(path)
    });
    Ok(Machine {
        system,
        volumes: paths.collect(),
        pools: names.iter().cloned().collect(),
        networks: managed(networks).collect(),
        instances: instances.into_iter().map(|one| one.name).collect(),
        ..machine
    })
}

async fn system(client: &Client, server: &Server) -> Result<System, incus::Error> {
    let initialized = match initialized(client).await? {
        None if !is_incusos(server) => return Ok(System::Other),
        // An IncusOS machine that doesn't list the Incus application yet counts as not initialized. Treating it as
        // another system would run steps that break IncusOS.
        initialized => initialized.unwrap_or_default(),
    };
    Ok(System::IncusOs { initialized })
}

/// Whether IncusOS has finished applying the Incus seed. `None` if it lists no Incus application, or the system is not
/// IncusOS.
async fn initialized(client: &Client) -> Result<Option<bool>, incus::Error> {
    for name in APPLICATIONS {
        if let Some(application) = client.send(os::application(name)).await? {
            return Ok(Some(application.initialized));
        }
    }
    Ok(None)
}

fn is_incusos(server: &Server) -> bool {
    server.environment.os_name == "IncusOS"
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
    // A section that can't be read shows no drift, like a member that doesn't answer.
    join_all(view.seen.members.iter_mut().map(|member| {
        // The update section says whether a member reboots by itself.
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

fn member(listed: &cluster::Member, server: Option<&Server>) -> Member {
    let address = listed.url.strip_prefix("https://").unwrap_or(&listed.url);
    let roles = Roles::read(&listed.roles);
    Member {
        name: listed.server_name.clone(),
        address: parse_address(address).ok(),
        status: Status::read(&listed.status),
        votes: roles.votes,
        leads: roles.leads,
        abstains: roles.abstains,
        groups: listed.groups.iter().cloned().collect(),
        config: listed.config.clone(),
        failure_domain: listed.failure_domain.clone(),
        server: server.map(|server| MemberServer {
            version: version(server),
            incusos: is_incusos(server),
            initializing: false,
            os: OsSettings::default(),
            supports_logs_volume: server
                .api_extensions
                .iter()
                .any(|one| one == LOGS_EXTENSION),
            config: server.config.clone(),
        }),
        ..Member::default()
    }
}

fn version(server: &Server) -> Version {
    Version {
        text: server.environment.server_version.clone(),
        extensions: server.api_extensions.len(),
    }
}

fn managed(networks: Vec<network::Network>) -> impl Iterator<Item = String> {
    let managed = networks.into_iter().filter(|network| network.managed);
    managed.map(|network| network.name)
}

fn pool_of(pool: storage::Pool) -> Pool {
    Pool {
        created: pool.status == "Created",
        name: pool.name,
        driver: pool.driver,
        members: pool.locations.into_iter().collect(),
    }
}

fn volume_of(pool: &str, volume: volume::Volume) -> Volume {
    Volume {
        pool: pool.to_owned(),
        project: volume.project,
        name: volume.name,
        member: volume.location,
    }
}

fn trusted_of(one: certificate_store::TrustedCertificate) -> Option<TrustedCertificate> {
    let kind = match one.r#type.as_str() {
        "client" => TrustKind::Client,
        "server" => TrustKind::Server,
        "metrics" => TrustKind::Metrics,
        _ => return None,
    };
    Some(TrustedCertificate {
        name: one.name,
        kind,
        fingerprint: one.fingerprint,
    })
}

fn token_of(pending: token::Pending) -> PendingToken {
    PendingToken {
        operation: pending.operation.id,
        member: pending.server_name,
    }
}

fn key_of(key: join::MemberKey) -> MemberKey {
    MemberKey {
        entity: key.entity,
        name: key.name,
        key: key.key,
    }
}
