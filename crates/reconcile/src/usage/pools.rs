//! Finds the pools that have failed. Incus notices that only when it mounts a pool, so this also asks the workloads.

use std::collections::{BTreeMap, BTreeSet};

use domain_automation::usage::mounts;
use domain_automation::usage::pools::PoolFailure;
use domain_fleet::report::Finding;
use domain_fleet::volume_copy::StoredVolume;
use futures_util::future::join_all;
use incus::{instance, storage};
use tokio::time::timeout;

use super::{Meter, TIMEOUT};

impl Meter {
    /// Returns a problem for each failed pool that holds a workload or a volume of the fleet.
    pub async fn failed_pools(&self, volumes: &[StoredVolume]) -> Vec<Finding> {
        let machines = self
            .machines
            .iter()
            .filter(|machine| self.placed.contains_key(*machine));
        let reads = Vec::from_iter(machines.map(|machine| self.failed_on(machine, volumes)));
        join_all(reads).await.concat()
    }

    async fn failed_on(&self, machine: &str, volumes: &[StoredVolume]) -> Vec<Finding> {
        let (mut pools, mut failed) = (BTreeSet::new(), BTreeMap::new());
        for name in self.samples(machine, volumes) {
            let Some(workload) = self.read(instance::get(&self.cluster.project, name)).await else {
                continue;
            };
            let table = if workload.r#type == "container" && self.workloads.contains_key(name) {
                self.read_file(name, mounts::TABLE)
                    .await
                    .unwrap_or_default()
            } else {
                String::new()
            };
            for disk in workload.expanded_devices.unwrap_or_default().values() {
                if let Some((pool, path)) = disk.get("pool").zip(disk.get("path")) {
                    pools.insert(pool.clone());
                    if mounts::parse(&table).any(|one| one.path == path && one.has_failed()) {
                        failed.insert(pool.clone(), PoolFailure::ReadOnly);
                    }
                }
            }
        }
        for pool in pools {
            if let Some(failure) = self.failure_in_incus(&pool, machine).await {
                failed.insert(pool, failure);
            }
        }
        failed
            .into_iter()
            .map(|(pool, failure)| failure.finding(&pool, machine, self.is_clustered))
            .collect()
    }

    /// Returns one workload for the root disks, and one for each pool with volumes. A running workload shows more.
    fn samples(&self, machine: &str, volumes: &[StoredVolume]) -> BTreeSet<&str> {
        let mut here = Vec::from_iter(&self.placed[machine]);
        here.sort_by_key(|name| !self.workloads.contains_key(*name));
        let mut by_pool = BTreeMap::new();
        for &name in &here {
            for volume in volumes.iter().filter(|one| one.users.contains(name)) {
                by_pool.entry(&volume.pool).or_insert(name);
            }
        }
        by_pool
            .into_values()
            .chain(here.first().copied())
            .map(String::as_str)
            .collect()
    }

    async fn failure_in_incus(&self, pool: &str, machine: &str) -> Option<PoolFailure> {
        let request = self.aim(storage::copy::pool_space(pool), machine);
        let space = timeout(TIMEOUT, self.cluster.client.send(request)).await;
        // This answer also shows that the member is not the cause of an error above.
        if self.ask(storage::pool(pool), machine).await?.status == "Unavailable" {
            return Some(PoolFailure::Unavailable);
        }
        let error = space.ok()?.err()?;
        (error.status() == Some(500)).then(|| PoolFailure::Unreadable(error.to_string()))
    }
}
