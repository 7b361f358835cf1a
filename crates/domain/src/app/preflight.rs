//! Preflight finds the problems that would stop a rollout half-way, before the apply publishes or stops anything.
//! It compares a valid spec with [`Facts`] about the cluster, and reports each issue at an attribute.

mod addresses;
pub mod changed_mounts;
pub mod dry_run;
mod exclusive;
mod existing_volumes;
mod features;
pub mod image_volumes;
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
use crate::store::rollout_record::RolloutRecord;
use crate::value::issue::{Issue, Step};

pub use addresses::split_addresses;
pub(crate) use addresses::{canonical_address, fixed_address, is_address};
pub(crate) use exclusive::is_passthrough;
pub use exclusive::{is_exclusive, occupied_members};
pub use features::{ServerInfo, unsupported};
pub(crate) use listeners::{Listener, host_ports, port_range};
pub use member::check_data_stays;
pub use references::SHARED_DRIVERS;
pub use volumes::check_foreign_volumes;

/// An Incus device, as a flat map of settings.
type Device = BTreeMap<String, String>;

/// Devices by name.
pub type Devices = BTreeMap<String, Device>;

/// The cluster state that preflight checks an app against.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Facts {
    /// The project of the workloads.
    pub project: String,
    /// The project's whole config, including its limits; `None` if the project doesn't exist.
    pub project_config: Option<BTreeMap<String, String>>,
    /// The profiles that workloads of the project can have, with their devices.
    pub profiles: BTreeMap<String, Devices>,
    /// The config keys of each profile, by profile name.
    pub profile_config: BTreeMap<String, BTreeMap<String, String>>,
    /// The maximum length of a storage volume's name, if this Incus version has one.
    pub volume_name_length: Option<usize>,
    pub pools: BTreeMap<String, Pool>,
    /// The provider's pool for root disks and local volumes.
    pub storage_pool: String,
    /// The provider's pool for replicated volumes.
    pub shared_pool: Option<String>,
    /// The cluster groups; `None` on a standalone server.
    pub groups: Option<BTreeSet<String>>,
    /// The type of each managed or host network, by name: `bridge`, `ovn`, …
    pub networks: BTreeMap<String, String>,
    /// The managed bridges without IPv6.
    pub ipv4_only_bridges: BTreeSet<String>,
    /// The managed bridges that hand out IPv4 addresses.
    pub dhcp_bridges: BTreeSet<String>,
    /// The version and the features of Incus.
    pub server: ServerInfo,
    /// The instances of all projects.
    pub instances: Vec<ClusterInstance>,
}

/// A storage pool.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Pool {
    pub driver: String,
    /// Whether the pool has the status `Created` on all its members.
    pub is_ready: bool,
    /// Whether the pool has the key `volume.zfs.use_refquota`, with any value.
    pub has_refquota: bool,
}

/// A storage volume that is visible in the workloads' project, but belongs to an app in a different Incus project.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ForeignVolume {
    pub name: String,
    pub pool: String,
    /// The project of the app that owns the volume.
    pub project: String,
}

/// An Incus instance in any project, whether homelab manages it or not.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterInstance {
    pub name: String,
    pub project: String,
    /// The instance's cluster member; `None` on a standalone server.
    pub member: Option<String>,
    pub is_vm: bool,
    pub is_stopped: bool,
    /// The `limits.*` keys, including those from profiles.
    pub limits: BTreeMap<String, String>,
    /// The expanded devices, with the MAC addresses that Incus has assigned. Empty if the instance's member is
    /// unreachable.
    pub devices: Devices,
}

/// Returns every problem that would stop the rollout of `spec`, each naming the attribute that is easiest to change.
///
/// # Assumptions
/// The caller has read `observation` and `facts` at the same time.
pub fn check(
    spec: &AppSpec,
    facts: &Facts,
    observation: &Observation,
    work: &RolloutRecord,
) -> Vec<Issue> {
    let mut issues = check_references(spec, facts);
    if facts.project_config.is_none() {
        return issues;
    }
    issues.extend(unsupported(spec, &facts.server));
    features::check_low_level(spec, facts, &mut issues);
    issues.extend(facts.forbidden_targeting());
    issues.extend(spec.check_image_healthcheck());
    issues.extend(
        spec.workload
            .process
            .check_program(spec.image.config.as_ref()),
    );
    issues.extend(
        member::check_exists(spec, observation).or_else(|| check_data_stays(spec, observation)),
    );
    issues.extend(super::hardware::check(spec, observation));
    quota::check(spec, facts, observation, &mut issues);
    existing_volumes::check(spec, facts, observation, &mut issues);
    volumes::check_name_lengths(spec, facts, observation, &mut issues);
    names::check(spec, observation, work, &mut issues);
    protected::check(spec, observation, &mut issues);
    let before = issues.len();
    exclusive::check(spec, facts, observation, &mut issues);
    // Skip `kept_address` if `exclusive` found an issue, because both could report the same address conflict.
    if issues.len() == before {
        issues.extend(kept_address::check(spec, facts, observation));
    }
    issues
}

/// Reports the project, profiles, pools and groups that `spec` names and the cluster lacks.
pub fn check_references(spec: &AppSpec, facts: &Facts) -> Vec<Issue> {
    // If the project is missing, all other issues follow from that.
    if let Some(issue) = facts.missing_project() {
        return vec![issue];
    }
    let mut issues = Vec::new();
    references::check(spec, facts, &mut issues);
    issues
}

impl Facts {
    /// Records in `observation` the instance names used outside the app's project, and the members the app can't use.
    pub fn annotate(&self, spec: &AppSpec, observation: &mut Observation) {
        observation.elsewhere = names::names_in_other_projects(spec, self);
        self.forbid_members(observation);
    }

    /// Returns an issue if the workloads' project doesn't exist.
    pub fn missing_project(&self) -> Option<Issue> {
        self.project_config.is_none().then(|| Issue::new(
            Vec::new(),
            format!("The project {:?} does not exist", self.project),
            "Create the project, or correct the provider's `project`. `incus project list` shows the projects. Nothing was changed.",
        ))
    }

    /// Records in the observation the members that `restricted.cluster.groups` excludes.
    pub fn forbid_members(&self, observation: &mut Observation) {
        let config = self.project_config.iter().flatten();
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

    /// Returns an issue if this client may not choose the member of a workload.
    fn forbidden_targeting(&self) -> Option<Issue> {
        let setting = |key: &str| self.project_config.as_ref()?.get(key).map(String::as_str);
        let is_forbidden = setting("restricted").is_some_and(is_true)
            && setting("restricted.cluster.target") != Some("allow");
        (self.server.is_restricted && is_forbidden).then(|| Issue::new(
        Vec::new(),
        format!("This certificate may not choose members in the project {:?}", self.project),
        format!("The provider places each workload itself. Ask an administrator to run `incus project set {} restricted.cluster.target=allow`. Nothing was changed.", self.project),
    ))
    }

    /// Whether the project refuses low-level keys of containers, such as `raw.lxc`.
    pub fn forbids_low_level(&self) -> bool {
        let setting = |key: &str| self.project_config.as_ref()?.get(key).map(String::as_str);
        setting("restricted").is_some_and(is_true)
            && setting("restricted.containers.lowlevel") != Some("allow")
    }

    /// Returns the pool of a volume; `None` for a replicated volume if no shared pool is configured.
    pub(crate) fn pool_of<'a>(&'a self, volume: &'a Volume) -> Option<&'a String> {
        let default = match volume.class {
            VolumeClass::Local => Some(&self.storage_pool),
            VolumeClass::Replicated => self.shared_pool.as_ref(),
        };
        volume.pool.as_ref().or(default)
    }

    fn devices_of_profiles(&self, spec: &AppSpec) -> Devices {
        devices_of_profiles(spec, &self.profiles)
    }
}

/// Whether Incus treats this config value as true.
pub fn is_true(text: &str) -> bool {
    matches!(text.to_lowercase().as_str(), "true" | "1" | "yes" | "on")
}

/// Returns the declared profiles, or `default` if the spec declares none.
pub(crate) fn used_profiles(spec: &AppSpec) -> Vec<String> {
    let default = || vec!["default".to_owned()];
    spec.workload.profiles.clone().unwrap_or_else(default)
}

/// Returns the devices that a workload inherits from its profiles. Later profiles win, and devices that the spec
/// overrides are left out.
pub fn devices_of_profiles(spec: &AppSpec, profiles: &BTreeMap<String, Devices>) -> Devices {
    let mut devices = Devices::new();
    for profile in used_profiles(spec) {
        devices.extend(profiles.get(&profile).cloned().unwrap_or_default());
    }
    devices.retain(|name, _| !spec.workload.devices.contains_key(name));
    devices
}

/// Returns the attribute path `workload.<part>`.
fn workload_path(part: &'static str) -> Vec<Step> {
    vec![Step::Attribute("workload"), Step::Attribute(part)]
}

/// Returns the attribute path `workload.devices[device][setting]`.
pub(crate) fn device_path(device: &str, setting: &str) -> Vec<Step> {
    let mut path = workload_path("devices");
    path.extend([device, setting].map(|key| Step::Key(key.to_owned())));
    path
}

#[cfg(test)]
mod tests;
