//! Reads the free space of pools, and the size of the data that is about to be copied into them.

use std::collections::BTreeMap;

use domain_fleet::facts::PoolSpace;
use domain_fleet::moves::restore::volumes::RestoreVolume;
use domain_fleet::site::Site;
use domain_fleet::volume_copy::{StoredVolume, is_copy_on_write};
use incus::storage::copy;

use crate::cluster::{Cluster, on};
use crate::volume::copies::location;
use crate::volume::used_bytes;

/// The volumes that are copied into each pool of a member.
type Loads<'a> = BTreeMap<(&'a str, &'a str), Vec<&'a StoredVolume>>;

/// Returns the space on `member` in each pool of `volumes`. Unless `is_full_copy` is set, reads the size of the data
/// only in pools without copy-on-write, where a snapshot is a full copy.
pub(crate) async fn of_copies(
    cluster: &Cluster,
    site: &Site,
    volumes: &[StoredVolume],
    member: &str,
    is_full_copy: bool,
) -> Vec<PoolSpace> {
    let mut loads = Loads::new();
    for volume in volumes {
        let is_copied = is_full_copy
            || !site
                .facts
                .pools
                .get(&volume.pool)
                .is_some_and(|pool| is_copy_on_write(&pool.driver));
        loads
            .entry((&volume.pool, member))
            .or_default()
            .extend(is_copied.then_some(volume));
    }
    read(cluster, site, loads).await
}

pub(crate) async fn of_restore(
    cluster: &Cluster,
    site: &Site,
    volumes: &[RestoreVolume],
) -> Vec<PoolSpace> {
    let mut loads = Loads::new();
    for new in volumes {
        loads
            .entry((&new.volume.pool, &new.volume.member))
            .or_default()
            .extend(new.fully_copied(site));
    }
    read(cluster, site, loads).await
}

/// Leaves out the pools for which Incus reports no space.
async fn read(cluster: &Cluster, site: &Site, loads: Loads<'_>) -> Vec<PoolSpace> {
    let mut spaces = Vec::new();
    for ((name, member), volumes) in loads {
        let space = cluster
            .client
            .send(on(copy::pool_space(name), member))
            .await;
        let Some((pool, space)) = site
            .facts
            .pools
            .get(name)
            .zip(space.ok().filter(|space| space.total > 0))
        else {
            continue;
        };
        let mut data = 0;
        for volume in volumes {
            data += Box::pin(used_bytes(cluster, location(volume)))
                .await
                .unwrap_or(0);
        }
        spaces.push(PoolSpace {
            pool: name.to_owned(),
            driver: pool.driver.clone(),
            free: (space.total - space.used).max(0).unsigned_abs(),
            data,
        });
    }
    spaces
}
