//! The mounts of a workload other than its own volumes: host folders, NFS and SMB shares, volumes of its stack, and
//! tmpfs.

use core::fmt;
use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::AppSpec;
use crate::app::device::disk_path;
use crate::app::share::Share;

/// A host folder or a share that is mounted into a workload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Mount {
    pub source: MountSource,
    /// The absolute path in the workload.
    pub path: String,
    /// Whether the mount is read-only.
    pub read_only: bool,
    /// Whether a container sees the same user and group ids as the member.
    pub shift: bool,
    /// Whether the user has declared that the folder has the same content on all members. A share always has.
    pub same_everywhere: bool,
}

/// What a mount shows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum MountSource {
    /// The absolute path of a folder on the member.
    Folder(String),
    Share(Share),
}

impl MountSource {
    pub fn folder(&self) -> Option<&str> {
        match self {
            Self::Folder(path) => Some(path),
            Self::Share(_) => None,
        }
    }

    pub fn share(&self) -> Option<&Share> {
        match self {
            Self::Folder(_) => None,
            Self::Share(share) => Some(share),
        }
    }
}

impl fmt::Display for MountSource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder(path) => path.fmt(formatter),
            Self::Share(share) => share.fmt(formatter),
        }
    }
}

/// A volume of the app's stack that is mounted into a workload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StackMount {
    /// The name of the volume in the stack.
    pub volume: String,
    /// The absolute path in the workload.
    pub path: String,
    /// Whether the mount is read-only.
    pub read_only: bool,
    /// The mounted folder, relative to the top of the volume. If absent, the workload gets the whole volume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subpath: Option<String>,
}

/// A file system in memory.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Tmpfs {
    /// The size limit in bytes. Without one, the kernel allows half of the memory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<u64>,
}

/// The path of the shared memory of a container.
pub const SHM: &str = "/dev/shm";

/// Whether `path` is `folder` or inside it.
pub fn is_within(path: &str, folder: &str) -> bool {
    let rest = path.strip_prefix(folder.trim_end_matches('/'));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl AppSpec {
    /// Returns the declared mount points. Profiles can add more.
    pub fn mount_points(&self) -> BTreeSet<&str> {
        let volumes = self.volumes.values().map(|volume| &volume.path);
        let shared = self.stack_volumes.values().map(|volume| &volume.path);
        let mounts = self.mounts.values().map(|mount| &mount.path);
        let paths = volumes
            .chain(shared)
            .chain(mounts)
            .chain(self.workload.tmpfs.keys());
        let devices = self.workload.devices.values().filter_map(disk_path);
        paths.map(String::as_str).chain(devices).collect()
    }
}
