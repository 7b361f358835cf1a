//! Computes the settings that edit a workload with a kept root disk in place, and those that revert the edit.
//!
//! The request that writes the new settings also saves the previous ones, so any later process can revert it.

use domain_fleet::observation::marks::{AUTOSTART_KEY, CHECK_DEVICE, MAC_FILTERING};
use domain_fleet::root_disk::kept::{PREVIOUS, REVERT_RESTARTS};
use domain_fleet::volume_config::Config;
use domain_spec::app::oci::raw_lxc;
use domain_spec::app::root_disk::RESTART_HASH;
use domain_spec::app::{KEY_PREFIX, key};
use domain_spec::hook::Mark;
use serde::{Deserialize, Serialize};

use super::{Machine, Settings, is_of_incus, marks};
use crate::render::CLUSTER_GROUP;
use crate::render::autostart::AUTOSTART;
use crate::render::root::is_root;

/// Our own keys that a live edit writes or removes.
const LIVE_KEYS: [&str; 6] = [
    key::SPEC,
    key::UNSIZED_SPEC,
    RESTART_HASH,
    key::HEALTHY_SINCE,
    AUTOSTART_KEY,
    CLUSTER_GROUP,
];

/// The state before an edit.
#[derive(Serialize, Deserialize)]
pub struct PreviousSettings {
    settings: Settings,
    pub files: Vec<SavedFile>,
}

/// A file that the next start overwrites or deletes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SavedFile {
    pub path: String,
    /// The path of its copy. `None` if the file didn't exist.
    pub copy: Option<String>,
}

impl Machine {
    /// Returns the settings that give a stopped workload all of `wanted`.
    pub fn edited(&self, wanted: Settings, files: Vec<SavedFile>) -> Settings {
        self.with_previous(self.in_place(wanted), files, true)
    }

    /// Returns the settings that give a running workload those parts of `wanted` that need no restart.
    pub fn edited_live(&self, wanted: Settings) -> Settings {
        let is_live_key = |key: &str| self.kind.is_live_key(key) || LIVE_KEYS.contains(&key);
        let is_live_device = |name: &str, device: &Config| {
            is_root(device) || name != CHECK_DEVICE && self.kind.is_hotpluggable(device)
        };
        let mut new = self.own.clone();
        new.config.retain(|key, _| !is_live_key(key));
        new.config.extend(
            wanted
                .config
                .into_iter()
                .filter(|(key, _)| is_live_key(key)),
        );
        new.devices
            .retain(|name, device| !is_live_device(name, device));
        new.devices.extend(
            wanted
                .devices
                .into_iter()
                .filter(|(name, device)| is_live_device(name, device)),
        );
        let new = self.in_place(new);
        // A revert must restart the guest, which may not recover from bad settings by itself. That is unnecessary if
        // only our own keys have changed, as for a new health check.
        let restarts =
            without_own_keys(new.clone()) != without_own_keys(self.in_place(self.own.clone()));
        self.with_previous(new, Vec::new(), restarts)
    }

    /// Returns `None` if the workload has no unfinished edit.
    pub fn previous(&self) -> Option<PreviousSettings> {
        serde_json::from_str(self.own.config.get(PREVIOUS)?).ok()
    }

    /// Returns the settings from before the edit. A disk that has grown keeps its size.
    pub fn reverted(&self) -> Settings {
        // If the saved settings are damaged, the current ones stay.
        let mut settings = self
            .previous()
            .map_or_else(|| self.own.clone(), |previous| previous.settings);
        settings
            .config
            .retain(|key, _| key != PREVIOUS && key != REVERT_RESTARTS);
        self.in_place(settings)
    }

    fn in_place(&self, wanted: Settings) -> Settings {
        let mut new = self.with_disk(wanted);
        new.config.extend(marks());
        new.description.clone_from(&self.own.description);
        self.retain_keys(&mut new, &[key::ADOPTED, key::IMAGE]);
        // Preserve these keys, because a failover relies on them. Only the agent turns autostart back on.
        if self.own.config.contains_key(AUTOSTART_KEY) {
            self.retain_keys(&mut new, &[AUTOSTART, AUTOSTART_KEY]);
        }
        self.retain_lease_guard(&mut new);
        new
    }

    /// Keeps the hook and the MAC filters of a network lease. The workload keeps its name, so a failover still counts
    /// on them. Only the agent removes them.
    fn retain_lease_guard(&self, new: &mut Settings) {
        let before = self.own.config.get(raw_lxc::KEY).map_or("", String::as_str);
        let Some(hook) = before.lines().find(|line| Mark::LEASE.is_on(line)) else {
            return;
        };
        let text = new.config.entry(raw_lxc::KEY.to_owned()).or_default();
        *text = Mark::LEASE.replace(text, Some(hook));
        for (name, device) in &mut new.devices {
            let filter = self
                .own
                .devices
                .get(name)
                .and_then(|own| own.get_key_value(MAC_FILTERING));
            if let Some((key, value)) =
                filter.filter(|_| device.get("type").is_some_and(|kind| kind == "nic"))
            {
                device.insert(key.clone(), value.clone());
            }
        }
    }

    fn with_previous(&self, mut new: Settings, files: Vec<SavedFile>, restarts: bool) -> Settings {
        let mut settings = self.own.clone();
        settings.config.retain(|key, _| !is_of_incus(key));
        // Serialising maps with string keys can't fail.
        let previous =
            serde_json::to_string(&PreviousSettings { settings, files }).unwrap_or_default();
        new.config.insert(PREVIOUS.to_owned(), previous);
        new.config
            .extend(restarts.then(|| (REVERT_RESTARTS.to_owned(), "true".to_owned())));
        // Keep the settings that were saved first, so that a retried edit doesn't save its own result as the previous
        // state.
        self.retain_keys(&mut new, &[PREVIOUS, REVERT_RESTARTS]);
        new
    }
}

fn without_own_keys(mut settings: Settings) -> Settings {
    settings
        .config
        .retain(|key, _| !key.starts_with(KEY_PREFIX));
    settings
}
