//! The actual state of one app, as read from Incus.
//!
//! Config keys decide which app owns an instance. Incus lists an instance without config if its member doesn't answer.
//! Such an instance counts as unknown, never as missing or foreign.

pub mod attachment;
mod classify;
mod dispute;
pub mod edits;
pub mod heartbeat;
pub mod index;
pub mod marks;
pub mod moves;
pub mod network;
mod nics;
pub mod port_owner;
pub mod replica;

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::app::oci::Container;
use domain_spec::app::place::Place;
use domain_spec::app::reload::ObservedFiles;
use domain_spec::app::{Placement, Replicas};
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::health::Conditions;
use crate::observation::network::ServiceState;
use crate::root_disk::kept::KeptWorkload;

pub use classify::place;
pub use dispute::Dispute;
pub use index::{Index, of_app};
pub use nics::{Link, Nics};

/// The config key of an instance's uuid. The uuid survives a move, a rename or a restore. A copy gets a new uuid.
const UUID: &str = "volatile.uuid";

/// The fingerprint of the image from which an instance was created.
pub const BASE_IMAGE: &str = "volatile.base_image";

/// Incus starts an instance at boot if this key is `RUNNING`. A manual stop sets it to `STOPPED`.
pub const LAST_POWER: &str = "volatile.last_state.power";

/// The config key that is `oci` on an instance of an OCI image.
const IMAGE_TYPE: &str = "image.type";

/// Whether to keep a key in [`ListedInstance::config`]. Most keys that Incus sets itself are dropped.
pub fn is_relevant_key(key: &str) -> bool {
    let is_of_incus =
        key.starts_with("volatile.") || key.starts_with("image.") && key != IMAGE_TYPE;
    !is_of_incus || [UUID, BASE_IMAGE, LAST_POWER, moves::ORIGIN].contains(&key)
}

/// A member of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub name: String,
    pub status: MemberStatus,
    /// The CPU architecture, as Incus names it.
    pub architecture: String,
    /// Whether Incus's scheduler may choose this member. Our placement follows the same setting.
    pub schedulable: bool,
    #[serde(default)]
    pub groups: Vec<String>,
}

impl Member {
    /// Whether `placement` allows a new workload on this member.
    pub fn is_in(&self, placement: &Placement) -> bool {
        placement
            .group
            .as_ref()
            .is_none_or(|group| self.groups.contains(group))
            && placement
                .member
                .as_ref()
                .is_none_or(|name| *name == self.name)
    }
}

/// A member's status in Incus.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberStatus {
    Online,
    /// The member has missed its heartbeats. Its workloads count as lost, but may still be running.
    Offline,
    /// The member is evacuated, or is being evacuated or restored, and gets no new workloads. Incus reports this status
    /// even if the member is switched off.
    Evacuated,
    /// A status that we don't know. The member is alive, but gets no new workloads.
    Other,
}

/// An entry of Incus's instance list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedInstance {
    pub name: String,
    /// `None` if Incus is not clustered.
    pub member: Option<String>,
    pub power: Power,
    /// `None` if the instance's member doesn't answer.
    pub config: Option<BTreeMap<String, String>>,
    /// The health stamp: the time of the first healthy check, read from a config key.
    pub healthy_since: Option<Moment>,
    /// The time of the last start, in Incus's format. Empty if the instance was never started.
    pub started_at: String,
    pub ever_started: bool,
    /// Whether Incus deletes the instance when it stops.
    pub ephemeral: bool,
    pub description: String,
}

/// The power state of an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Power {
    Running,
    Stopped,
    /// Stopped while Incus moves the instance to another member; see [`moves`].
    Moving,
    /// A virtual machine in Incus's Error state: its guest hangs or has crashed.
    Failed,
    /// Frozen, starting or stopping.
    Other,
}

/// An Incus instance that runs one generation of an app at one place.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Workload {
    /// The name of the Incus instance.
    pub name: String,
    pub place: Place,
    pub generation: u64,
    pub member: Option<String>,
    /// The source image, as the user wrote it. Empty if unknown.
    pub image: String,
    /// The hash of the spec that the workload was created from. Empty if unknown.
    pub spec: String,
    /// The hash of the settings that can't change in place. Empty if no setting can change in place, or an older
    /// provider created the workload.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub unsized_spec: String,
    pub status: Status,
    /// The health stamp: the start of the current unbroken run of healthy checks.
    pub healthy_since: Option<Moment>,
    /// The time of the last start, in Incus's format.
    #[serde(default)]
    pub started_at: String,
    /// Whether the workload has restarted since `healthy_since`, which makes that time stale.
    #[serde(default)]
    pub restarted: bool,
    pub ever_started: bool,
    /// Whether the workload's fixed addresses or volumes were detached, so that the next generation can use them.
    #[serde(default)]
    pub released: bool,
    /// The description of the Incus instance.
    #[serde(skip)]
    pub description: String,
}

impl Workload {
    /// Returns a text such as "web-g0 on m1".
    pub fn name_and_member(&self) -> String {
        match &self.member {
            Some(member) => format!("{} on {member}", self.name),
            None => self.name.clone(),
        }
    }
}

/// A storage volume of an app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedVolume {
    pub name: String,
    pub pool: String,
    /// `None` in a pool that all members share, or if Incus is not clustered.
    pub member: Option<String>,
    /// The place whose data the volume holds.
    pub place: Place,
    /// The volume's key in the app's `volumes`.
    pub volume: String,
    /// The size limit in bytes.
    pub size: Option<u64>,
    /// The user and group that were last set as the owner of the volume.
    #[serde(skip)]
    pub owner: Option<domain_spec::app::Owner>,
    /// Whether the volume is still marked as new, because no workload has started with it.
    #[serde(skip)]
    pub is_new: bool,
    /// Whether no instance uses the volume.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_detached: bool,
    /// The instance whose root disk the volume is.
    #[serde(skip)]
    pub instance: Option<String>,
}

/// A workload's state, derived from its power state and its member's status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    Running,
    Stopped,
    /// The guest of the virtual machine hangs or has crashed.
    Failed,
    /// Frozen, starting or stopping.
    Other,
    /// Stopped on an evacuated member. The rollout must not start the workload; Incus does when it restores the member.
    Evacuated,
    /// Incus is moving the workload for an evacuation or a restore, and will start it shortly.
    Moving,
    /// The workload's member doesn't answer, but is not Offline yet.
    Unknown,
    /// The workload's member is Offline.
    Lost,
}

impl Status {
    /// Returns the status as shown in the OpenTofu state.
    pub fn word(self) -> &'static str {
        match self {
            Status::Running => "running",
            Status::Stopped => "stopped",
            Status::Failed => "failed",
            Status::Other => "other",
            Status::Evacuated | Status::Moving => "evacuated",
            Status::Unknown => "unknown",
            Status::Lost => "lost",
        }
    }

    /// Whether the workload's member answers, so that Incus can read and change the workload.
    pub fn is_reachable(self) -> bool {
        match self {
            Status::Running | Status::Stopped | Status::Failed | Status::Other => true,
            Status::Evacuated | Status::Moving => true,
            Status::Unknown | Status::Lost => false,
        }
    }
}

/// A read-only snapshot of one app in Incus. The provider passes the serialized fields to the plan in OpenTofu's
/// private state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    /// Sorted by place, then by generation.
    pub workloads: Vec<Workload>,
    #[serde(default)]
    pub volumes: Vec<ObservedVolume>,
    /// The workloads that keep their root disk, by instance name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub kept: BTreeMap<String, KeptWorkload>,
    /// The other workloads that have Incus's delete protection.
    #[serde(skip)]
    pub protected: BTreeSet<String>,
    /// The workloads that a user has created, and an import has adopted.
    #[serde(skip)]
    pub adopted: BTreeSet<String>,
    /// The workloads' own devices, by instance name. Network cards have no settings here.
    #[serde(skip)]
    pub devices: BTreeMap<String, std::sync::Arc<domain_spec::app::device::Devices>>,
    /// The declared settings that somebody has changed in Incus, by instance name.
    #[serde(skip)]
    pub edits: BTreeMap<String, edits::Edits>,
    /// The fingerprints of the workloads' images, by instance name.
    #[serde(skip)]
    pub base_images: BTreeMap<String, String>,
    /// The stopped instances that keep the root disks of replaced workloads.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub rescues: BTreeSet<String>,
    /// The rescues that only keep edited files until the next workload has them, oldest first.
    #[serde(skip)]
    pub editors: BTreeSet<edits::Editor>,
    /// The member from which Incus has evacuated a workload, by workload.
    #[serde(skip)]
    pub evacuated: BTreeMap<String, String>,
    /// The `boot.host_shutdown_timeout` of the workloads that have one, by instance name.
    #[serde(skip)]
    pub shutdown_timeouts: BTreeMap<String, u64>,
    /// The workloads that are OCI containers, by instance name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub containers: BTreeMap<String, Container>,
    /// The workloads that Incus has created from an OCI image. Unlike `containers`, this includes those without
    /// `oci.entrypoint`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub from_oci_image: BTreeSet<String>,
    /// The files whose change reloads a workload, by instance name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, ObservedFiles>,
    /// The name of the log segment of each workload whose log is kept.
    #[serde(skip)]
    pub kept_logs: BTreeMap<String, String>,
    /// The workloads that the agent starts after a boot, instead of Incus.
    #[serde(skip)]
    pub started_by_agent: BTreeSet<String>,
    /// The workloads that have the LXC hook for a network lease, each with the MAC addresses that the hook guards.
    #[serde(skip)]
    pub guarded: crate::store::network_lease::Cards,
    /// The workloads that Incus deletes when they stop.
    #[serde(skip)]
    pub ephemeral: BTreeSet<String>,
    /// Instances that are not workloads of this app: manual copies, and instances whose name a new workload could need.
    /// Maps each instance name to the app named in the instance's config keys, if any.
    pub foreign: BTreeMap<String, Option<String>>,
    /// The NICs of the workloads, by instance name.
    #[serde(skip)]
    pub nics: BTreeMap<String, Nics>,
    /// The running workloads that should share another app's network, but have not joined it since either side last
    /// started.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub detached: BTreeSet<String>,
    /// The bridges and network forwards for the app's `service`. `None` during a plan, or if the app doesn't use them.
    #[serde(skip)]
    pub service_state: Option<ServiceState>,
    /// Whether a network forward of the app is missing, wrong or left over.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_misrouted: bool,
    /// The names of other projects' instances that share a network with this app's workloads.
    #[serde(skip)]
    pub elsewhere: BTreeSet<String>,
    /// The instances whose owner is unknown, because their member doesn't answer.
    pub unclear: BTreeSet<String>,
    /// The number of instances on each member, for placement.
    pub load: BTreeMap<String, usize>,
    /// The stacks and apps that have an instance on each member, for placement.
    #[serde(skip)]
    pub units: std::sync::Arc<crate::unit::UnitsByMember>,
    /// Empty if Incus is not clustered.
    pub members: Vec<Member>,
    /// The server's name, if Incus is not clustered.
    #[serde(default)]
    pub standalone: Option<String>,
    /// The architecture that the image needs. `None` means unknown, and excludes no member.
    #[serde(default)]
    pub architecture: Option<String>,
    /// Members that only accept workloads whose `placement` names one of their cluster groups.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub group_only: BTreeSet<String>,
    /// The failure domain of each member that is not in the default one.
    #[serde(skip)]
    pub failure_domains: BTreeMap<String, String>,
    /// Members on which the app's Incus project may not create instances, and those in `lacking`.
    #[serde(skip)]
    pub forbidden: BTreeSet<String>,
    /// Members that lack a device of `workload.devices_everywhere`, each with the name of one missing device.
    #[serde(skip)]
    pub lacking: BTreeMap<String, String>,
    /// The members, or the single server, that can't run the app's virtual machines. They are also in `forbidden`.
    #[serde(skip)]
    pub without_qemu: BTreeSet<String>,
    /// Members on which another instance already uses a host port or an address that this app needs.
    #[serde(skip)]
    pub occupied: BTreeSet<String>,
    /// Workloads with a running Incus operation. If such a workload has never run, Incus is still creating it.
    #[serde(skip)]
    pub pending: BTreeSet<String>,
    /// The `volatile.uuid` of the workloads, by instance name.
    #[serde(skip)]
    pub uuids: BTreeMap<String, String>,
    /// Workloads that a person has renamed, or may have replaced with a copy.
    #[serde(skip)]
    pub disputes: Vec<Dispute>,
    /// The names of workloads that a user has copied. The rollout record keeps the uuid of each original even after the
    /// original is deleted, so that the copy is not mistaken for the original.
    #[serde(skip)]
    pub copied: BTreeSet<String>,
    /// The instance names of the agents that are ready: each has read the cluster from Incus since it was started.
    #[serde(skip)]
    pub ready: BTreeSet<String>,
    /// The version that each agent has written on its instance, by instance name.
    #[serde(skip)]
    pub agent_versions: BTreeMap<String, String>,
    /// Which agent answers for which `service.address`, as pairs of agent and address.
    #[serde(skip)]
    pub announced: BTreeSet<(String, std::net::Ipv4Addr)>,
    /// The health checks and endpoints that don't pass, according to the agents.
    #[serde(skip)]
    pub health: Conditions,
    /// The stopped workloads that were running when their member went down, and that Incus should have started again.
    #[serde(skip)]
    pub missed_autostart: BTreeSet<String>,
    /// The workloads with `boot.autostart=true`. Incus starts them at a boot, even if they were stopped before.
    #[serde(skip)]
    pub always_autostart: BTreeSet<String>,
    /// When each stopped workload was last started, by the clock of its member.
    #[serde(skip)]
    pub last_starts: BTreeMap<String, Moment>,
}

/// The result of one health check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Probe {
    Healthy,
    /// The check failed for this reason, but may succeed later.
    Unhealthy(String),
    /// The check failed for this reason, and can never succeed.
    Unfit(String),
}

impl Observation {
    /// Returns the evacuated workloads whose old member is online, each with that member. Either the evacuation failed
    /// half-way, or Incus skipped them when it restored the member.
    pub fn left_by_evacuation(&self) -> impl Iterator<Item = (&String, &String)> {
        let is_elsewhere = |name: &str, origin: &String| {
            self.workload(name)
                .is_some_and(|one| one.member.as_ref() != Some(origin))
        };
        self.evacuated
            .iter()
            .filter(move |(name, origin)| self.is_online(origin) && is_elsewhere(name, origin))
    }

    pub fn workload(&self, name: &str) -> Option<&Workload> {
        self.workloads.iter().find(|one| one.name == name)
    }

    /// Whether a workload is on the bridge of an isolated stack.
    pub fn is_isolated(&self, workload: &str) -> bool {
        self.nics.get(workload).is_some_and(Nics::is_isolated)
    }

    /// Returns the last known address of the app's card on the LAN.
    pub fn lan_address(&self) -> Option<std::net::Ipv4Addr> {
        self.workloads
            .iter()
            .rev()
            .find_map(|one| self.nics.get(&one.name)?.lan_address)
    }

    /// Returns the manual copies: instances that carry the keys of `app` but are not its workloads.
    pub fn copies<'a>(&'a self, app: &'a str) -> impl Iterator<Item = &'a String> {
        let copies = self
            .foreign
            .iter()
            .filter(move |(_, owner)| owner.as_deref() == Some(app));
        copies.map(|(name, _)| name)
    }

    /// Returns the declared places: one per replica, or one per machine for a per-node app.
    pub fn places(&self, replicas: Replicas) -> impl Iterator<Item = Place> {
        let (count, machines) = match replicas {
            Replicas::Count(count) => (count, None),
            Replicas::PerNode => (0, Some(self.machines())),
        };
        let machines = machines.into_iter().flatten();
        let machines = machines.map(|machine| Place::Machine(machine.to_owned()));
        (0..count).map(Place::Ordinal).chain(machines)
    }

    /// Whether `place` is one of the declared places.
    pub fn has_place(&self, place: &Place, replicas: Replicas) -> bool {
        let is_here = |machine: &str| self.machines().any(|one| one == machine);
        place.exists_in(replicas) && place.machine().is_none_or(is_here)
    }

    /// Returns the names of the members, or of the only server if Incus is not clustered.
    pub fn machines(&self) -> impl Iterator<Item = &str> {
        let members = self.members.iter().map(|member| member.name.as_str());
        members.chain(self.standalone.as_deref())
    }

    /// Whether all members that are in service count as offline, including the one that has answered. Incus lists them
    /// like this for some seconds after it has elected a database leader.
    pub fn are_all_members_offline(&self) -> bool {
        let has = |status| self.members.iter().any(|member| member.status == status);
        has(MemberStatus::Offline) && !has(MemberStatus::Online)
    }

    /// Whether a machine is online, and not evacuated. A standalone server always is.
    pub fn is_online(&self, machine: &str) -> bool {
        let is_online = |member: &Member| member.status == MemberStatus::Online;
        let found = self.members.iter().find(|member| member.name == machine);
        found.is_none_or(is_online)
    }

    /// Whether Incus is still creating a listed workload. Incus can't start or delete it until the image is unpacked.
    pub fn is_creating(&self, workload: &Workload) -> bool {
        !workload.ever_started && self.pending.contains(&workload.name)
    }

    /// Returns the names of the stopped workloads.
    pub fn stopped(&self) -> impl Iterator<Item = &String> {
        let stopped = |workload: &&Workload| workload.status == Status::Stopped;
        self.workloads
            .iter()
            .filter(stopped)
            .map(|workload| &workload.name)
    }

    /// Keeps workloads off the members in `lacking`, which names a missing device for each.
    pub fn exclude_lacking(&mut self, lacking: BTreeMap<String, String>) {
        self.forbidden.extend(lacking.keys().cloned());
        self.lacking = lacking;
    }
}

#[cfg(test)]
mod tests;
