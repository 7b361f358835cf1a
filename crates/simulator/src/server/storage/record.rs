//! The records of custom volumes and their snapshots, and the data in them.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::not_found;
use crate::server::answer::ApiError;
use crate::server::call::{Call, object_url};
use crate::server::instance::Instance;
use crate::server::operation::now;
use crate::server::pool::no_pool;
use crate::server::state::{Config, Key, State};

pub(in crate::server) struct Volume {
    /// Identifies the volume for running operations, even if its name is changed or reused meanwhile.
    pub(super) id: u64,
    pub(in crate::server) pool: String,
    pub(in crate::server) name: String,
    /// The member that stores the volume. Empty if all members share the pool.
    pub(in crate::server) location: String,
    pub(in crate::server) project: String,
    /// `custom`, or the type of the instance whose root disk this is.
    pub(super) kind: String,
    pub(super) content_type: String,
    pub(super) config: Config,
    created_at: String,
    /// The live data, which instances read and write.
    pub(in crate::server) head: Data,
    /// The snapshots, oldest first.
    pub(super) snapshots: Vec<Snapshot>,
    /// The id of the volume from which this one was last copied with its snapshots.
    pub(super) copy_of: Option<u64>,
    /// Whether btrfs has failed to refresh this volume from its own copy.
    pub(super) has_refused_its_copy: bool,
}

#[derive(Clone)]
pub(super) struct Snapshot {
    /// A copy of a snapshot has the same id. A later snapshot with the same name has another.
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) config: Config,
    pub(super) created_at: String,
    /// `None` for a phantom: the API lists it, but its data has not arrived.
    pub(super) data: Option<Data>,
    /// The instance at that time, if the volume is a root disk.
    pub(super) instance: Option<Box<Instance>>,
}

/// The content of a volume or snapshot. The default is what remains if data is lost: empty and incomplete.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::server) struct Data {
    /// The records that tests have written.
    pub(in crate::server) records: BTreeSet<u64>,
    /// Whether this is all that a volume held at one moment.
    pub(in crate::server) is_complete: bool,
}

/// Where a volume is, or will be. No two volumes have the same place.
pub(super) struct Place {
    pub(in crate::server) pool: String,
    pub(super) project: String,
    pub(super) location: String,
    pub(super) name: String,
}

impl Data {
    /// Returns the result of copying files one by one while they change from `self` to `later`: if they differ, the
    /// lowest record is missing.
    pub(super) fn read_until(&self, later: &Self) -> Self {
        let mut read = later.clone();
        if self != later {
            read.records.pop_first();
            read.is_complete = false;
        }
        read
    }

    /// Applies the higher half of the differences to `new`.
    pub(super) fn change_halfway_to(&mut self, new: &Self) {
        let differences = &self.records ^ &new.records;
        self.is_complete &= differences.is_empty();
        let half = differences.iter().rev().take(differences.len() / 2);
        self.records = &self.records ^ &half.copied().collect();
    }
}

impl Place {
    /// Returns the place of `name` on `member`. In a shared pool and on a standalone server, `member` is ignored.
    pub(super) fn new(
        state: &State,
        call: &Call,
        pool: &str,
        name: &str,
        member: &str,
    ) -> Result<Self, ApiError> {
        let created = state.pools.get(pool).filter(|pool| pool.is_created());
        let location = if created.ok_or_else(no_pool)?.is_shared() {
            String::new()
        } else {
            state.location_of(member)
        };
        let project = state.owning_project(call.project(), "storage.volumes")?;
        Ok(Self {
            pool: pool.to_owned(),
            project: project.to_owned(),
            location,
            name: name.to_owned(),
        })
    }

    /// Whether the volume has this name in this pool and project, on any member.
    pub(super) fn names(&self, volume: &Volume) -> bool {
        !volume.is_root()
            && volume.name == self.name
            && volume.pool == self.pool
            && volume.project == self.project
    }
}

impl State {
    pub(super) fn new_storage_id(&mut self) -> u64 {
        self.last_storage_id += 1;
        self.last_storage_id
    }

    pub(super) fn volume_at(&self, place: &Place) -> Option<&Volume> {
        let mut volumes = self.volumes.iter();
        volumes.find(|one| place.names(one) && one.location == place.location)
    }

    pub(super) fn volume(&mut self, id: u64) -> Result<&mut Volume, ApiError> {
        let found = self.volumes.iter_mut().find(|one| one.id == id);
        found.ok_or_else(not_found)
    }

    /// Adds an empty volume, and returns its id.
    pub(super) fn add_volume(&mut self, place: Place, content_type: &str, config: Config) -> u64 {
        let id = self.new_storage_id();
        self.volumes.push(Volume {
            id,
            pool: place.pool,
            name: place.name,
            location: place.location,
            project: place.project,
            kind: "custom".to_owned(),
            content_type: match content_type {
                "" => "filesystem".to_owned(),
                kind => kind.to_owned(),
            },
            config,
            created_at: now(),
            head: Data {
                records: BTreeSet::new(),
                is_complete: true,
            },
            snapshots: Vec::new(),
            copy_of: None,
            has_refused_its_copy: false,
        });
        id
    }
}

/// Whether a device attaches the volume with this name.
pub(super) fn attaches(device: &Config, pool: &str, name: &str) -> bool {
    let volume = device
        .get("source")
        .and_then(|source| source.split('/').next());
    device.get("pool").is_some_and(|set| set == pool) && volume == Some(name)
}

impl Volume {
    pub(in crate::server) fn is_root(&self) -> bool {
        self.kind != "custom"
    }

    /// Returns `pool/name`, the form that server settings use.
    pub(in crate::server) fn path(&self) -> String {
        format!("{}/{}", self.pool, self.name)
    }

    pub(super) fn snapshot_named(&self, name: &str) -> Result<&Snapshot, ApiError> {
        let found = self.snapshots.iter().find(|one| one.name == name);
        found.ok_or_else(not_found)
    }

    pub(super) fn snapshot(&mut self, id: u64) -> Result<&mut Snapshot, ApiError> {
        let found = self.snapshots.iter_mut().find(|one| one.id == id);
        found.ok_or_else(not_found)
    }

    /// Returns the instances that have the volume attached, whether they run or not.
    pub(super) fn users<'a>(
        &'a self,
        state: &'a State,
    ) -> impl Iterator<Item = (&'a Key, &'a Instance)> {
        let instances = state.instances_of(Some(&self.project));
        instances.filter(|(_, instance)| self.is_attached_to(instance))
    }

    pub(in crate::server) fn is_attached_to(&self, instance: &Instance) -> bool {
        if self.is_root() {
            return instance.root_volume == Some(self.id);
        }
        let mut devices = instance.expanded.1.values();
        (self.location.is_empty() || self.location == instance.location)
            && devices.any(|device| attaches(device, &self.pool, &self.name))
    }

    pub(super) fn is_used_by_daemon(&self, state: &State) -> bool {
        state.machine(&self.location).is_some_and(|machine| {
            let host = machine.host();
            let is_set = host.config.values().any(|value| *value == self.path());
            is_set || host.holds_logs && self.name == "logs"
        })
    }

    pub(in crate::server) fn shown(&self, state: &State) -> Value {
        let users = self.users(state);
        let users = users.map(|((project, name), _)| object_url("instances", name, project));
        json!({
            "config": self.config, "description": "", "name": self.name, "type": self.kind,
            "used_by": users.collect::<Vec<_>>(), "location": self.location, "content_type": self.content_type,
            "project": self.project, "created_at": self.created_at,
        })
    }

    pub(super) fn address(&self) -> String {
        let path = format!("storage-pools/{}/volumes/custom", self.pool);
        let address = object_url(&path, &self.name, &self.project);
        match self.location.as_str() {
            "" | "none" => address,
            location => {
                let sign = if address.contains('?') { '&' } else { '?' };
                format!("{address}{sign}target={location}")
            }
        }
    }
}
