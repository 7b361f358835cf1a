//! Preflight: everything that would stop a rollout half-way, found before anything is published or stopped.
//!
//! ```text
//! AppSpec + Facts + Observation ──┬─> preflight/quota.rs      what the project limits
//!                                 ├─> preflight/rooms.rs      profiles, pools, groups
//!                                 ├─> preflight/features.rs   the version of Incus, low-level keys
//!                                 ├─> preflight/member.rs     the declared member
//!                                 ├─> preflight/kept.rs       data that is there already
//!                                 ├─> preflight/names.rs      instance names
//!                                 ├─> preflight/volumes.rs    names of storage volumes
//!                                 ├─> preflight/protected.rs  workloads that are protected against deletion
//!                                 └─> preflight/exclusive.rs  ports of the host, fixed addresses, its devices
//! AppSpec + Facts ──────────────────> preflight/trial.rs      what Incus itself can check of keys and devices
//! ```
//!
//! Before: `reconcile/src/preflight.rs` has asked for the facts. After: each issue is a diagnostic at its attribute. Not
//! here: what a configuration alone can tell (`app/declared`).

mod addresses;
pub mod dry_run;
mod exclusive;
mod features;
mod kept;
mod kept_address;
mod listeners;
mod member;
pub mod mounts;
mod names;
mod protected;
mod quota;
mod references;
mod volumes;

use std::collections::{BTreeMap, BTreeSet};

use crate::app::observation::{Member, Observation};
use crate::app::spec::{AppSpec, Volume, VolumeClass};
use crate::store::rollout_record::Work;
use crate::value::issue::{Issue, Step};

pub use addresses::without_addresses;
pub(crate) use addresses::{fixed_address, is_address, spelled};
pub(crate) use exclusive::is_handed_over;
pub use exclusive::{is_exclusive, occupied};
pub use features::{ServerInfo, unsupported};
pub(crate) use listeners::{Listener, host_ports, port_range};
pub use member::check_data_stays;
pub use references::SHARED_DRIVERS;
pub use volumes::taken;

/// A device: a flat map of settings.
type Device = BTreeMap<String, String>;

/// Devices by name.
pub type Devices = BTreeMap<String, Device>;

/// What the cluster has, as far as it matters to an app.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Facts {
    /// The project of the workloads.
    pub project: String,
    /// Its configuration, limits included; `None` if there is no such project.
    pub limits: Option<BTreeMap<String, String>>,
    /// The profiles that workloads of the project can have, with their devices.
    pub profiles: BTreeMap<String, Devices>,
    /// The configuration of these profiles.
    pub profile_config: BTreeMap<String, BTreeMap<String, String>>,
    /// How long the name of a storage volume may be, where Incus limits that.
    pub volume_name_length: Option<usize>,
    /// The storage pools.
    pub pools: BTreeMap<String, Pool>,
    /// The provider's pool for root disks and local volumes.
    pub storage_pool: String,
    /// The provider's pool for replicated volumes.
    pub shared_pool: Option<String>,
    /// The cluster groups; `None` where Incus is not clustered.
    pub groups: Option<BTreeSet<String>>,
    /// The types of the networks that workloads can be in, and of the host's own: `bridge`, `ovn`, …
    pub networks: BTreeMap<String, String>,
    /// The managed bridges without IPv6.
    pub ipv4_only_bridges: BTreeSet<String>,
    /// The managed bridges that hand out IPv4 addresses.
    pub dhcp_bridges: BTreeSet<String>,
    /// The version and the features of Incus.
    pub server: ServerInfo,
    /// The instances of all projects.
    pub instances: Vec<Neighbour>,
}

/// A storage pool.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Pool {
    /// Its driver.
    pub driver: String,
    /// Whether all members that have it report it as made.
    pub is_ready: bool,
}

/// A storage volume of an app in another project, which keeps its volumes together with this one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OfOther {
    /// Its name.
    pub name: String,
    /// Its pool.
    pub pool: String,
    /// The project of the app.
    pub project: String,
}

/// An instance, of whomever.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Neighbour {
    /// Its name.
    pub name: String,
    /// Its project.
    pub project: String,
    /// The member that it is on; `None` where Incus is not clustered.
    pub member: Option<String>,
    /// Whether it is a virtual machine.
    pub is_vm: bool,
    /// Whether it is down.
    pub is_stopped: bool,
    /// How much it may take of its host, also by its profiles: the keys that begin with `limits.`.
    pub limits: BTreeMap<String, String>,
    /// Its devices with those of its profiles, and with the hardware addresses that Incus has given them; none if its member
    /// does not answer.
    pub devices: Devices,
}

/// Everything that is in the way of `spec`, at the attribute that is easiest to change.
///
/// # Assumptions
/// The observation is of the same moment as the facts.
pub fn check(spec: &AppSpec, facts: &Facts, observation: &Observation, work: &Work) -> Vec<Issue> {
    let mut issues = missing(spec, facts);
    if facts.limits.is_none() {
        return issues;
    }
    issues.extend(unsupported(spec, &facts.server));
    features::check_low_level(spec, facts, &mut issues);
    issues.extend(
        spec.workload
            .process
            .check_program(spec.image.config.as_ref()),
    );
    issues.extend(
        member::check_exists(spec, observation).or_else(|| check_data_stays(spec, observation)),
    );
    quota::check(spec, facts, observation, &mut issues);
    kept::check(spec, facts, observation, &mut issues);
    volumes::too_long(spec, facts, observation, &mut issues);
    names::check(spec, observation, work, &mut issues);
    protected::check(spec, observation, &mut issues);
    let before = issues.len();
    exclusive::check(spec, facts, observation, &mut issues);
    // A declared address is reported at its attribute.
    if issues.len() == before {
        issues.extend(kept_address::check(spec, facts, observation));
    }
    issues
}

/// The project, profiles, pools and groups that `spec` names and the cluster lacks.
pub fn missing(spec: &AppSpec, facts: &Facts) -> Vec<Issue> {
    // Everything else would only repeat that.
    if let Some(issue) = facts.missing_project() {
        return vec![issue];
    }
    let mut issues = Vec::new();
    references::check(spec, facts, &mut issues);
    issues
}

impl Facts {
    /// Adds to an observation of the app what the lists of instances and members don't tell.
    pub fn complete(&self, spec: &AppSpec, observation: &mut Observation) {
        observation.elsewhere = names::elsewhere(spec, self);
        self.forbid_members(observation);
    }

    /// The problem if the project of the workloads doesn't exist.
    pub fn missing_project(&self) -> Option<Issue> {
        self.limits.is_none().then(|| Issue::new(
            Vec::new(),
            format!("The project {:?} does not exist", self.project),
            "Create the project, or correct the provider's `project`. `incus project list` shows the projects. Nothing was changed.",
        ))
    }

    /// Notes the members that the project may not use.
    pub fn forbid_members(&self, observation: &mut Observation) {
        let config = self.limits.iter().flatten();
        let setting = |wanted: &str| {
            let mut config = config.clone();
            let found = config.find(|(key, _)| *key == wanted);
            found.map_or("", |(_, value)| value.as_str())
        };
        let groups = setting("restricted.cluster.groups").split(',');
        let groups: Vec<&str> = groups
            .map(str::trim)
            .filter(|name| !name.is_empty())
            .collect();
        if groups.is_empty() || !is_true(setting("restricted")) {
            return;
        }
        let is_forbidden = |member: &&Member| {
            let mut of_member = member.groups.iter();
            !of_member.any(|group| groups.contains(&group.as_str()))
        };
        let forbidden = observation.members.iter().filter(is_forbidden);
        observation.forbidden = forbidden.map(|member| member.name.clone()).collect();
    }

    /// Whether the project refuses low-level keys of containers, such as `raw.lxc`.
    pub fn forbids_low_level(&self) -> bool {
        let setting = |key: &str| self.limits.as_ref()?.get(key).map(String::as_str);
        setting("restricted").is_some_and(is_true)
            && setting("restricted.containers.lowlevel") != Some("allow")
    }

    /// The pool of a volume; `None` for one that is shared if no such pool is known.
    fn pool_of<'a>(&'a self, volume: &'a Volume) -> Option<&'a String> {
        let default = match volume.class {
            VolumeClass::Local => Some(&self.storage_pool),
            VolumeClass::Replicated => self.shared_pool.as_ref(),
        };
        volume.pool.as_ref().or(default)
    }

    /// The devices that its profiles bring a workload.
    fn devices_of_profiles(&self, spec: &AppSpec) -> Devices {
        devices_of_profiles(spec, &self.profiles)
    }
}

/// Whether a text is true, as Incus reads it.
pub(crate) fn is_true(text: &str) -> bool {
    matches!(text.to_lowercase().as_str(), "true" | "1" | "yes" | "on")
}

/// The profiles that workloads of this declaration get.
pub(crate) fn used_profiles(spec: &AppSpec) -> Vec<String> {
    let default = || vec!["default".to_owned()];
    spec.workload.profiles.clone().unwrap_or_else(default)
}

/// The devices that its profiles bring a workload, the last profile counting most; what it declares itself is not here.
pub fn devices_of_profiles(spec: &AppSpec, profiles: &BTreeMap<String, Devices>) -> Devices {
    let mut devices = Devices::new();
    for profile in used_profiles(spec) {
        devices.extend(profiles.get(&profile).cloned().unwrap_or_default());
    }
    devices.retain(|name, _| !spec.workload.devices.contains_key(name));
    devices
}

/// The path of a part of the workload.
fn of_workload(part: &'static str) -> Vec<Step> {
    vec![Step::Attribute("workload"), Step::Attribute(part)]
}

/// The path of a setting of a device.
pub(crate) fn of_device(device: &str, setting: &str) -> Vec<Step> {
    let mut path = of_workload("devices");
    path.extend([device, setting].map(|key| Step::Key(key.to_owned())));
    path
}

#[cfg(test)]
mod tests;
