//! Reads the cluster facts that `domain_workloads::preflight` checks before a revision is published. The number of requests
//! doesn't grow with the number of instances.

mod dry_run;
pub(crate) mod mounts;

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::sync::Arc;

use domain_fleet::facts::{ClusterInstance, Facts, Pool, ServerInfo};
use domain_fleet::observation::edits::Edits;
use domain_fleet::observation::network::Bridge;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::AppSpec;
use domain_spec::app::device::Devices;
use domain_spec::app::noun::Noun;
use domain_spec::value::issue::Issue;
use domain_workloads::{adoption, preflight, rollout};
use incus::{cluster, instance, network, profile, project, storage};

use crate::cluster::Cluster;
use crate::cluster::single_flight::SingleFlight;
use crate::context::clock;
use crate::error::{Error, RolloutError};
use crate::observe::{self, Listing};
use crate::service::Survey;
use crate::stack;

/// For a change that replaces all workloads anyway.
pub(crate) const NO_EDITS: &BTreeMap<String, Edits> = &BTreeMap::new();

/// Returns all issues that prevent applying `spec`. Changes no workload.
pub(crate) async fn check(
    cluster: &Cluster,
    spec: &AppSpec,
    noun: Noun,
    (work, edits): (&RolloutRecord, &BTreeMap<String, Edits>),
    facts: &Facts,
    listing: &Listing,
) -> Result<Vec<Issue>, Error> {
    let mut observation = listing.of_app(&spec.name, work);
    observation.edits.clone_from(edits);
    let mut observation = observation.with_edits_marked();
    if !spec.adopts.is_empty() {
        let refused = |refused| {
            Error::Rollout(RolloutError::Adoption {
                app: spec.name.clone(),
                refused,
            })
        };
        let found = adoption::find_adoptable(&spec.name, &spec.adopts, &listing.instances)
            .map_err(refused)?;
        let after = adoption::forecast(spec, &found, &observation, clock::now());
        observation = after.map_err(refused)?.1;
    }
    let mut others = Vec::new();
    if spec.has_data() {
        (observation.volumes, others) = observe::volumes_and_others(cluster, &spec.name).await?;
    }
    facts.annotate(spec, &mut observation);
    super::hardware::annotate(cluster, spec, facts, &mut observation).await;
    let (spec, of_stack) =
        &Box::pin(stack::app::check(cluster, spec, noun, facts, &observation)).await?;
    let mut issues = preflight::check(spec, noun, facts, &observation, work);
    issues.retain(|issue| !stack::app::is_about_placement(spec, issue));
    issues.extend_from_slice(of_stack);
    issues.extend(Box::pin(crate::networking::check(cluster, spec, facts, listing)).await?);
    issues.extend(preflight::check_foreign_volumes(
        spec,
        facts,
        &observation,
        &others,
    ));
    if spec.service.is_some() && facts.project_config.is_some() {
        let survey = Box::pin(Survey::read(cluster)).await?;
        issues.extend(survey.check(cluster, spec).await);
    }
    let disputes = observation
        .disputes
        .iter()
        .filter(|one| one.stops_applies());
    issues.extend(disputes.map(|dispute| dispute.issue()));
    // The dry run and the mount probes create temporary objects, so they run only if the read-only checks pass.
    if issues.is_empty() {
        issues = dry_run::run(cluster, spec, facts, listing).await?;
        if !rollout::has_every_workload(spec, &observation) {
            issues.extend(mounts::check(cluster, spec, facts, &observation).await?);
        }
    }
    Ok(issues)
}

/// Reads the cluster's `Facts`, such as its pools, networks and profiles. Concurrent callers share one read.
pub(crate) async fn facts(cluster: &Cluster) -> Result<Arc<Facts>, Error> {
    cluster
        .shared::<SingleFlight<Facts>>()
        .read(read_facts(cluster))
        .await
}

/// Returns the cached `Facts`. Asks Incus only if the cache is empty or the last read has failed.
pub async fn known_facts(cluster: &Cluster) -> Result<Arc<Facts>, Error> {
    cluster
        .shared::<SingleFlight<Facts>>()
        .last_or_read(read_facts(cluster))
        .await
}

/// Reads the `Facts` again if the cached ones are older than `max_age`. Ignores an error.
pub(crate) async fn refresh_facts(cluster: &Cluster, max_age: core::time::Duration) {
    let cache = cluster.shared::<SingleFlight<Facts>>();
    if cache.last_within(max_age).await.is_none() {
        let _ = facts(cluster).await;
    }
}

/// Longest name of a storage volume, from Incus 6.0.5 on.
const VOLUME_NAME_LENGTH: usize = 64;

async fn read_facts(cluster: &Cluster) -> Result<Facts, Error> {
    let (limits, profiles, pools, groups, networks, instances) = tokio::try_join!(
        limits(cluster),
        list_profiles(cluster),
        pools(cluster),
        groups(cluster),
        observe::networks::list(cluster),
        instances(cluster),
    )?;
    let default_profile = profiles.iter().find(|one| one.name == "default");
    let devices = default_profile.map(|profile| &profile.devices);
    if let Some(pool) = domain_spec::app::pool::default(pools.keys().map(String::as_str), devices) {
        cluster.set_default_pool(pool);
    }
    let of_profile = |one: &profile::Profile| (one.name.clone(), one.config.clone());
    let server = server_info(cluster).await?;
    let is_ipv4_only = |one: &&network::Network| {
        let ipv6 = one.config.get("ipv6.address");
        one.managed
            && one.r#type == "bridge"
            && ipv6.is_none_or(|address| ["", "none"].contains(&address.as_str()))
    };
    Ok(Facts {
        project: cluster.project.clone(),
        project_config: limits,
        profile_config: profiles.iter().map(of_profile).collect(),
        profiles: profiles
            .into_iter()
            .map(|one| (one.name, one.devices))
            .collect(),
        volume_name_length: (server.version_numbers() >= [6, 0, 5]).then_some(VOLUME_NAME_LENGTH),
        pools,
        storage_pool: cluster.storage_pool().to_owned(),
        shared_pool: cluster.shared_pool.clone(),
        groups,
        subnets: networks
            .iter()
            .filter_map(|one| {
                Some((
                    one.name.clone(),
                    one.config.get("ipv4.address")?.parse().ok()?,
                ))
            })
            .collect(),
        dhcp_bridges: networks
            .iter()
            .filter(|one| one.is_managed_bridge() && Bridge::read(&one.config).is_some())
            .map(|one| one.name.clone())
            .collect(),
        ipv4_only_bridges: networks
            .iter()
            .filter(is_ipv4_only)
            .map(|one| one.name.clone())
            .collect(),
        networks: networks
            .iter()
            .map(|one| (one.name.clone(), one.r#type.clone()))
            .collect(),
        server,
        instances,
    })
}

/// Returns the version and the features of Incus, which are cached.
pub async fn server_info(cluster: &Cluster) -> Result<ServerInfo, Error> {
    let server = cluster.server().await?;
    Ok(ServerInfo {
        version: server.environment.server_version.clone(),
        extensions: server.api_extensions.iter().cloned().collect(),
        api_ports: ["core.https_address", "cluster.https_address"]
            .iter()
            .filter_map(|key| server.config.get(*key)?.rsplit_once(':')?.1.parse().ok())
            .collect(),
        is_clustered: server.environment.server_clustered,
        // Every member has a `cluster.https_address`, but Incus shows its config only to administrators.
        is_restricted: server.environment.server_clustered && server.config.is_empty(),
    })
}

type Keys = std::collections::BTreeMap<String, String>;
type Map<T> = std::collections::BTreeMap<String, T>;

async fn limits(cluster: &Cluster) -> Result<Option<Keys>, Error> {
    match cluster.client.send(project::get(&cluster.project)).await {
        Ok(project) => Ok(Some(project.config)),
        Err(error) if error.is_not_found() => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Lists the project's profiles. Returns an empty list if the project is missing, which a separate check reports.
async fn list_profiles(cluster: &Cluster) -> Result<Vec<profile::Profile>, Error> {
    match cluster.client.send(profile::list(&cluster.project)).await {
        Err(error) if error.is_not_found() => Ok(Vec::new()),
        profiles => Ok(profiles?),
    }
}

async fn pools(cluster: &Cluster) -> Result<Map<Pool>, Error> {
    let pools = cluster.client.send(storage::pools()).await?.into_iter();
    let pool = |pool: storage::Pool| {
        // "Unknown" counts as ready: it means that a member does not answer, and the rollout handles such members.
        let is_ready = !matches!(pool.status.as_str(), "Pending" | "Errored" | "Unavailable");
        let driver = pool.driver;
        (
            pool.name,
            Pool {
                driver,
                is_ready,
                has_refquota: pool
                    .config
                    .contains_key(domain_fleet::volume_config::POOL_REFQUOTA),
            },
        )
    };
    Ok(pools.map(pool).collect())
}

async fn groups(cluster: &Cluster) -> Result<Option<BTreeSet<String>>, Error> {
    if !cluster.server().await?.environment.server_clustered {
        return Ok(None);
    }
    let groups = cluster.client.send(cluster::group::list()).await?;
    Ok(Some(groups.into_iter().map(|group| group.name).collect()))
}

/// Returns `facts` with the instances as they are now. The other facts take Incus ten times as long.
pub(crate) async fn with_current_instances(
    cluster: &Cluster,
    facts: &Facts,
) -> Result<Facts, Error> {
    Ok(Facts {
        instances: cluster
            .shared::<SingleFlight<Vec<ClusterInstance>>>()
            .read(instances(cluster))
            .await?
            .to_vec(),
        ..facts.clone()
    })
}

async fn instances(cluster: &Cluster) -> Result<Vec<ClusterInstance>, Error> {
    let instances = cluster.client.send(instance::list_everywhere()).await?;
    let neighbour = |one: instance::Instance| ClusterInstance {
        is_vm: one.r#type == "virtual-machine",
        is_stopped: one.status == "Stopped",
        devices: devices(&one),
        limits: limits_of(&one),
        // A standalone server reports the location "none".
        member: Some(one.location).filter(|place| !place.is_empty() && place != "none"),
        name: one.name,
        project: one.project,
    };
    Ok(instances.into_iter().map(neighbour).collect())
}

/// Returns the `limits.*` keys of an instance, including those from its profiles.
fn limits_of(instance: &instance::Instance) -> Keys {
    let config = instance.expanded_config.iter().flatten();
    let limits = config.filter(|(key, _)| key.starts_with("limits."));
    let limits = limits.map(|(key, limit)| (key.clone(), limit.clone()));
    limits.collect()
}

/// Returns the devices of an instance. Fills in the MAC addresses that Incus has generated.
fn devices(instance: &instance::Instance) -> Devices {
    let mut devices = instance.expanded_devices.clone().unwrap_or_default();
    for (name, device) in &mut devices {
        let config = instance.config.as_ref();
        let chosen = config.and_then(|config| config.get(&format!("volatile.{name}.hwaddr")));
        if let Some(chosen) = chosen {
            let setting = device.entry("hwaddr".to_owned());
            setting.or_insert_with(|| chosen.clone());
        }
    }
    devices
}

/// Returns the members on which Incus ignores `limits.memory` of a container.
pub async fn without_memory_controller(cluster: &Cluster) -> Result<Vec<String>, Error> {
    let request = incus::warning::without_memory_controller();
    Ok(cluster.client.send(request).await?)
}
