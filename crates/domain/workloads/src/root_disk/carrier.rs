//! Computes the settings that turn a workload into a carrier, and a carrier back into a workload. A carrier is an Incus
//! instance that can't boot, and only holds a kept root disk or a copy of one.

use std::collections::BTreeMap;

use domain_fleet::observation::LAST_POWER;
use domain_fleet::root_disk::kept::{IDENTITY, KEPT};
use domain_fleet::store::record::Record as _;
use domain_fleet::store::scratch::Scratch;
use domain_fleet::volume_config::Config;
use domain_spec::app::keys::{EVACUATE, PROTECTION};
use domain_spec::app::{Kind, key};
use serde::{Deserialize, Serialize};

use super::{Machine, Settings};
use crate::render::autostart::AUTOSTART;

/// The config keys that an instance keeps for as long as it has a workload's name. They let a rollout or a restore test
/// recognise the instance after an interruption.
pub const WORKLOAD_KEYS: [&str; 6] = [
    Scratch::KEY,
    key::APP,
    key::GENERATION,
    key::ADOPTED,
    KEPT,
    PROTECTION,
];

const DESCRIPTION: &str = "homelab stores a root disk in this instance. It must not run.";

/// The prefixes of the config keys that describe the disk's content. The firmware keys are included, because changing
/// them erases the firmware's variables.
const DISK_KEYS: [&str; 9] = [
    "image.",
    "security.csm",
    "security.secureboot",
    "volatile.apply_nvram",
    "volatile.base_image",
    "volatile.idmap.",
    "volatile.last_state.idmap",
    "volatile.uuid",
    "volatile.vm.rtc_",
];

/// Incus changes these keys at each copy and rename, so we save and restore them. Otherwise the guest would initialize
/// itself again, with new SSH host keys.
const FIRST_BOOT_KEYS: [&str; 2] = ["volatile.cloud-init.instance-id", "volatile.apply_template"];

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Identity {
    app: String,
    /// The MAC address of each network card.
    macs: Config,
    /// The values of [`FIRST_BOOT_KEYS`].
    keys: Config,
}

/// Returns the [`WORKLOAD_KEYS`] among `settings`.
pub fn workload_keys(settings: &Settings) -> Config {
    let config = settings.config.clone().into_iter();
    config
        .filter(|(key, _)| WORKLOAD_KEYS.contains(&key.as_str()))
        .collect()
}

impl Machine {
    /// Returns the settings of an instance that only stores this disk. It has no network, no volume and no secret.
    pub fn carrier(&self) -> Settings {
        let mut config = self.expanded_config.clone();
        config.retain(|key, _| DISK_KEYS.iter().any(|start| key.starts_with(start)));
        // Incus has no key that forbids a start, so add a setting that makes every start fail.
        let blocker = match self.kind {
            Kind::Container => ("raw.lxc", "lxc.hook.pre-start = /bin/false"),
            Kind::Vm => ("raw.qemu", "-homelab-stores-a-disk-here"),
        };
        // Serialising maps with string keys can't fail.
        let identity = serde_json::to_string(&self.identity()).unwrap_or_default();
        let keys = [
            blocker,
            (AUTOSTART, "false"),
            (LAST_POWER, "STOPPED"),
            (EVACUATE, "stop"),
            (IDENTITY, &identity),
        ];
        config.extend(keys.map(|(key, value)| (key.to_owned(), value.to_owned())));
        let root = self.root().map(|(name, root)| (name.clone(), root.clone()));
        Settings {
            description: DESCRIPTION.to_owned(),
            config,
            devices: self.tpms().chain(root).collect(),
            profiles: Vec::new(),
        }
    }

    /// Returns the settings that reduce a replaced workload of `app` to its root disk, so that a user can inspect the
    /// disk.
    pub fn rescue(&self, app: &str) -> Settings {
        let mut new = self.carrier();
        new.config
            .retain(|key, _| key != IDENTITY && !key.starts_with("raw."));
        new.config.insert(key::RESCUE_OF.to_owned(), app.to_owned());
        new.description = format!("The root disk of a replaced workload of app {app}.");
        new
    }

    /// Like [`carrier`](Self::carrier), for a copy in `pool`. A copy inherits each setting that its request doesn't name.
    pub fn carrier_of_copy(&self, pool: &str) -> Settings {
        let mut new = self.carrier();
        for key in self
            .own
            .config
            .keys()
            .filter(|key| !key.starts_with("volatile."))
        {
            new.config.entry(key.clone()).or_default();
        }
        let nothing = || BTreeMap::from([("type".to_owned(), "none".to_owned())]);
        for name in self.own.devices.keys() {
            new.devices.entry(name.clone()).or_insert_with(nothing);
        }
        if let Some(root) = self.root().and_then(|(name, _)| new.devices.get_mut(name)) {
            root.insert("pool".to_owned(), pool.to_owned());
        }
        new
    }

    /// Returns the settings of this carrier with the `devices` of a newer copy.
    pub fn with_devices(&self, devices: &BTreeMap<String, Config>) -> Settings {
        self.with_disk(Settings {
            devices: devices.clone(),
            ..self.own.clone()
        })
    }

    /// Returns the settings that turn this carrier into the workload `wanted`. The caller applies
    /// [`Self::identity_keys`] afterwards.
    pub fn attached(&self, wanted: Settings) -> Settings {
        let mut new = self.with_disk(wanted);
        self.retain_keys(&mut new, &[IDENTITY]);
        new
    }

    /// Returns the config changes that restore the saved MAC addresses and cloud-init keys, so that the guest sees the
    /// same machine as before. A disk from another app gets new MAC addresses instead. If any address is new,
    /// cloud-init must configure the network again.
    pub fn identity_keys(&self) -> Config {
        let (saved, mut keys) = (
            self.identity(),
            Config::from([(IDENTITY.to_owned(), String::new())]),
        );
        if self.own.config.get(key::APP) != Some(&saved.app) {
            return keys;
        }
        let mut has_same_cards = true;
        for (name, mac) in saved.macs {
            match self
                .expanded_devices
                .get(&name)
                .map(|card| card.get("hwaddr"))
            {
                Some(None) => drop(keys.insert(mac_key(&name), mac)),
                Some(Some(fixed)) => has_same_cards &= fixed.eq_ignore_ascii_case(&mac),
                None => has_same_cards = false,
            }
        }
        keys.extend(saved.keys.into_iter().filter(|_| has_same_cards));
        keys
    }

    fn identity(&self) -> Identity {
        let text = |key: &str| self.own.config.get(key).cloned();
        if let Some(saved) = text(IDENTITY) {
            return serde_json::from_str(&saved).unwrap_or_default();
        }
        let mac = |(name, device): (&String, &Config)| {
            Some((
                name.clone(),
                device.get("hwaddr").cloned().or(text(&mac_key(name)))?,
            ))
        };
        Identity {
            app: text(key::APP).unwrap_or_default(),
            macs: self.expanded_devices.iter().filter_map(mac).collect(),
            keys: FIRST_BOOT_KEYS
                .map(|key| (key.to_owned(), text(key).unwrap_or_default()))
                .into(),
        }
    }
}

fn mac_key(device: &str) -> String {
    format!("volatile.{device}.hwaddr")
}
