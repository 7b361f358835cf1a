//! Describes a copy of local volumes to another member, made in rounds while the volumes are in use.
//!
//! Each round takes a snapshot of every volume, and refreshes the copies. No workload ever runs on a copy, because a
//! refresh that hangs can resume later and overwrite it. A workload gets a clone of a completely copied snapshot
//! instead.
//!
//! The *live* volume is the one that the app uses. Only it has the name and the keys by which a rollout finds it. All
//! others have [`ROLE`] and [`DATA_OF`].

use domain_spec::app::{KEY_PREFIX, key};
use domain_spec::service::stable_hash;
use serde::{Deserialize, Serialize};

use crate::root_disk::carrier;
use crate::unit::Unit;
use crate::volume_config::{Config, SIZE, size_of_copy};

/// The config key with a volume's [`Role`].
pub const ROLE: &str = "user.homelab-ops.role";

/// The config key that says whose data a volume holds, such as `app-db`.
pub const DATA_OF: &str = "user.homelab-ops.data-of";

/// The config key with the name of the live volume that a volume was made from.
pub const ORIGIN: &str = "user.homelab-ops.origin";

/// The config key that counts a live volume's restores and failovers. If two volumes have the same name, the one with
/// the higher count is live.
pub const COUNTER: &str = "user.homelab-ops.counter";
/// The config key with the path at which the app mounts a volume. If a volume is renamed in the declaration, the path
/// identifies its successor.
pub const MOUNT_PATH: &str = "user.homelab-ops.path";
/// The config key with an id of the data. A volume that is created again gets another id.
pub const DATA_ID: &str = "user.homelab-ops.data-id";
/// The config key that says which data the last restore or failover has given to a live volume.
pub const RESTORED_FROM: &str = "user.homelab-ops.restored-from";
/// The config key with the id of that restore or failover.
pub const RESTORE_ID: &str = "user.homelab-ops.restore-id";
/// The config key with the id of the copy that has made a volume live. It ensures that the volume's ETag differs from
/// its predecessor's. It must not have our usual prefix, because a move back is refused if a key with that prefix has
/// changed.
pub const ACTIVATED_BY: &str = "user.homelab.activated-by";
/// The prefix of the names of a move's snapshots.
const SNAPSHOT_PREFIX: &str = "homelab-copy-";

/// A custom volume as Incus lists it, or a kept root disk.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoredVolume {
    pub pool: String,
    pub name: String,
    /// Empty in a shared pool.
    pub member: String,
    pub config: Config,
    /// The instances to which the volume is attached.
    pub users: Vec<String>,
    /// In RFC 3339, with nanoseconds.
    pub created_at: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// The target of the refreshes.
    Copy,
    /// A clone of a good snapshot, which is about to become the live volume.
    Clone,
    /// A volume that was live before. It stays until the user deletes it.
    Rescue,
    /// An old volume or a copy that nothing needs any more. The collector deletes it later.
    Retired,
    /// The target of the scheduled refreshes.
    Standby,
    /// A clone that restic reads.
    Backup,
    /// The cache of restic.
    Cache,
    /// A temporary volume of a restore test or of `homelabctl files`.
    Scratch,
}

impl StoredVolume {
    /// Whether a workload on `member` can use the volume.
    pub fn is_on(&self, member: &str) -> bool {
        self.member.is_empty() || self.member == member
    }

    pub fn is_at(&self, pool: &str, name: &str, member: Option<&str>) -> bool {
        self.pool == pool && self.name == name && self.member == member.unwrap_or_default()
    }

    /// Returns the app or the stack whose data the volume holds.
    pub fn owner(&self) -> Option<Unit> {
        let value = |key| self.config.get(key).cloned();
        let of_copy = value(DATA_OF).and_then(|key| Unit::parse(&key));
        of_copy
            .or(value(key::APP).map(Unit::App))
            .or(value(domain_spec::stack::KEY).map(Unit::Stack))
    }

    /// Returns the command with which a user deletes the volume, in backticks.
    pub fn delete_command(&self) -> String {
        let Self {
            pool, name, member, ..
        } = self;
        let mut command = match self.config.get(carrier::INSTANCE) {
            Some(instance) => format!("`incus delete {instance}"),
            None if member.is_empty() => format!("`incus storage volume delete {pool} {name}"),
            None => format!("`incus storage volume delete {pool} {name} --target {member}"),
        };
        if let Some(project) = self
            .config
            .get(key::PROJECT)
            .filter(|project| *project != "default")
        {
            command += &format!(" --project {project}");
        }
        command + "`"
    }
}

pub fn counter(config: &Config) -> u64 {
    config
        .get(COUNTER)
        .and_then(|text| text.parse().ok())
        .unwrap_or(0)
}

impl Role {
    /// Returns the id in the name of a volume with this role. Checking the name excludes a copy that a user has made.
    pub fn set_of(self, volume: &StoredVolume) -> Option<&str> {
        let rest = volume
            .name
            .strip_prefix("homelab.")?
            .strip_prefix(self.as_str())?
            .strip_prefix('.')?;
        rest.trim_end_matches(carrier::SUFFIX)
            .split_once('.')
            .filter(|(_, index)| volume.config.contains_key(ROLE) && index.parse::<usize>().is_ok())
            .map(|(id, _)| id)
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Copy => "copy",
            Self::Clone => "clone",
            Self::Rescue => "rescue",
            Self::Retired => "retired",
            Self::Standby => "standby",
            Self::Backup => "backup",
            Self::Cache => "cache",
            Self::Scratch => "scratch",
        }
    }

    pub fn is_role_of(self, volume: &StoredVolume) -> bool {
        volume
            .config
            .get(ROLE)
            .is_some_and(|role| role == self.as_str())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeCopy {
    /// A unique id that is part of all names that this copy uses, so that a delayed request can't harm another copy.
    pub id: String,
    /// The value of [`DATA_OF`].
    pub owner: String,
    pub from: String,
    pub to: String,
    pub volumes: Vec<Source>,
    /// The number of rounds in which every refresh has succeeded. Only their snapshots are good: Incus also lists
    /// snapshots whose data has never arrived.
    pub rounds: u32,
}

/// A live volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    pub pool: String,
    pub name: String,
    /// The config keys that only a live volume may have.
    pub keys: Config,
}

impl From<&StoredVolume> for Source {
    fn from(volume: &StoredVolume) -> Self {
        let mut keys = volume.config.clone();
        keys.retain(|key, _| is_only_for_live(key));
        Self {
            pool: volume.pool.clone(),
            name: volume.name.clone(),
            keys,
        }
    }
}

/// Whether a key identifies a live volume, or schedules snapshots of it.
fn is_only_for_live(name: &str) -> bool {
    name.starts_with(KEY_PREFIX) && name != key::PROJECT || name.starts_with("snapshots.")
}

impl VolumeCopy {
    /// Returns the name of the copy, the clone or the rescue volume that belongs to `volumes[index]`.
    pub fn name(&self, role: Role, index: usize) -> String {
        let is_disk = self
            .volumes
            .get(index)
            .is_some_and(|source| carrier::is_root_disk(&source.name));
        let suffix = if is_disk { carrier::SUFFIX } else { "" };
        format!("{}{index}{suffix}", Self::prefix(role, &self.id))
    }

    /// Returns the same copy in the other direction.
    pub(crate) fn reversed(&self) -> Self {
        Self {
            from: self.to.clone(),
            to: self.from.clone(),
            ..self.clone()
        }
    }

    pub fn prefix(role: Role, id: &str) -> String {
        format!("homelab.{}.{id}.", role.as_str())
    }

    /// Returns the name of the snapshots of a round, counted from 1.
    pub fn snapshot(&self, round: u32) -> String {
        format!("{SNAPSHOT_PREFIX}{}-{round}", self.id)
    }

    /// Returns the config of a new copy or clone. It keeps `volatile.idmap.*`, or Incus would shift the owners twice.
    pub fn config(&self, role: Role, source: &Source, mut live: Config) -> Config {
        live.retain(|key, _| {
            !is_only_for_live(key)
                && (!key.starts_with("volatile.") || key.starts_with("volatile.idmap."))
        });
        if matches!(role, Role::Copy | Role::Standby | Role::Backup) && live.contains_key(SIZE) {
            live.insert(SIZE.to_owned(), size_of_copy(&live).to_owned());
        }
        live.extend(self.role_keys(role, source));
        live
    }

    /// Returns the copy or the clone of `volumes[index]` on the member `to`. `live` is the config of its source.
    pub fn new_volume(&self, role: Role, index: usize, live: Config) -> StoredVolume {
        let source = &self.volumes[index];
        StoredVolume {
            pool: source.pool.clone(),
            name: self.name(role, index),
            member: self.to.clone(),
            config: self.config(role, source, live),
            ..StoredVolume::default()
        }
    }

    /// Returns the change of keys that turns a live volume into a rescue volume. An empty value removes a key.
    pub fn rescue_keys(&self, source: &Source) -> Config {
        let removed = source.keys.keys().map(|key| (key.clone(), String::new()));
        removed
            .chain(self.role_keys(Role::Rescue, source))
            .collect()
    }

    fn role_keys(&self, role: Role, source: &Source) -> [(String, String); 3] {
        [
            (ROLE, role.as_str()),
            (DATA_OF, &self.owner),
            (ORIGIN, &source.name),
        ]
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
    }
}

impl Source {
    /// Returns the change of keys that turns a clone into the live volume.
    pub fn activation(&self) -> Config {
        let removed = [ROLE, DATA_OF, ORIGIN].map(|key| (key.to_owned(), String::new()));
        removed.into_iter().chain(self.keys.clone()).collect()
    }
}

/// Whether a move has taken this snapshot.
pub fn is_own_snapshot(name: &str) -> bool {
    name.starts_with(SNAPSHOT_PREFIX)
}

/// Whether a storage driver makes snapshots and clones without copying the data.
pub fn is_copy_on_write(driver: &str) -> bool {
    matches!(driver, "btrfs" | "zfs")
}

/// Returns the id in a name such as `homelab.standby.ID.0`.
pub(crate) fn set_in_name(name: &str) -> Option<&str> {
    name.strip_prefix("homelab.")?.split('.').nth(1)
}

/// Returns the name of the volume with restic's cache for a unit.
pub fn cache_name(unit: &Unit, project: &str) -> String {
    let id = format!("{:08x}", stable_hash(&format!("{project}/{unit}")));
    VolumeCopy::prefix(Role::Cache, &id) + "0"
}

pub fn is_retired(name: &str) -> bool {
    name.starts_with("homelab.retired.")
}

pub fn is_cache(name: &str) -> bool {
    name.starts_with("homelab.cache.")
}
