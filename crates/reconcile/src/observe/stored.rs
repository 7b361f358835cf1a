//! Reads custom volumes, and converts them to `StoredVolume` for the code that copies and renames them.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{StoredVolume, counter};
use domain_fleet::volume_scope::VolumeScope;
use incus::storage::volume::Volume;

use super::volume_list::{self, Volumes};
use crate::cluster::Cluster;
use crate::error::Error;

/// The maximum age of the cached volume data on which a report of lost data is based.
pub const MAX_AGE: Duration = Duration::from_secs(600);

/// Splits the volumes into current and superseded ones. A volume is superseded if its pool has a volume with the same
/// name and a higher counter.
pub(crate) fn split_superseded(all: Volumes) -> (Volumes, Volumes) {
    let mut highest: BTreeMap<(String, String), u64> = BTreeMap::new();
    for (pool, volume) in all.iter().filter(|(_, volume)| counter(&volume.config) > 0) {
        let known = highest
            .entry((pool.clone(), volume.name.clone()))
            .or_default();
        *known = counter(&volume.config).max(*known);
    }
    all.into_iter().partition(|(pool, volume)| {
        highest
            .get(&(pool.clone(), volume.name.clone()))
            .is_none_or(|highest| counter(&volume.config) == *highest)
    })
}

/// Lists all custom volumes of the cluster's project. For a single unit, use [`of_unit`].
pub async fn read(cluster: &Cluster) -> Result<Vec<StoredVolume>, Error> {
    let (volumes, _) = split_superseded(volume_list::all(cluster).await?);
    Ok(of_project(&cluster.project, &volumes))
}

/// Like [`read`], but cached, for periodic reports. The names are current, but the config and the users of the volumes
/// may be `max_age` old. So if something looks wrong, confirm it with [`of_unit`].
pub async fn recent(cluster: &Cluster, max_age: Duration) -> Result<Vec<StoredVolume>, Error> {
    let (volumes, _) = split_superseded(volume_list::recent(cluster, max_age).await?);
    Ok(of_project(&cluster.project, &volumes))
}

/// Reads the live volumes of a unit, and their copies.
pub async fn of_unit(
    cluster: &Cluster,
    fleet: &Fleet,
    unit: &Unit,
) -> Result<Vec<StoredVolume>, Error> {
    within(
        cluster,
        &VolumeScope::of_unit(fleet, &cluster.project, unit),
    )
    .await
}

/// Reads the live volumes of the apps and stacks with these names.
pub async fn of_owners(
    cluster: &Cluster,
    names: BTreeSet<String>,
) -> Result<Vec<StoredVolume>, Error> {
    let mut all = Vec::new();
    for name in names {
        all.extend(within(cluster, &VolumeScope::live(&name)).await?);
    }
    Ok(all)
}

/// Reads the volumes with this name, and their copies.
pub(crate) async fn of_volume(cluster: &Cluster, name: &str) -> Result<Vec<StoredVolume>, Error> {
    let fleet = crate::store::known_fleet(cluster).await?;
    within(
        cluster,
        &VolumeScope::of_volume(&fleet, &cluster.project, name),
    )
    .await
}

/// Reads the retired volumes of all units.
pub(crate) async fn retired(cluster: &Cluster) -> Result<Vec<StoredVolume>, Error> {
    // List the instances first, because that detects whether there are kept root disks to read too.
    super::known_list(cluster).await?;
    within(cluster, &VolumeScope::default().with_retired()).await
}

async fn within(cluster: &Cluster, scope: &VolumeScope) -> Result<Vec<StoredVolume>, Error> {
    let volumes = super::custom_volumes(cluster, scope).await?;
    Ok(of_project(&cluster.project, &volumes))
}

/// Converts the volumes of `project`.
pub(crate) fn of_project(project: &str, volumes: &[(String, Volume)]) -> Vec<StoredVolume> {
    let own = volumes
        .iter()
        .filter(|(_, one)| !one.name.contains('/') && super::other_project(project, one).is_none());
    own.map(|(pool, one)| stored(pool, one)).collect()
}

fn stored(pool: &str, volume: &Volume) -> StoredVolume {
    let users = volume.used_by.iter().filter_map(|url| {
        url.strip_prefix("/1.0/instances/")?
            .split(['?', '/'])
            .next()
    });
    StoredVolume {
        pool: pool.to_owned(),
        name: volume.name.clone(),
        // A standalone server reports the location "none".
        member: if volume.location == "none" {
            String::new()
        } else {
            volume.location.clone()
        },
        config: volume.config.clone(),
        created_at: volume.created_at.clone(),
        users: users.map(str::to_owned).collect(),
    }
}
