//! What volumes really hold, for the invariants of tests. The API shows neither data nor whether it is complete.

use std::collections::{BTreeMap, BTreeSet};

use super::record::{Snapshot, Volume};

/// The true state of a custom volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredVolume {
    /// Whether this is the root disk of the instance `name`.
    pub is_root: bool,
    pub pool: String,
    pub project: String,
    pub name: String,
    /// Empty in a shared pool, and `none` on a standalone server.
    pub member: String,
    pub config: BTreeMap<String, String>,
    pub records: BTreeSet<u64>,
    /// False if the data is torn, half copied or lost, or was copied from such data. Writes don't change it.
    pub is_complete: bool,
    /// Oldest first.
    pub snapshots: Vec<StoredSnapshot>,
}

/// The true state of a snapshot that the API lists.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredSnapshot {
    pub name: String,
    pub config: BTreeMap<String, String>,
    pub records: BTreeSet<u64>,
    /// False for a phantom, a torn snapshot, and a snapshot of an incomplete volume.
    pub is_complete: bool,
}

impl StoredVolume {
    pub(in crate::server) fn of(volume: &Volume) -> Self {
        Self {
            is_root: volume.is_root(),
            pool: volume.pool.clone(),
            project: volume.project.clone(),
            name: volume.name.clone(),
            member: volume.location.clone(),
            config: volume.config.clone(),
            records: volume.head.records.clone(),
            is_complete: volume.head.is_complete,
            snapshots: volume.snapshots.iter().map(StoredSnapshot::of).collect(),
        }
    }
}

impl Volume {
    /// Counts the snapshot `name` as complete, unless its data has never arrived.
    pub(in crate::server) fn accept_snapshot(&mut self, name: &str) {
        let snapshots = self.snapshots.iter_mut().filter(|one| one.name == name);
        for data in snapshots.filter_map(|one| one.data.as_mut()) {
            data.is_complete = true;
        }
    }
}

impl StoredSnapshot {
    fn of(snapshot: &Snapshot) -> Self {
        let data = snapshot.data.clone().unwrap_or_default();
        Self {
            name: snapshot.name.clone(),
            config: snapshot.config.clone(),
            records: data.records,
            is_complete: data.is_complete,
        }
    }
}
