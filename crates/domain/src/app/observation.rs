//! Observations: what Incus shows of one app, in our words.
//!
//! Before: `reconcile/src/observe.rs` turns the instance and member lists into [`ListedInstance`] and [`Member`], and
//! `observation/sort.rs` picks out what concerns one app. After: `rollout::decide` compares the workloads with the
//! declaration. Keys decide what is ours; an instance whose
//! keys are null sits on a member that does not answer: it is unknown, never missing and never foreign.

mod classify;
mod dispute;
pub mod heartbeat;
mod index;
pub mod moves;
mod nics;
pub mod replica;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::app::spec::Replicas;
use crate::app::spec::place::Place;
use crate::service::ServiceState;
use crate::value::moment::Moment;

pub use classify::place;
pub use dispute::Dispute;
pub use index::{Index, of_app};
pub use nics::{Link, Nics};

/// Incus keeps this key when an instance is moved, renamed or restored, and gives a copy another value.
const UUID: &str = "volatile.uuid";

/// The fingerprint of the image from which an instance was created.
pub const BASE_IMAGE: &str = "volatile.base_image";

/// Whether [`ListedInstance::config`] needs a key. Most of those that Incus sets itself are left out.
pub fn is_needed(key: &str) -> bool {
    let is_of_incus = key.starts_with("volatile.") || key.starts_with("image.");
    !is_of_incus || [UUID, BASE_IMAGE, moves::ORIGIN].contains(&key)
}

/// A member of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its name.
    pub name: String,
    /// Whether Incus says that it is online.
    pub status: MemberStatus,
    /// Incus's name for its processor architecture.
    pub architecture: String,
    /// Whether Incus's own scheduler may choose it; if not, neither do we.
    pub schedulable: bool,
    /// The cluster groups that it is in.
    #[serde(default)]
    pub groups: Vec<String>,
}

/// What Incus says about a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberStatus {
    /// It takes part.
    Online,
    /// It has missed its heartbeats: what ran there must be considered gone, and may be running still.
    Offline,
    /// Evacuated, or on the way there or back: nothing is placed there. Incus says so whether it is there or not.
    Evacuated,
    /// Blocked, or what else Incus may say: alive, but nothing is placed there.
    Other,
}

/// One Incus instance as the list shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedInstance {
    /// Its name.
    pub name: String,
    /// The member that it is on; `None` where Incus is not clustered.
    pub member: Option<String>,
    /// Whether it runs.
    pub power: Power,
    /// Its configuration keys; `None` if its member does not answer.
    pub config: Option<BTreeMap<String, String>>,
    /// When it was first seen healthy, read from its key.
    pub healthy_since: Option<Moment>,
    /// When it was last started, as Incus words it; empty if it never was.
    pub started_at: String,
    /// Whether it was ever started.
    pub ever_started: bool,
    /// Whether Incus deletes it as soon as it stops.
    pub ephemeral: bool,
    /// What is said about it.
    pub description: String,
}

/// Whether an instance runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Power {
    /// It runs.
    Running,
    /// It does not.
    Stopped,
    /// It does not while Incus moves it to another member; see [`moves`].
    Moving,
    /// It is a virtual machine that Incus shows with an error: its guest stands still or has crashed.
    Failed,
    /// Frozen, or in between.
    Other,
}

/// A workload of an app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Workload {
    /// The name of its Incus instance.
    pub name: String,
    /// Its place.
    pub place: Place,
    /// Its generation.
    pub generation: u64,
    /// The member that it is on.
    pub member: Option<String>,
    /// The image that it was made from, as the user wrote it; empty if unknown.
    pub image: String,
    /// The hash of the declaration that it was made from; empty if unknown.
    pub spec: String,
    /// The same hash without the sizes of volumes; empty if it has none, or an older release has created it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub unsized_spec: String,
    pub status: Status,
    /// When it was first seen healthy without a break since.
    pub healthy_since: Option<Moment>,
    /// When it was last started, as Incus words it.
    #[serde(default)]
    pub started_at: String,
    /// Whether it has restarted since it was seen healthy. Its health stamp then proves nothing.
    #[serde(default)]
    pub restarted: bool,
    /// Whether it was ever started.
    pub ever_started: bool,
    /// Whether it has given up its fixed addresses for its successor.
    #[serde(default)]
    pub released: bool,
    /// What is said about its Incus instance.
    #[serde(skip)]
    pub description: String,
}

impl Workload {
    /// Its name, and the member that it is on.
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
    /// Its name in Incus.
    pub name: String,
    /// The storage pool that it is in.
    pub pool: String,
    /// The member that it is on; `None` in a pool that all members share, and where Incus is not clustered.
    pub member: Option<String>,
    /// The place of the app whose data it holds.
    pub place: Place,
    /// Which of the app's volumes it is.
    pub volume: String,
    /// How large it may become, in bytes, if that is limited.
    pub size: Option<u64>,
    /// The owner that it was given last.
    #[serde(skip)]
    pub owner: Option<crate::app::spec::Owner>,
    /// Whether it still has the mark of a volume that no workload has started with.
    #[serde(skip)]
    pub is_new: bool,
}

/// How a workload is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// It runs.
    Running,
    /// It does not.
    Stopped,
    /// Its guest stands still or has crashed.
    Failed,
    /// Frozen, or in between.
    Other,
    /// It waits on an evacuated member: Incus will start it there, so it is left alone.
    Evacuated,
    /// Incus is moving it off an evacuated member or back, and will start it in a moment.
    Moving,
    /// Its member does not answer, and is not Offline yet.
    Unknown,
    /// Its member is Offline.
    Lost,
}

impl Status {
    /// The word that the state shows.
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

    /// Whether Incus can tell about it and act on it.
    pub fn is_live(self) -> bool {
        match self {
            Status::Running | Status::Stopped | Status::Failed | Status::Other => true,
            Status::Evacuated | Status::Moving => true,
            Status::Unknown | Status::Lost => false,
        }
    }
}

/// One app as Incus showed it at one moment. Nothing changes it after the read. Plans get the serialized fields through
/// the private state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    /// Its workloads, by place and generation.
    pub workloads: Vec<Workload>,
    /// Its storage volumes.
    #[serde(default)]
    pub volumes: Vec<ObservedVolume>,
    /// The workloads that Incus has been told not to delete.
    #[serde(skip)]
    pub protected: BTreeSet<String>,
    /// The `boot.host_shutdown_timeout` of the workloads that have one, by instance name.
    #[serde(skip)]
    pub shutdown_timeouts: BTreeMap<String, u64>,
    /// The working folder of each OCI container, by instance name.
    #[serde(skip)]
    pub working_dirs: BTreeMap<String, String>,
    /// The workloads that Incus deletes as soon as they stop.
    #[serde(skip)]
    pub ephemeral: BTreeSet<String>,
    /// The names that instances of others hold and that workloads of this app could need, with the app that says it owns
    /// each, if one does; and the copies of its workloads.
    pub foreign: BTreeMap<String, Option<String>>,
    /// The network cards that Incus gave the workloads, by instance name.
    #[serde(skip)]
    pub nics: BTreeMap<String, Nics>,
    /// Bridges and forwards; `None` if the app needs none, and in a plan.
    #[serde(skip)]
    pub service_state: Option<ServiceState>,
    /// Whether a network forward of the app is missing, wrong or left over.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_misrouted: bool,
    /// Names that instances of other projects have on a network which workloads of this app are on, too.
    #[serde(skip)]
    pub elsewhere: BTreeSet<String>,
    /// Names whose holder is unknown, because the member does not answer.
    pub unclear: BTreeSet<String>,
    /// How many Incus instances each member has; the choice of a target counts with them.
    pub load: BTreeMap<String, usize>,
    /// The members; empty where Incus is not clustered.
    pub members: Vec<Member>,
    /// The name of the only server, where Incus is not clustered.
    #[serde(default)]
    pub standalone: Option<String>,
    /// The architecture that the image needs; `None` if it is not known, which rules no member out.
    #[serde(default)]
    pub architecture: Option<String>,
    /// Members that take only what is placed in one of their cluster groups.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub group_only: BTreeSet<String>,
    /// Members that the project may not use.
    #[serde(skip)]
    pub forbidden: BTreeSet<String>,
    /// Members on which an instance has a host port or an address that this app needs.
    #[serde(skip)]
    pub occupied: BTreeSet<String>,
    /// Names of workloads that Incus is at; those that have never run are being made.
    #[serde(skip)]
    pub pending: BTreeSet<String>,
    /// The `volatile.uuid` of the workloads, by instance name.
    #[serde(skip)]
    pub uuids: BTreeMap<String, String>,
    /// Renamed workloads, and copies that may stand in for one.
    #[serde(skip)]
    pub disputes: Vec<Dispute>,
    /// Workloads that stay on record after they are gone, because only their uuid tells them from another instance.
    #[serde(skip)]
    pub copied: BTreeSet<String>,
    /// The agents that have read the cluster since they started.
    #[serde(skip)]
    pub ready: BTreeSet<String>,
    /// The version that each agent has written on its instance, by instance name.
    #[serde(skip)]
    pub agent_versions: BTreeMap<String, String>,
    /// The addresses of apps that each agent answers for.
    #[serde(skip)]
    pub announced: BTreeSet<(String, std::net::Ipv4Addr)>,
    /// When each stopped workload was last started, by the clock of its member.
    #[serde(skip)]
    pub last_starts: BTreeMap<String, Moment>,
}

/// One answer to "healthy now?".
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Probe {
    /// Yes.
    Healthy,
    /// No, and what was seen instead.
    Unhealthy(String),
    /// No, and waiting does not help.
    Unfit(String),
}

impl Observation {
    /// The workload in this instance.
    pub fn workload(&self, name: &str) -> Option<&Workload> {
        self.workloads.iter().find(|one| one.name == name)
    }

    /// The instances that carry the keys of `app` and are none of its workloads.
    pub fn copies<'a>(&'a self, app: &'a str) -> impl Iterator<Item = &'a String> {
        let copies = self
            .foreign
            .iter()
            .filter(move |(_, owner)| owner.as_deref() == Some(app));
        copies.map(|(name, _)| name)
    }

    /// The places of an app of so many workloads: for one on each machine, every machine that is a member.
    pub fn places(&self, replicas: Replicas) -> impl Iterator<Item = Place> {
        let (count, machines) = match replicas {
            Replicas::Count(count) => (count, None),
            Replicas::PerNode => (0, Some(self.machines())),
        };
        let machines = machines.into_iter().flatten();
        let machines = machines.map(|machine| Place::Machine(machine.to_owned()));
        (0..count).map(Place::Ordinal).chain(machines)
    }

    /// Whether an app of so many workloads has this place.
    pub fn has_place(&self, place: &Place, replicas: Replicas) -> bool {
        let is_here = |machine: &str| self.machines().any(|one| one == machine);
        place.exists_in(replicas) && place.machine().is_none_or(is_here)
    }

    /// The machines that workloads can be on: the members, or the only server where Incus is not clustered.
    pub fn machines(&self) -> impl Iterator<Item = &str> {
        let members = self.members.iter().map(|member| member.name.as_str());
        members.chain(self.standalone.as_deref())
    }

    /// Whether a machine takes what is meant for it: it is neither offline nor evacuated.
    pub fn is_open(&self, machine: &str) -> bool {
        let is_online = |member: &Member| member.status == MemberStatus::Online;
        let found = self.members.iter().find(|member| member.name == machine);
        found.is_none_or(is_online)
    }

    /// Whether Incus is making a workload that it lists: until its image is unpacked it can neither be started nor deleted.
    pub fn is_making(&self, workload: &Workload) -> bool {
        !workload.ever_started && self.pending.contains(&workload.name)
    }

    /// The names of the workloads that do not run.
    pub fn stopped(&self) -> impl Iterator<Item = &String> {
        let stopped = |workload: &&Workload| workload.status == Status::Stopped;
        self.workloads
            .iter()
            .filter(stopped)
            .map(|workload| &workload.name)
    }
}

#[cfg(test)]
mod tests;
