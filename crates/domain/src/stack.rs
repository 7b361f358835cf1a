//! A stack is a group of apps that run on one member, reach each other by name, and can share volumes.
//! Its profiles are called `stack.<name>.r<N>` and its volumes `stack.<name>.<volume>`. The prefix `stack.` lets a
//! stack and an app have the same name. Older homelab releases ignore profiles and volumes with this prefix.

pub mod admit;
pub mod apps;
pub mod declared;
pub mod first_content;
pub mod hosts;
pub mod isolation;
pub mod observed;
pub mod step;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::app::spec::{Mode, Owner, VolumeClass};
use crate::protection::Protection;
use crate::store::entry::{Document, Entry, Kind};
use crate::store::{AppRecord, Fleet, Progress};

/// The config key that names the stack of a volume or a workload.
pub const KEY: &str = "user.homelab-ops.stack";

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
    /// Whether only the stack's own apps reach its private ports.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub isolated: bool,
    /// The volumes that the stack's apps can share, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub volumes: BTreeMap<String, SharedVolume>,
    /// The snapshots, copies and backups of all volumes of the stack and of its apps.
    #[serde(default, skip_serializing_if = "Protection::is_default")]
    pub protection: Protection,
}

impl Document for StackSpec {
    const KIND: Kind = Kind::Stack;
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

impl Fleet {
    /// Returns the entry of a stack, unless the stack is destroyed.
    pub fn stack(&self, name: &str) -> Option<&Entry<StackSpec>> {
        let entry = self.stacks.get(name);
        entry.filter(|entry| entry.deleted.is_none())
    }

    /// Whether the stack has a shared volume, or any app in the stack has a volume of its own.
    pub fn has_volumes(&self, stack: &str) -> bool {
        let own = self.stack(stack).and_then(|entry| entry.spec.as_ref());
        let mut apps = self.apps_of(stack).filter_map(|(_, record)| record.spec());
        own.is_some_and(|own| !own.volumes.is_empty()) || apps.any(|spec| !spec.volumes.is_empty())
    }

    /// Returns the apps of a stack. An app that is leaving the stack is included until its rollout or destroy ends.
    pub fn apps_of<'a>(&'a self, stack: &'a str) -> impl Iterator<Item = (&'a str, &'a AppRecord)> {
        let apps = self.apps.iter().filter(move |(_, record)| {
            let mut specs = record.spec().into_iter().chain(record.last_good());
            specs.any(|spec| spec.stack.as_deref() == Some(stack))
                && record.progress() != Progress::Gone
        });
        apps.map(|(name, record)| (name.as_str(), record))
    }
}
