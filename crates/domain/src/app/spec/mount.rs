//! The mounts of a workload other than its own volumes: host folders, stack volumes and tmpfs.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::AppSpec;
use crate::app::render::disk_path;

/// A host folder that is mounted into a workload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Mount {
    /// The absolute path on the member.
    pub source: String,
    /// The absolute path in the workload.
    pub path: String,
    /// Whether the mount is read-only.
    pub read_only: bool,
    /// Whether a container sees the same user and group ids as the member.
    pub shift: bool,
    /// Whether the user has declared that the folder has the same content on all members.
    pub same_everywhere: bool,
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
pub(crate) fn is_within(path: &str, folder: &str) -> bool {
    let rest = path.strip_prefix(folder.trim_end_matches('/'));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl AppSpec {
    /// Returns the declared mount points. Profiles can add more.
    pub(crate) fn mount_points(&self) -> BTreeSet<&str> {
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
