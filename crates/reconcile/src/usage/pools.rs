//! Finds the storage pools that have failed or are full. Incus notices that only when it mounts a pool, so this also
//! reads the mounts inside the workloads.

use std::collections::{BTreeMap, BTreeSet};

use domain_automation::usage::pools::{PoolFailure, is_full, may_be_full};
use domain_automation::usage::{Fill, mounts};
use domain_fleet::report::Finding;
use domain_fleet::volume_copy::StoredVolume;
use futures_util::future::join_all;
use incus::{file, instance, storage};
use russh_sftp::client::SftpSession;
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
        let (mut pools, mut failed) = (BTreeMap::new(), BTreeMap::new());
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
                    let mount: &mut Option<_> = pools.entry(pool.clone()).or_default();
                    if !table.is_empty() {
                        *mount = Some((name, path.clone()));
                    }
                    if mounts::parse(&table).any(|one| one.path == path && one.has_failed()) {
                        failed.insert(pool.clone(), PoolFailure::ReadOnly);
                    }
                }
            }
        }
        for (pool, mount) in pools {
            match self.failure_in_incus(&pool, machine, mount).await {
                // Keep `ReadOnly`, because freeing space won't fix a file system that has become read-only.
                Some(PoolFailure::Full) if failed.contains_key(&pool) => {}
                failure => failed.extend(failure.map(|failure| (pool, failure))),
            }
        }
        failed
            .into_iter()
            .map(|(pool, failure)| failure.finding(&pool, machine, self.is_clustered))
            .collect()
    }

    /// Picks the workloads to inspect: one for the root disks, and one for each pool with volumes. Prefers running
    /// workloads, whose mounts can be read.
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

    /// Returns the usage of the file system at `path` in a workload. Space that the workload can't write to counts as
    /// used.
    async fn mounted_fill(&self, workload: &str, path: &str) -> Option<Fill> {
        let request = file::sftp(&self.cluster.project, workload);
        let stream = self.cluster.client.open_stream(request).await.ok()?;
        let session = SftpSession::new(stream).await.ok()?;
        let space = session.fs_info(path).await.ok()??;
        Some(Fill {
            used: space.blocks.saturating_sub(space.blocks_avail) * space.fragment_size,
            total: space.blocks * space.fragment_size,
        })
    }

    /// Returns the pool's failure, if Incus shows one. `mount` is a running container, and a path at which it mounts a
    /// disk of the pool.
    async fn failure_in_incus(
        &self,
        pool: &str,
        machine: &str,
        mount: Option<(&str, String)>,
    ) -> Option<PoolFailure> {
        let request = self.aim(storage::copy::pool_space(pool), machine);
        let space = timeout(TIMEOUT, self.cluster.client.send(request)).await;
        // A response here also shows that the member is reachable, so an error above comes from the pool.
        if self.ask(storage::pool(pool), machine).await?.status == "Unavailable" {
            return Some(PoolFailure::Unavailable);
        }
        let fill = match space.ok()? {
            Ok(space) => Fill {
                used: space.used.unsigned_abs(),
                total: space.total.unsigned_abs(),
            },
            Err(error) => {
                let is_failure = error.status() == Some(500);
                return is_failure.then(|| PoolFailure::Unreadable(error.to_string()));
            }
        };
        let mut mounted = None;
        if let Some((workload, path)) = mount.filter(|_| may_be_full(fill)) {
            let read = Box::pin(self.mounted_fill(workload, &path));
            mounted = timeout(TIMEOUT, read).await.ok().flatten();
        }
        is_full(fill, mounted).then_some(PoolFailure::Full)
    }
}
