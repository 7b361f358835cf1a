//! Reads custom volumes: all of them in one list, or those of one unit by their names.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use domain_fleet::observation::MemberStatus;
use domain_fleet::volume_scope::VolumeScope;
use futures_util::future::{BoxFuture, join_all};
use incus::storage;
use incus::storage::volume::{self, Volume, VolumeName};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::{Listing, members};
use crate::cluster::Cluster;
use crate::cluster::single_flight::SingleFlight;
use crate::error::Error;
use crate::volume_copy::on;
use crate::{root_disk, store};

/// So many volumes are always read one by one.
const FEW: usize = 8;

/// Volumes, each with its pool.
pub(crate) type Volumes = Vec<(String, Volume)>;

/// The reads of volumes that all apps of one process share.
#[derive(Default)]
pub(crate) struct Shared {
    list: SingleFlight<Volumes>,
    names: SingleFlight<Names>,
    root_disks: SingleFlight<Volumes>,
    outages: Mutex<BTreeMap<String, Outage>>,
}

/// The outage of one member.
struct Outage {
    last_heartbeat: String,
    seen_at: Instant,
    /// The member's volumes. Incus passes a request for one volume to its member, so only the long list shows them.
    volumes: Option<Arc<Volumes>>,
}

/// The volumes of the project, each with its pool, and the members as they were afterwards.
struct Names {
    volumes: Vec<(String, VolumeName)>,
    machines: Listing,
}

/// Lists all custom volumes and kept root disks of the project. Incus needs long for that.
pub(crate) async fn all(cluster: &Cluster) -> Result<Volumes, Error> {
    let (custom, disks) = tokio::try_join!(list(cluster), root_disks(cluster))?;
    Ok(custom.iter().cloned().chain(disks).collect())
}

/// Like [`all`], but takes the last list if that is younger than `max_age`, and no volume has come or gone since.
pub(crate) async fn recent(cluster: &Cluster, max_age: Duration) -> Result<Volumes, Error> {
    if let Some(last) = cluster.reads.volumes.list.last_within(max_age).await {
        let names = names(cluster).await?;
        let listed = last.iter().filter(|(_, one)| !one.name.contains('/'));
        let listed = listed.map(|(pool, one)| {
            (
                pool,
                &one.name,
                root_disk::member_of(&one.location).unwrap_or_default(),
            )
        });
        let named = names
            .volumes
            .iter()
            .map(|(pool, one)| (pool, &one.name, one.member.as_str()));
        if BTreeSet::from_iter(listed) == BTreeSet::from_iter(named) {
            return Ok(last
                .iter()
                .cloned()
                .chain(root_disks(cluster).await?)
                .collect());
        }
    }
    all(cluster).await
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

/// Returns `None` if only the list can show the volumes, for example because one was renamed meanwhile.
async fn by_name(
    cluster: &Cluster,
    names: &Names,
    scope: &VolumeScope,
) -> Result<Option<Volumes>, Error> {
    let members = &names.machines.members;
    let wanted = names.volumes.iter();
    let wanted = Vec::from_iter(wanted.filter(|(_, one)| scope.contains(&one.name)));
    // A volume costs Incus about half as much in the list.
    if wanted.len() > FEW.max(names.volumes.len() / 2) {
        return Ok(None);
    }
    // Incus passes the request for a shared volume to the member that uses it.
    let answers = |volume: &VolumeName| {
        let mut asked = members.iter();
        asked.all(|one| {
            one.status == MemberStatus::Online
                || !volume.member.is_empty() && one.name != volume.member
        })
    };
    let mut silent = BTreeMap::new();
    for (_, VolumeName { member, .. }) in wanted.iter().filter(|(_, one)| !answers(one)) {
        let Some(volumes) = at_rest(cluster, &names.machines, member).await? else {
            return Ok(None);
        };
        silent.insert(member, volumes);
    }
    let silent = &silent;
    let get = |(pool, VolumeName { name, member }): &(String, VolumeName)| {
        let (pool, name, member) = (pool.clone(), name.clone(), member.clone());
        async move {
            if let Some(volumes) = silent.get(&member) {
                let mut volumes = volumes.iter();
                return volumes
                    .find(|one| one.0 == pool && one.1.name == name)
                    .cloned();
            }
            let request = on(volume::get(&cluster.project, &pool, &name), &member);
            Some((pool, cluster.client.send(request).await.ok()?))
        }
    };
    let gets = Vec::from_iter(wanted.into_iter().map(get));
    Ok(join_all(gets).await.into_iter().collect())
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
    let mut outages = cluster.reads.volumes.outages.lock().await;
    outages.retain(|member, outage| machines.outages.get(member) == Some(&outage.last_heartbeat));
    let outage = outages.entry(member.to_owned()).or_insert_with(|| Outage {
        last_heartbeat: last_heartbeat.clone(),
        seen_at: Instant::now(),
        volumes: None,
    });
    if outage.volumes.is_none()
        && store::known_fleet(cluster)
            .await?
            .has_volumes_at_rest(member, outage.seen_at.elapsed())
    {
        let mut volumes = list(cluster).await?.to_vec();
        volumes.retain(|(_, volume)| volume.location == member);
        outage.volumes = Some(Arc::new(volumes));
    }
    Ok(outage.volumes.clone())
}

async fn list(cluster: &Cluster) -> Result<Arc<Volumes>, Error> {
    let read = of_pools(cluster, |pool| volume::list_of(&cluster.project, pool));
    cluster.reads.volumes.list.read(read).await
}

async fn names(cluster: &Cluster) -> Result<Arc<Names>, Error> {
    let read = async {
        Ok::<_, Error>(Names {
            volumes: of_pools(cluster, |pool| volume::names(&cluster.project, pool)).await?,
            machines: members::machines(cluster).await?,
        })
    };
    cluster.reads.volumes.names.read(read).await
}

async fn root_disks(cluster: &Cluster) -> Result<Volumes, Error> {
    if !cluster.reads.root_disks.is_seen() {
        return Ok(Vec::new());
    }
    let read = async {
        let mut all = Vec::new();
        for pool in cluster.client.send(storage::pool_names()).await? {
            let disks = root_disk::list(cluster, &pool).await?;
            all.extend(disks.into_iter().map(|disk| (pool.clone(), disk)));
        }
        Ok::<_, Error>(all)
    };
    Ok(cluster.reads.volumes.root_disks.read(read).await?.to_vec())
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
