//! Stacks: apps that run on one member, reach each other by name, and can share volumes.
//!
//! ```text
//! stack/declared.rs   what the user wrote ──> StackSpec
//! stack/observed.rs   what Incus shows of a stack
//! stack/admit.rs      who may change a stack, and to what
//! stack/step.rs       what happens to its volumes
//! stack/apps.rs       whether an app fits its stack
//! stack/hosts.rs      the names in a stack, and the hosts files
//! ```
//!
//! The fleet project stores a stack as `stack.<name>.r<N>`, and its volumes are called `stack.<name>.<volume>`. No app has such
//! names, so a stack can be called like one of its apps, and releases without stacks ignore both.

pub mod admit;
pub mod apps;
pub mod declared;
pub mod hosts;
pub mod observed;
pub mod step;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::app::spec::{Mode, Owner, VolumeClass};
use crate::store::entry::{Document, Entry, Kind};
use crate::store::{AppRecord, Fleet, Progress};

/// The key by which a volume or a workload names its stack.
pub const KEY: &str = "user.homelab-ops.stack";

/// A stack. In the fleet project, the member and the pools are filled in.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StackSpec {
    /// Unique among the stacks of the fleet.
    pub name: String,
    /// The member that runs its apps; `None` where Incus is not clustered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
    /// The volumes that its apps can share, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub volumes: BTreeMap<String, SharedVolume>,
}

impl Document for StackSpec {
    const KIND: Kind = Kind::Stack;
}

/// A volume that the apps of a stack can share.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SharedVolume {
    /// Where its data lives.
    pub class: VolumeClass,
    /// The storage pool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// In bytes; `None`: what Incus gives a volume of its pool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<u64>,
    /// The owner of its top folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// The mode of its top folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<Mode>,
}

/// The name of a shared volume in Incus.
pub fn volume_name(stack: &str, volume: &str) -> String {
    format!("stack.{stack}.{volume}")
}

impl Fleet {
    /// The entry of a stack, unless it is destroyed.
    pub fn stack(&self, name: &str) -> Option<&Entry<StackSpec>> {
        let entry = self.stacks.get(name);
        entry.filter(|entry| entry.deleted.is_none())
    }

    /// Whether a stack or one of its apps has a volume.
    pub fn has_volumes(&self, stack: &str) -> bool {
        let own = self.stack(stack).and_then(|entry| entry.spec.as_ref());
        let mut apps = self.apps_of(stack).filter_map(|(_, record)| record.spec());
        own.is_some_and(|own| !own.volumes.is_empty()) || apps.any(|spec| !spec.volumes.is_empty())
    }

    /// The apps of a stack. An app that leaves it counts until its rollout or its destroy has finished.
    pub fn apps_of<'a>(&'a self, stack: &'a str) -> impl Iterator<Item = (&'a str, &'a AppRecord)> {
        let apps = self.apps.iter().filter(move |(_, record)| {
            let mut specs = record.spec().into_iter().chain(record.last_good());
            specs.any(|spec| spec.stack.as_deref() == Some(stack))
                && record.progress() != Progress::Gone
        });
        apps.map(|(name, record)| (name.as_str(), record))
    }
}
