//! Supports `root_disk = { keep = true }`. Such an app's workload is updated in place instead of being replaced, and
//! its root disk counts as one of the app's volumes.

use std::borrow::Cow;
use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::keys::EVACUATE;
use super::{AppSpec, Health, KEY_PREFIX, Kind, Volume, VolumeClass};

/// The key of the root disk among an app's volumes. It can't collide with a name in `volumes`, which can't have an
/// underscore.
pub const ROOT_DISK: &str = "root_disk";

/// The config key with the [`restart_hash`](AppSpec::restart_hash) of a workload.
pub const RESTART_HASH: &str = "user.homelab-ops.restart-spec";

/// The keys below `user.` that cloud-init reads at a boot.
const CLOUD_INIT_KEYS: [&str; 4] = [
    "user.meta-data",
    "user.network-config",
    "user.user-data",
    "user.vendor-data",
];

/// A root disk that outlives all changes of its app.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RootDisk {
    /// The size in bytes. If absent, the root device or the pool decides.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<u64>,
}

impl AppSpec {
    pub fn keeps_root_disk(&self) -> bool {
        self.root_disk.is_some()
    }

    /// Whether the app has any [`data_volumes`](Self::data_volumes).
    pub fn has_data(&self) -> bool {
        self.keeps_root_disk() || !self.volumes.is_empty()
    }

    /// Returns the app's `volumes` and its kept root disk. Snapshots, moves, copies and backups cover these.
    pub fn data_volumes(&self) -> Cow<'_, BTreeMap<String, Volume>> {
        let mut all = Cow::Borrowed(&self.volumes);
        if self.keeps_root_disk() {
            let disk = Volume {
                // All volumes of an app have the same class, so the root disk takes theirs. It is in a shared pool if
                // they are.
                class: all
                    .values()
                    .next()
                    .map_or(VolumeClass::Local, |one| one.class),
                pool: None,
                path: "/".to_owned(),
                size: None,
                owner: None,
            };
            all.to_mut().insert(ROOT_DISK.to_owned(), disk);
        }
        all
    }

    /// Returns a hash of the settings whose change requires a restart of a workload that keeps its root disk.
    pub fn restart_hash(&self) -> String {
        let (mut spec, kind) = (self.clone(), self.workload.kind);
        (spec.health, spec.placement) = (Health::default(), None);
        spec.workload.stop_grace_seconds = None;
        spec.workload.config.retain(|key, _| !kind.is_live_key(key));
        spec.workload
            .devices
            .retain(|_, device| !kind.is_hotpluggable(device));
        if kind == Kind::Container {
            spec.root_disk = Some(RootDisk::default());
        }
        spec.unsized_hash()
    }
}

impl Kind {
    /// Whether a change of this config key takes effect while the instance runs.
    pub fn is_live_key(self, key: &str) -> bool {
        match (key.split_once('.'), self) {
            (Some(("boot" | "snapshots", _)), _) => true,
            (Some(("user", _)), _) => {
                !key.starts_with(KEY_PREFIX) && !CLOUD_INIT_KEYS.contains(&key)
            }
            (Some(("limits", limit)), Kind::Container) => !limit.starts_with("kernel."),
            (Some(("limits", limit)), Kind::Vm) => ["cpu", "memory"].contains(&limit),
            _ => key == EVACUATE,
        }
    }

    /// Whether this device can be added to or removed from a running instance. A NIC can't, because a guest configures
    /// its NICs only at boot.
    pub fn is_hotpluggable(self, device: &BTreeMap<String, String>) -> bool {
        let text = |key: &str| device.get(key).map_or("", String::as_str);
        match text("type") {
            "proxy" | "usb" | "unix-block" | "unix-char" | "unix-hotplug" => true,
            "disk" | "gpu" => self == Kind::Container && text("path") != "/",
            _ => false,
        }
    }
}
