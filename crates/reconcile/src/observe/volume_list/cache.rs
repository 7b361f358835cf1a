//! Caches each volume as this process last read it, so that periodic reports don't need the full list of volumes.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use incus::storage::volume::{Volume, VolumeName};
use tokio::time::{Instant, sleep};

use super::{Volumes, get, list, names, root_disks};
use crate::cluster::Cluster;
use crate::error::Error;
use crate::observe::root_disks::member_of;

/// After each request, [`recent`] sleeps for this multiple of the request's duration, to leave Incus time for other
/// work.
const PAUSE_FACTOR: u32 = 3;

/// The pool and the name of a volume.
type Key = (String, VolumeName);

#[derive(Default)]
pub(super) struct VolumeCache {
    /// Each volume, with the time at which it was read.
    entries: Mutex<BTreeMap<Key, (Instant, Volume)>>,
    /// One caller at a time fills the cache, so that the next one finds it filled.
    filling: tokio::sync::Mutex<()>,
}

impl VolumeCache {
    pub(super) fn insert(&self, pool: &str, volume: &Volume) {
        let name = VolumeName {
            name: volume.name.clone(),
            member: member_of(&volume.location).unwrap_or_default().to_owned(),
        };
        self.entries()
            .insert((pool.to_owned(), name), (Instant::now(), volume.clone()));
    }

    fn entries(&self) -> MutexGuard<'_, BTreeMap<Key, (Instant, Volume)>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns all custom volumes and kept root disks. Reads only the volumes that this process has not read within
/// `max_age`, one after another. Those of an offline member may be older.
pub(crate) async fn recent(cluster: &Cluster, max_age: Duration) -> Result<Volumes, Error> {
    let (cache, asked_at) = (&cluster.shared::<super::Shared>().cache, Instant::now());
    let _filling = cache.filling.lock().await;
    let names = names(cluster).await?;
    for key @ (pool, name) in &names.volumes {
        let read_at = cache.entries().get(key).map(|(read_at, _)| *read_at);
        match (read_at, names.can_get(name)) {
            (Some(read_at), true) if read_at + max_age > asked_at => {}
            (Some(_), false) => {}
            (None, false) => drop(list(cluster).await?),
            (_, true) => {
                let began = Instant::now();
                match get(cluster, pool, name).await {
                    Err(error) if error.is_not_found() => drop(cache.entries().remove(key)),
                    result => drop(result?),
                }
                sleep(began.elapsed() * PAUSE_FACTOR).await;
            }
        }
    }
    let mut volumes = root_disks(cluster).await?;
    let (existing, mut entries) = (BTreeSet::from_iter(&names.volumes), cache.entries());
    entries.retain(|key, _| existing.contains(key));
    let cached = entries.iter();
    volumes.extend(cached.map(|((pool, _), (_, volume))| (pool.clone(), volume.clone())));
    Ok(volumes)
}
