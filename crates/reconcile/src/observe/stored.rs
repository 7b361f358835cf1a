//! Converts custom volumes for the code that copies and renames them.

use std::collections::BTreeMap;

use domain_fleet::volume_copy::{StoredVolume, counter};
use incus::storage::volume::Volume;

/// Volumes, each with its pool.
type Listed = Vec<(String, Volume)>;

/// Splits off the volumes that have a namesake with a higher counter in their pool.
pub(crate) fn split_superseded(all: Listed) -> (Listed, Listed) {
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

/// Lists the custom volumes of the cluster's project.
pub async fn read(
    cluster: &crate::cluster::Cluster,
) -> Result<Vec<StoredVolume>, crate::error::Error> {
    Ok(of_project(
        &cluster.project,
        &super::custom_volumes(cluster).await?,
    ))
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
