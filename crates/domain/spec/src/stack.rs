//! A stack is a group of apps that run on one member, reach each other by name, and can share volumes.
//! Its profiles are called `stack.<name>.r<N>` and its volumes `stack.<name>.<volume>`. The prefix `stack.` lets a
//! stack and an app have the same name.

pub mod declared;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::app::{AppSpec, Mode, Owner, Placement, VolumeClass};
use crate::protection::Protection;

/// The config key that names the stack of a volume or a workload.
pub const KEY: &str = "user.homelab-ops.stack";

/// The default mode of a volume's root folder, as in Docker. With Incus's default mode, only the folder's owner could
/// list the folder.
const DEFAULT_MODE: Mode = Mode(0o755);

/// The mode bits that Incus can set when it creates a volume. A later step adds the others, such as setgid.
pub const PERMISSIONS: u32 = 0o777;

/// The spec of a stack. The provider fills in an omitted member or pool before it publishes the spec.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StackSpec {
    /// Unique among the stacks of the fleet.
    pub name: String,
    /// The member that runs the stack's apps; `None` on a standalone server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
    /// The declared member, if a move has changed `member` since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moved_from: Option<String>,
    /// Whether a move may stop the stack's apps.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub allow_stop: bool,
    /// Whether the stack's private ports are reachable only from its own apps.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub isolated: bool,
    /// The volumes that the stack's apps can share, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub volumes: BTreeMap<String, SharedVolume>,
    /// The snapshots, copies and backups of all volumes of the stack and of its apps.
    #[serde(default, skip_serializing_if = "Protection::is_default")]
    pub protection: Protection,
}

/// A volume that the apps of a stack can share.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SharedVolume {
    pub class: VolumeClass,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// The size in bytes; `None` for the pool's default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<u64>,
    /// The owner of the volume's root folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// The mode of the volume's root folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<Mode>,
}

/// Returns the Incus name of a shared volume.
pub fn volume_name(stack: &str, volume: &str) -> String {
    format!("stack.{stack}.{volume}")
}

impl SharedVolume {
    pub fn initial_mode(&self) -> Mode {
        self.mode
            .map_or(DEFAULT_MODE, |mode| Mode(mode.0 & PERMISSIONS))
    }
}

impl AppSpec {
    /// Returns a copy of the spec that is placed on the stack's member. Placement doesn't affect the spec's hash.
    #[must_use]
    pub fn placed_in(&self, stack: &StackSpec) -> Self {
        Self {
            placement: stack.member.as_deref().map(Placement::on_member),
            ..self.clone()
        }
    }
}
