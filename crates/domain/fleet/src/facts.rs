//! What the preflight checks need to know about the cluster besides the workloads: its server, pools, profiles and
//! other instances.

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::app::device::{Device, Devices, devices_of_profiles, is_true};
use domain_spec::app::{AppSpec, Volume, VolumeClass};
use domain_spec::value::issue::Issue;

use crate::observation::port_owner::PortOwner;
use crate::observation::{Member, Observation};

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
    /// The IPv4 subnet of each managed network.
    pub subnets: BTreeMap<String, ipnet::Ipv4Net>,
    /// The managed bridges without IPv6.
    pub ipv4_only_bridges: BTreeSet<String>,
    /// The managed bridges that hand out IPv4 addresses.
    pub dhcp_bridges: BTreeSet<String>,
    /// The managed bridges that have a subnet without NAT, each with `ipv4` or `ipv6`.
    pub routed_bridges: BTreeSet<(String, &'static str)>,
    /// The version and the features of Incus.
    pub server: ServerInfo,
    /// The instances of all projects.
    pub instances: Vec<ClusterInstance>,
}

impl Facts {
    /// Records in `observation` the instance names used outside the app's project, and the members the app can't use.
    pub fn annotate(&self, spec: &AppSpec, observation: &mut Observation) {
        observation.elsewhere = names_in_other_projects(spec, self);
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
    pub fn forbidden_targeting(&self) -> Option<Issue> {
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
    pub fn pool_of<'a>(&'a self, volume: &'a Volume) -> Option<&'a String> {
        let default = match volume.class {
            VolumeClass::Local => Some(&self.storage_pool),
            VolumeClass::Replicated => self.shared_pool.as_ref(),
        };
        volume.pool.as_ref().or(default)
    }

    pub fn devices_of_profiles(&self, spec: &AppSpec) -> Devices {
        devices_of_profiles(spec, &self.profiles)
    }
}

/// Returns the names of other projects' instances that share a managed network with the app.
/// The app's workloads can't use these names, because all projects on a network share one DNS zone.
fn names_in_other_projects(spec: &AppSpec, facts: &Facts) -> BTreeSet<String> {
    let of_profiles = facts.devices_of_profiles(spec);
    let devices = spec.workload.devices.values().chain(of_profiles.values());
    let is_managed = |name: &&String| {
        let r#type = facts.networks.get(*name).map(String::as_str);
        matches!(r#type, Some("bridge" | "ovn"))
    };
    let networks: BTreeSet<&String> = devices.filter_map(network_of).filter(is_managed).collect();
    let start = format!("{}-", spec.name);
    let others = facts.instances.iter().filter(|one| {
        let mut nics = one.devices.values().filter_map(network_of);
        one.project != facts.project
            && one.name.starts_with(&start)
            && nics.any(|network| networks.contains(network))
    });
    others.map(|one| one.name.clone()).collect()
}

/// Returns the network of a NIC.
fn network_of(device: &Device) -> Option<&String> {
    let is_card = device.get("type").is_some_and(|r#type| r#type == "nic");
    device
        .get("network")
        .or(device.get("parent"))
        .filter(|_| is_card)
}

/// The version and capabilities of an Incus server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServerInfo {
    pub version: String,
    pub extensions: BTreeSet<String>,
    /// The ports in `core.https_address` and `cluster.https_address`.
    pub api_ports: BTreeSet<u16>,
    pub is_clustered: bool,
    /// Whether the client's certificate is restricted to some projects of a cluster.
    pub is_restricted: bool,
}

impl ServerInfo {
    /// Returns the major, minor and patch number of the version.
    pub fn version_numbers(&self) -> [u32; 3] {
        let mut numbers = self.version.split(|letter: char| !letter.is_ascii_digit());
        [(); 3].map(|()| numbers.next().and_then(|one| one.parse().ok()).unwrap_or(0))
    }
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

impl Pool {
    /// Whether each volume is a block device with a file system of its own, which is ext4 by default.
    pub fn formats_volumes(&self) -> bool {
        ["ceph", "linstor", "lvm", "lvmcluster", "truenas"].contains(&self.driver.as_str())
    }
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
    /// `None` if the instance is no workload, or if its member is unreachable.
    pub port_owner: Option<PortOwner>,
}

/// The space in one pool of a move's target member, in bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolSpace {
    pub pool: String,
    pub driver: String,
    pub free: u64,
    /// The size of the data that moves, as far as Incus reports it.
    pub data: u64,
}
