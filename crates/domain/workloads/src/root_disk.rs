//! Computes the settings of an Incus instance whose root disk is kept across rollouts. The declaration replaces all
//! settings, as it would in a new generation, except those that belong to the disk.

mod carrier;
mod edit;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use domain_fleet::moves::method::Method;
use domain_fleet::root_disk::kept::KEPT;
use domain_fleet::volume_config::{Config, SIZE};
use domain_spec::app::keys::{EVACUATE, PROTECTION};
use domain_spec::app::{AppSpec, Kind};
use domain_spec::value::size::parse_size;
use serde::{Deserialize, Serialize};

use crate::render::CLUSTER_GROUP;
use crate::render::root::is_root;

pub use carrier::{WORKLOAD_KEYS, workload_keys};
pub use edit::{PreviousSettings, SavedFile};

/// The settings of an instance that one update request replaces. Doesn't implement `Debug`, because the values may be
/// secrets.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    pub description: String,
    pub config: Config,
    pub devices: BTreeMap<String, Config>,
    pub profiles: Vec<String>,
}

/// An instance or one of its snapshots, as it is now.
#[derive(Clone, Default)]
pub struct Machine {
    pub kind: Kind,
    pub own: Settings,
    /// The instance's config, merged with that of its profiles.
    pub expanded_config: Config,
    /// The instance's devices, merged with those of its profiles.
    pub expanded_devices: BTreeMap<String, Config>,
}

impl Settings {
    /// Without `profiles`, the instance gets the profile `default`, as in a create.
    pub fn new(
        description: String,
        config: Config,
        devices: BTreeMap<String, Config>,
        profiles: Option<Vec<String>>,
    ) -> Self {
        Self {
            description,
            config,
            devices,
            profiles: profiles.unwrap_or_else(|| vec!["default".to_owned()]),
        }
    }
}

/// Returns the config keys that mark a workload's root disk as kept. With them, Incus refuses every delete request,
/// even a delayed one.
pub fn marks() -> Config {
    [(KEPT, "kept"), (PROTECTION, "true")]
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into()
}

/// Returns the config key that stops Incus from moving a local root disk during an evacuation. Every move is then ours
/// and has a record, as with any volume.
pub fn evacuation(spec: &AppSpec) -> Option<(String, String)> {
    let stays = spec.keeps_root_disk()
        && Method::of(spec) == Method::Copy
        && !spec.workload.config.contains_key(EVACUATE);
    stays.then(|| (EVACUATE.to_owned(), "stop".to_owned()))
}

impl Machine {
    /// Returns the name and the settings of the root device.
    pub fn root(&self) -> Option<(&String, &Config)> {
        self.expanded_devices
            .iter()
            .find(|(_, device)| is_root(device))
    }

    /// Returns the TPM devices. They must be preserved, because Incus deletes the keys in a TPM together with its
    /// device.
    fn tpms(&self) -> impl Iterator<Item = (String, Config)> {
        let devices = self.expanded_devices.clone().into_iter();
        devices.filter(|(_, device)| device.get("type").is_some_and(|kind| kind == "tpm"))
    }

    /// Adds to `wanted` the current settings that belong to the disk: Incus's own config keys, the pool, the size if it
    /// is larger, and the TPM.
    fn with_disk(&self, mut wanted: Settings) -> Settings {
        let config = self.own.config.clone().into_iter();
        wanted
            .config
            .extend(config.filter(|(key, _)| is_of_incus(key)));
        if let Some((name, current)) = self.root() {
            match wanted.devices.values_mut().find(|device| is_root(device)) {
                Some(root) => fit_root(root, current),
                None => drop(wanted.devices.insert(name.clone(), current.clone())),
            }
        }
        for (name, tpm) in self.tpms() {
            wanted.devices.entry(name).or_insert(tpm);
        }
        wanted
    }

    /// Copies those of `keys` that the instance has into `settings`.
    fn retain_keys(&self, settings: &mut Settings, keys: &[&str]) {
        let config = self.own.config.clone().into_iter();
        settings
            .config
            .extend(config.filter(|(key, _)| keys.contains(&key.as_str())));
    }
}

fn is_of_incus(key: &str) -> bool {
    key.starts_with("image.") || key.starts_with("volatile.") && key != CLUSTER_GROUP
}

/// Overwrites the settings of `root` that can't change on an existing disk with their `current` values.
fn fit_root(root: &mut Config, current: &Config) {
    let size = |device: &Config| parse_size(device.get(SIZE)?);
    let grows = size(root) > size(current);
    let is_fixed =
        |key: &str| key == "pool" || key.starts_with("initial.") || key == SIZE && !grows;
    root.retain(|key, _| !is_fixed(key));
    root.extend(current.clone().into_iter().filter(|(key, _)| is_fixed(key)));
}
