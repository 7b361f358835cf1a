//! Shows a test the true state at once, also on unreachable members and without a quorum.

use std::collections::{BTreeMap, BTreeSet};

use super::super::instance::{Instance, Power};
use super::super::state::{is_on, key};
use super::Control;

/// The true state of an instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrueInstance {
    pub name: String,
    pub member: String,
    /// False if it is stopped or frozen.
    pub is_running: bool,
    /// Whether its image makes it exit soon after each start.
    pub is_broken: bool,
    pub is_protected: bool,
    pub started_at: String,
}

impl TrueInstance {
    fn of(name: &str, instance: &Instance) -> Self {
        Self {
            name: name.to_owned(),
            member: instance.location.clone(),
            is_running: instance.power == Power::Running,
            is_broken: instance.last_words().is_some(),
            is_protected: is_on(&instance.config, "security.protection.delete"),
            started_at: instance.last_used_at.clone(),
        }
    }
}

/// What a member's kernel knows of an instance that runs or is frozen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LiveInstance {
    pub name: String,
    pub started_at: String,
    /// The value of `raw.lxc` with which it has started.
    pub raw_lxc: String,
    /// The names of its devices, each with its MAC address.
    pub devices: BTreeMap<String, Option<String>>,
}

/// A start or a stop of an instance. A start that a hook ends has no stop.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PowerEvent {
    pub instance: String,
    pub member: String,
    pub is_start: bool,
    /// The value of `raw.lxc` with which it has started.
    pub raw_lxc: String,
}

impl Control {
    /// Returns the starts and stops since the last call, oldest first. The first call returns none.
    pub fn take_power_log(&self) -> Vec<PowerEvent> {
        self.0
            .state()
            .power_log
            .replace(Vec::new())
            .unwrap_or_default()
    }

    /// Returns when a member has booted; `None` if it has no power, or was removed.
    pub fn booted_at(&self, member: &str) -> Option<tokio::time::Instant> {
        self.0.state().member(member)?.boot()
    }

    /// Returns the instances of the default project that have a process on a member.
    pub fn live_instances(&self, member: &str) -> Vec<LiveInstance> {
        let state = self.0.state();
        state
            .instances_of(Some("default"))
            .filter(|(_, instance)| instance.location == member && instance.power != Power::Stopped)
            .map(|((_, name), instance)| {
                let devices = instance.expanded.1.iter().map(|(name, device)| {
                    let chosen = instance.config.get(&format!("volatile.{name}.hwaddr"));
                    (name.clone(), device.get("hwaddr").or(chosen).cloned())
                });
                LiveInstance {
                    name: name.clone(),
                    started_at: instance.last_used_at.clone(),
                    raw_lxc: instance.started_lxc.clone(),
                    devices: devices.collect(),
                }
            })
            .collect()
    }

    /// Returns the instances of the default project whose config has this key and value.
    pub fn instances_with(&self, key: &str, value: &str) -> Vec<TrueInstance> {
        let state = self.0.state();
        state
            .instances_of(Some("default"))
            .filter(|(_, instance)| instance.config.get(key).is_some_and(|set| set == value))
            .map(|((_, name), instance)| TrueInstance::of(name, instance))
            .collect()
    }

    /// Returns what `read` makes of each instance of all projects, and of its config.
    pub fn map_instances<T>(
        &self,
        read: impl Fn(TrueInstance, &BTreeMap<String, String>) -> T,
    ) -> Vec<T> {
        let state = self.0.state();
        let instances = state.instances.iter();
        instances
            .map(|((_, name), instance)| read(TrueInstance::of(name, instance), &instance.config))
            .collect()
    }

    /// Returns the records that an instance of the default project finds in a volume, unless that isn't attached.
    pub fn read_volume(&self, instance: &str, name: &str) -> Option<BTreeSet<u64>> {
        let state = self.0.state();
        let instance = state.instances.get(&key("default", instance))?;
        let mut volumes = state.volumes.iter();
        let volume =
            volumes.find(|volume| volume.name == name && volume.is_attached_to(instance))?;
        Some(volume.head.records.clone())
    }

    /// Returns the records on the root disk of an instance of the default project.
    pub fn read_root_disk(&self, instance: &str) -> Option<BTreeSet<u64>> {
        self.read_volume(instance, instance).or_else(|| {
            Some(
                self.0
                    .state()
                    .instances
                    .get(&key("default", instance))?
                    .records
                    .clone(),
            )
        })
    }

    /// Returns the config of each profile whose name begins with `prefix`, by the rest of its name.
    pub fn profiles(
        &self,
        project: &str,
        prefix: &str,
    ) -> BTreeMap<String, BTreeMap<String, String>> {
        let state = self.0.state();
        let following = state.profiles.range(key(project, prefix)..);
        following
            .map_while(|((home, name), profile)| {
                let rest = name.strip_prefix(prefix).filter(|_| home == project)?;
                Some((rest.to_owned(), profile.config.clone()))
            })
            .collect()
    }

    /// Returns each start of a program that ends by itself, also in instances that are gone.
    pub fn program_starts(&self) -> Vec<crate::server::ProgramStart> {
        self.0.state().program_starts.clone()
    }

    /// Whether restic is running in an instance.
    pub fn runs_restic(&self, instance: &str) -> bool {
        let end = self.0.state().repository.busy_until.get(instance).copied();
        end > Some(tokio::time::Instant::now())
    }
}
