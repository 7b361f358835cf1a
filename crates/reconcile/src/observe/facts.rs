//! Reads the cluster's pools, networks, profiles and limits. The number of requests doesn't grow with the number of instances.

use crate::cluster::Cluster;
use crate::cluster::single_flight::SingleFlight;
use crate::error::Error;
use crate::observe;
use domain_fleet::facts::{ClusterInstance, Facts, Pool, ServerInfo};
use domain_fleet::observation::network::Bridge;
use domain_fleet::observation::port_owner::PortOwner;
use domain_spec::app::device::Devices;
use domain_spec::app::device::is_true;
use incus::{cluster, instance, network, profile, project, storage};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Reads the cluster's `Facts`, such as its pools, networks and profiles. Concurrent callers share one read.
pub(crate) async fn read(cluster: &Cluster) -> Result<Arc<Facts>, Error> {
    cluster
        .shared::<SingleFlight<Facts>>()
        .read(read_facts(cluster))
        .await
}

/// Returns the cached `Facts`. Asks Incus only if the cache is empty or the last read has failed.
pub async fn known(cluster: &Cluster) -> Result<Arc<Facts>, Error> {
    cluster
        .shared::<SingleFlight<Facts>>()
        .last_or_read(read_facts(cluster))
        .await
}

/// Reads the `Facts` again if the cached ones are older than `max_age`. Ignores an error.
pub(crate) async fn refresh(cluster: &Cluster, max_age: core::time::Duration) {
    let cache = cluster.shared::<SingleFlight<Facts>>();
    if cache.last_within(max_age).await.is_none() {
        let _ = read(cluster).await;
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
        routed_bridges: networks.iter().flat_map(routed_families).collect(),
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

/// Returns the name of a managed bridge with each IP version for which it has a subnet without NAT.
fn routed_families(network: &network::Network) -> impl Iterator<Item = (String, &'static str)> {
    let is_routed = |family: &&str| {
        let value = |key| network.config.get(&format!("{family}.{key}"));
        value("address").is_some_and(|address| address.contains('/'))
            && !value("nat").is_some_and(|text| is_true(text))
    };
    let families = ["ipv4", "ipv6"].into_iter().filter(is_routed);
    families.map(|family| (network.name.clone(), family))
}

/// Returns `facts` with a fresh list of instances. The other facts are reused, because Incus takes ten times as long to
/// return them.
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
        port_owner: one.config.as_ref().and_then(PortOwner::of),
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
