//! Reads the Incus networks with as little load as possible. For each network that it returns, Incus searches all
//! profiles for users, and a fleet has hundreds of profiles. Each app or stack may have its own bridge, so those
//! bridges are read from the kernel's state instead.

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use domain_spec::bridge_name;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use incus::network::{self, Network, NetworkState};
use tokio::sync::Mutex;

use crate::cluster::Cluster;
use crate::cluster::single_flight::SingleFlight;
use crate::error::Error;

const CONCURRENT_READS: usize = 8;

/// The maximum age of the cached list. A process that receives no events sees an edit of a network after this time at
/// the latest.
const MAX_AGE: Duration = Duration::from_secs(300);

#[derive(Default)]
struct Shared {
    list: SingleFlight<Listed>,
    names: Mutex<Vec<String>>,
    /// How many changes of the networks this process has noticed.
    changes: AtomicU64,
}

struct Listed {
    networks: Arc<Vec<Network>>,
    /// [`Shared::changes`] before the request.
    changes: u64,
}

impl Cluster {
    /// Makes the next read list the networks again, because an event has reported a change.
    pub fn forget_networks(&self) {
        self.shared::<Shared>()
            .changes
            .fetch_add(1, Ordering::SeqCst);
    }
}

/// Lists the project's networks with all their settings, which takes seconds in a large fleet.
pub(crate) async fn complete(cluster: &Cluster) -> Result<Vec<Network>, Error> {
    match cluster.client.send(network::list(&cluster.project)).await {
        Err(error) if error.is_not_found() => Ok(Vec::new()),
        networks => Ok(networks?),
    }
}

/// Reads the networks of `project`. The config of an app's or a stack's own bridge has only its addresses.
/// Returns an empty list if the project is missing, which a separate check reports.
pub(crate) async fn of_project(cluster: &Cluster, project: &str) -> Result<Vec<Network>, Error> {
    let names = match cluster.client.send(network::names(project)).await {
        Err(error) if error.is_not_found() => Vec::new(),
        names => names?,
    };
    let reads = names
        .into_iter()
        .map(|name| read_one(cluster, project, name));
    let reads = stream::iter(Vec::from_iter(reads)).buffered(CONCURRENT_READS);
    let networks: Vec<Option<Network>> = reads.try_collect().await?;
    Ok(networks.into_iter().flatten().collect())
}

async fn read_one(
    cluster: &Cluster,
    project: &str,
    name: String,
) -> Result<Option<Network>, Error> {
    // For the bridge of an app or a stack, try the kernel's state first. That fails on a member that is evacuated or
    // starting, where the bridge is down.
    if bridge_name::is_of_apps(&name)
        && let Ok(state) = cluster.client.send(network::state(project, &name)).await
        && let Some(config) = addresses(&state)
    {
        return Ok(Some(Network {
            name,
            r#type: "bridge".to_owned(),
            managed: true,
            status: "Created".to_owned(),
            config,
            ..Network::default()
        }));
    }
    match cluster.client.send(network::get(project, &name)).await {
        Ok(network) => Ok(Some(network)),
        // Skip a network that Incus can't describe, as its own list does. An example is a tunnel whose type Incus can't
        // determine without Open vSwitch.
        Err(error) if error.status().is_some_and(|status| status != 503) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Returns the keys `ipv4.address` and `ipv6.address` of a bridge, or `None` if it has no IPv4 address.
fn addresses(state: &NetworkState) -> Option<BTreeMap<String, String>> {
    let entry = |key: &str, family: &str| {
        let mut global = state.addresses.iter().filter(|one| one.scope == "global");
        let one = global.find(|one| one.family == family)?;
        Some((key.to_owned(), format!("{}/{}", one.address, one.netmask)))
    };
    let mut config = BTreeMap::from([entry("ipv4.address", "inet")?]);
    config.extend(entry("ipv6.address", "inet6"));
    Some(config)
}

/// Like [`of_project`], for the cluster's project. Concurrent callers share one read.
pub(crate) async fn list(cluster: &Cluster) -> Result<Arc<Vec<Network>>, Error> {
    let shared = cluster.shared::<Shared>();
    let read = async {
        let changes = shared.changes.load(Ordering::SeqCst);
        let networks = Box::pin(of_project(cluster, &cluster.project)).await?;
        Ok::<_, Error>(Listed {
            networks: Arc::new(networks),
            changes,
        })
    };
    Ok(Arc::clone(&shared.list.read(read).await?.networks))
}

/// Returns the cached [`list`], unless a network was created, deleted or changed since. Each rollout begins with a
/// fresh list.
pub(crate) async fn known(cluster: &Cluster) -> Result<Arc<Vec<Network>>, Error> {
    let shared = cluster.shared::<Shared>();
    let Some(last) = shared.list.last_within(MAX_AGE).await else {
        return list(cluster).await;
    };
    let mut names = cluster
        .client
        .send(network::names(&cluster.project))
        .await?;
    names.sort();
    if core::mem::replace(&mut *shared.names.lock().await, names.clone()) != names {
        cluster.forget_networks();
    }
    // A network gets its config only when it exists on all members.
    let is_complete = |one: &Network| !one.managed || one.status == "Created";
    if last.changes == shared.changes.load(Ordering::SeqCst)
        && last.networks.iter().all(is_complete)
    {
        return Ok(Arc::clone(&last.networks));
    }
    list(cluster).await
}
