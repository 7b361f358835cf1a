//! Reads custom volumes, either all of them in one list request, or those of one unit by name.
//!
//! To report the users of one volume, Incus loads all instances and all profiles. So the time for the full list grows
//! with the square of the fleet's size.

mod cache;

use std::collections::BTreeMap;
use std::sync::Arc;

use domain_fleet::observation::MemberStatus;
use domain_fleet::volume_scope::VolumeScope;
use futures_util::future::{BoxFuture, join_all};
use incus::storage;
use incus::storage::volume::{self, Volume, VolumeName};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::{Listing, members};
use crate::cluster::single_flight::SingleFlight;
use crate::cluster::{Cluster, on};
use crate::error::Error;
use crate::observe::root_disks;
use crate::store;
use cache::VolumeCache;
pub(crate) use cache::recent;

/// Up to this many volumes are always read one by one.
const FEW: usize = 8;

/// Volumes, each with its pool.
pub(crate) type Volumes = Vec<(String, Volume)>;

/// The reads of volumes that all apps of one process share.
#[derive(Default)]
struct Shared {
    list: SingleFlight<Volumes>,
    names: SingleFlight<Names>,
    root_disks: SingleFlight<Volumes>,
    outages: Mutex<BTreeMap<String, Outage>>,
    cache: VolumeCache,
}

/// The outage of one member.
struct Outage {
    last_heartbeat: String,
    seen_at: Instant,
    /// Whether this process has found a failover from the member due.
    has_failover: bool,
    /// The member's volumes. Incus forwards a request for one volume to its member, so during the outage only the full
    /// list shows them.
    volumes: Option<Arc<Volumes>>,
}

impl Outage {
    /// Returns the entry for the outage that followed `last_heartbeat`. Replaces that of an earlier outage.
    fn of<'a>(
        outages: &'a mut BTreeMap<String, Self>,
        member: &str,
        last_heartbeat: &str,
    ) -> &'a mut Self {
        outages.retain(|other, outage| other != member || outage.last_heartbeat == last_heartbeat);
        outages.entry(member.to_owned()).or_insert_with(|| Self {
            last_heartbeat: last_heartbeat.to_owned(),
            seen_at: Instant::now(),
            has_failover: false,
            volumes: None,
        })
    }
}

/// The names of the project's volumes, each with its pool, and the members as read right after the names.
struct Names {
    volumes: Vec<(String, VolumeName)>,
    machines: Listing,
}

impl Names {
    /// Whether Incus can answer a request for this volume. For a shared volume all members must be online, because
    /// Incus forwards the request to the member that uses it.
    fn can_get(&self, volume: &VolumeName) -> bool {
        self.machines.members.iter().all(|one| {
            one.status == MemberStatus::Online
                || !volume.member.is_empty() && one.name != volume.member
        })
    }
}

/// Lists all custom volumes and kept root disks of the project. This is slow.
pub(crate) async fn all(cluster: &Cluster) -> Result<Volumes, Error> {
    let (custom, disks) = tokio::try_join!(list(cluster), root_disks(cluster))?;
    Ok(custom.iter().cloned().chain(disks).collect())
}

/// Reads the custom volumes and kept root disks in `scope`.
pub(crate) fn within<'a>(
    cluster: &'a Cluster,
    scope: &'a VolumeScope,
) -> BoxFuture<'a, Result<Volumes, Error>> {
    Box::pin(async move {
        let names = names(cluster).await?;
        let mut volumes = match by_name(cluster, &names, scope).await? {
            Some(volumes) => volumes,
            None => list(cluster).await?.to_vec(),
        };
        volumes.extend(root_disks(cluster).await?);
        volumes.retain(|(_, volume)| scope.contains(&volume.name));
        Ok(volumes)
    })
}

/// Reads the volumes in `scope` one by one. Returns `None` if the caller must use the full list instead, for example
/// because a volume was renamed meanwhile.
async fn by_name(
    cluster: &Cluster,
    names: &Names,
    scope: &VolumeScope,
) -> Result<Option<Volumes>, Error> {
    let wanted = names.volumes.iter();
    let wanted = Vec::from_iter(wanted.filter(|(_, one)| scope.contains(&one.name)));
    // Per volume, the full list costs Incus about half as much as a single read.
    if wanted.len() > FEW.max(names.volumes.len() / 2) {
        return Ok(None);
    }
    let mut silent = BTreeMap::new();
    for (_, VolumeName { member, .. }) in wanted.iter().filter(|(_, one)| !names.can_get(one)) {
        let Some(volumes) = at_rest(cluster, &names.machines, member).await? else {
            return Ok(None);
        };
        silent.insert(member, volumes);
    }
    let silent = &silent;
    let read = |(pool, name): &(String, VolumeName)| {
        let (pool, name) = (pool.clone(), name.clone());
        async move {
            if let Some(volumes) = silent.get(&name.member) {
                let mut volumes = volumes.iter();
                return volumes
                    .find(|one| one.0 == pool && one.1.name == name.name)
                    .cloned();
            }
            let volume = get(cluster, &pool, &name).await.ok()?;
            Some((pool, volume))
        }
    };
    let reads = Vec::from_iter(wanted.into_iter().map(read));
    Ok(join_all(reads).await.into_iter().collect())
}

async fn get(cluster: &Cluster, pool: &str, name: &VolumeName) -> Result<Volume, incus::Error> {
    let request = volume::get(&cluster.project, pool, &name.name);
    let volume = cluster.client.send(on(request, &name.member)).await?;
    cluster.shared::<Shared>().cache.insert(pool, &volume);
    Ok(volume)
}

/// Notes that a failover from `member` is due. From then on, all its units share one list of its volumes.
pub(crate) async fn note_failover(cluster: &Cluster, member: &str, last_heartbeat: &str) {
    let mut outages = cluster.shared::<Shared>().outages.lock().await;
    Outage::of(&mut outages, member, last_heartbeat).has_failover = true;
}

/// Returns the volumes of an offline member, if they can't change in its present outage.
async fn at_rest(
    cluster: &Cluster,
    machines: &Listing,
    member: &str,
) -> Result<Option<Arc<Volumes>>, Error> {
    let Some(last_heartbeat) = machines.outages.get(member) else {
        return Ok(None);
    };
    let mut outages = cluster.shared::<Shared>().outages.lock().await;
    let outage = Outage::of(&mut outages, member, last_heartbeat);
    if outage.volumes.is_none()
        && (outage.has_failover
            || store::known_fleet(cluster)
                .await?
                .has_volumes_at_rest(member, outage.seen_at.elapsed()))
    {
        let mut volumes = list(cluster).await?.to_vec();
        volumes.retain(|(_, volume)| volume.location == member);
        outage.volumes = Some(Arc::new(volumes));
    }
    Ok(outage.volumes.clone())
}

async fn list(cluster: &Cluster) -> Result<Arc<Volumes>, Error> {
    let read = async {
        let volumes = of_pools(cluster, |pool| volume::list_of(&cluster.project, pool)).await?;
        for (pool, volume) in &volumes {
            cluster.shared::<Shared>().cache.insert(pool, volume);
        }
        Ok::<_, Error>(volumes)
    };
    cluster.shared::<Shared>().list.read(read).await
}

async fn names(cluster: &Cluster) -> Result<Arc<Names>, Error> {
    let read = async {
        Ok::<_, Error>(Names {
            volumes: of_pools(cluster, |pool| volume::names(&cluster.project, pool)).await?,
            machines: members::machines(cluster).await?,
        })
    };
    cluster.shared::<Shared>().names.read(read).await
}

async fn root_disks(cluster: &Cluster) -> Result<Volumes, Error> {
    if !cluster
        .shared::<crate::store::kept_disks::Presence>()
        .is_seen()
    {
        return Ok(Vec::new());
    }
    let read = async {
        let mut all = Vec::new();
        for pool in cluster.client.send(storage::pool_names()).await? {
            let disks = root_disks::list(cluster, &pool).await?;
            all.extend(disks.into_iter().map(|disk| (pool.clone(), disk)));
        }
        Ok::<_, Error>(all)
    };
    Ok(cluster
        .shared::<Shared>()
        .root_disks
        .read(read)
        .await?
        .to_vec())
}

/// Searches every pool, because volumes stay where they are when the default pool changes.
async fn of_pools<T>(
    cluster: &Cluster,
    list: impl Fn(&str) -> incus::Request<Vec<T>>,
) -> Result<Vec<(String, T)>, Error> {
    let mut all = Vec::new();
    for pool in cluster.client.send(storage::pool_names()).await? {
        let listed = match cluster.client.send(list(&pool)).await {
            // Treat a missing pool as empty. If an app needs that pool, the app's preflight check reports the error.
            Err(error) if error.is_not_found() => Vec::new(),
            other => other?,
        };
        all.extend(listed.into_iter().map(|one| (pool.clone(), one)));
    }
    Ok(all)
}
