//! Reads how much of a btrfs volume's `size` is used. The limit counts all its files, but Incus reports only the data
//! that no snapshot shares. The kernel has the right figure in `/sys`, which each container sees.

use domain_automation::usage::mounts;
use domain_fleet::volume_copy::StoredVolume;
use incus::file::{self, Content};

use super::Meter;

const FILE_SYSTEMS: &str = "/sys/fs/btrfs";

impl Meter {
    /// Returns `None` unless a running container has mounted the volume from btrfs.
    pub(super) async fn referenced_bytes(&self, volume: &StoredVolume, size: u64) -> Option<u64> {
        let workload = volume
            .users
            .iter()
            .find(|name| self.workloads.contains_key(*name))?;
        let table = self.read_file(workload, mounts::TABLE).await?;
        let (device, id) = mounts::parse(&table)
            .find_map(|one| Some((one.device(), one.subvolume_of(&volume.name)?)))?;
        // Find the file system by its quota limit, and use the disk name only to break a tie, because `/sys` shows an
        // encrypted disk under another name.
        let mut candidates = Vec::new();
        for uuid in self.list(workload, FILE_SYSTEMS).await? {
            let folder = format!("{FILE_SYSTEMS}/{uuid}");
            if self
                .number(workload, &format!("{folder}/qgroups/0_{id}/max_referenced"))
                .await
                == Some(size)
            {
                candidates.push(folder);
            }
        }
        for folder in &candidates {
            if candidates.len() == 1
                || self
                    .list(workload, &format!("{folder}/devices"))
                    .await?
                    .iter()
                    .any(|name| name == device)
            {
                return self
                    .number(workload, &format!("{folder}/qgroups/0_{id}/referenced"))
                    .await;
            }
        }
        None
    }

    async fn number(&self, workload: &str, path: &str) -> Option<u64> {
        self.read_file(workload, path).await?.trim().parse().ok()
    }

    async fn list(&self, workload: &str, path: &str) -> Option<Vec<String>> {
        match self
            .read(file::get(&self.cluster.project, workload, path))
            .await?
            .content
        {
            Content::Folder(names) => Some(names),
            Content::Regular(_) | Content::Link(_) => None,
        }
    }
}
