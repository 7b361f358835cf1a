//! Apps: what a user declares to run, normalised, with the names and keys of the workloads that run it.
//!
//! Before: `app/declared.rs` checks what the user wrote and makes an [`AppSpec`] of it. After: `entry` stores
//! it, `rollout` compares workloads with it. A workload is an Incus instance that runs one generation of an app.

pub mod agent;
pub mod declared;
pub mod file;
pub mod place;
pub mod pool;
pub mod secret;
pub mod workload;

mod hash;
mod health;
mod kind;
pub(crate) mod mount;
mod permissions;
mod process;
mod settings;
mod spelling;
#[cfg(test)]
mod tests;
mod volume;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::app::spec::place::Place;
use crate::image::Image;
use crate::service::{Port, Service};

pub use file::{File, FileSource};
pub(crate) use health::milliseconds;
pub use health::{CHECK_TIMEOUT, Check, HEALTHY_DEADLINE, Health, MIN_HEALTHY_TIME};
pub(crate) use kind::PER_NODE;
pub use kind::{AppType, ParseReplicasError, Replicas, Strategy};
pub use mount::{Mount, SHM, StackMount, Tmpfs};
pub use permissions::{Mode, Owner};
pub use process::{Process, Signal};
pub use settings::{Extension, Setting};
pub use volume::{Volume, VolumeClass, check_data_not_moved, is_volume_name, volume_name};
pub(crate) use volume::{find_outside_pool, wrong_pool_message};

/// Prefix of every key of ours on Incus objects.
pub const KEY_PREFIX: &str = "user.homelab-ops.";

/// The keys on every workload: they decide what a workload is, its name only has to be free.
pub mod key {
    /// The declared app name.
    pub const APP: &str = "user.homelab-ops.app";
    /// The ordinal, for apps of several members.
    pub const MEMBER: &str = "user.homelab-ops.member";
    /// The machine, for apps of one workload per machine.
    pub const NODE: &str = "user.homelab-ops.node";
    /// The generation, counted from 0.
    pub const GENERATION: &str = "user.homelab-ops.generation";
    /// The image as the user wrote it.
    pub const IMAGE: &str = "user.homelab-ops.image";
    /// [`AppSpec::hash`](super::AppSpec::hash) of what the workload was made from.
    pub const SPEC: &str = "user.homelab-ops.spec";
    /// [`AppSpec::unsized_hash`](super::AppSpec::unsized_hash), on workloads whose volumes have a size.
    pub const UNSIZED_SPEC: &str = "user.homelab-ops.unsized-spec";
    /// When it was first seen healthy without a break since (RFC 3339).
    pub const HEALTHY_SINCE: &str = "user.homelab-ops.healthy-since";
    /// The time of that start, as Incus writes it. A restarted workload has to pass its checks again, and the clocks of
    /// different machines can't be compared.
    pub const HEALTHY_START: &str = "user.homelab-ops.healthy-start";
    /// The start of an agent after which it has read the cluster. The agent writes it itself.
    pub const READY: &str = "user.homelab-ops.ready";
    /// Which of the app's volumes a storage volume is.
    pub const VOLUME: &str = "user.homelab-ops.volume";
    /// Marks a storage volume of an OCI image that no workload has started with yet.
    pub const NEW: &str = "user.homelab-ops.new";
    /// The project of the workloads that a storage volume is for: projects can share their volumes.
    pub const PROJECT: &str = "user.homelab-ops.project";
    /// The fixed addresses that it has given up for its successor, by device and setting, as JSON.
    pub const RELEASED: &str = "user.homelab-ops.released";
    /// The name of an instance that was made by hand and taken over. A copy of it carries the name of another instance.
    pub const ADOPTED: &str = "user.homelab-ops.adopted";
}

/// How long a workload may take to stop before it is killed, unless the user says otherwise.
pub const STOP_GRACE: Duration = Duration::from_secs(30);

/// The longest time that a user can give a workload to stop.
pub const MAX_STOP_GRACE: Duration = Duration::from_secs(3600);

/// An app as declared: everything that the fleet store publishes about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AppSpec {
    /// Unique in the fleet.
    pub name: String,
    /// Which renderer runs it.
    pub r#type: AppType,
    /// How many workloads there are; how many, never where.
    pub replicas: Replicas,
    /// What they start from.
    pub image: Image,
    /// What the Incus instances look like.
    pub workload: Template,
    /// When a workload counts as healthy.
    pub health: Health,
    /// What stays when generations come and go, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub volumes: BTreeMap<String, Volume>,
    /// Where workloads may be.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placement: Option<Placement>,
    /// Whether a virtual machine may move to another member while it runs.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub live_migration: bool,
    /// The version of the secrets that all workloads get.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secrets: Option<u64>,
    /// The version of the secrets that each machine's workload gets for itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_secrets: Option<u64>,
    /// The revision with which the secrets of these versions were stored; `None` before that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secrets_revision: Option<u64>,
    /// Instances that were made by hand and become the first generation, in the order of their places. Only the revisions of an
    /// unfinished create have any. The next apply continues with them (docs/decisions/ownership.md).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub adopts: Vec<String>,
    /// What a curated type wants to know beside all that.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub params: BTreeMap<String, String>,
    /// Where a collector sends what it collects, by name; type `alloy` only.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub destinations: BTreeMap<String, Destination>,
    /// The machine whose agent leads; type `agent` only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub primary: Option<String>,
    /// The ports at which users reach it. A change starts no new generation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<Service>,
    /// The files of each workload, by path.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, File>,
    /// The folders of the member that each workload sees, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub mounts: BTreeMap<String, Mount>,
    /// The stack that the app belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stack: Option<String>,
    /// Further names of the app in its stack.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub aliases: BTreeSet<String>,
    /// The volumes of the stack that the workload sees, by the name of their device.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub stack_volumes: BTreeMap<String, StackMount>,
}

/// Where workloads may be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Placement {
    /// On members of this cluster group only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// The member that new workloads go to. A change starts no new generation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
}

impl Placement {
    /// On the members of a cluster group.
    pub fn in_group(group: &str) -> Self {
        Self {
            group: Some(group.to_owned()),
            member: None,
        }
    }

    /// On one member.
    pub fn on_member(member: &str) -> Self {
        Self {
            group: None,
            member: Some(member.to_owned()),
        }
    }

    /// Whether a new workload may go to this member.
    pub fn allows(&self, member: &crate::app::observation::Member) -> bool {
        self.group
            .as_ref()
            .is_none_or(|group| member.groups.contains(group))
            && self.member.as_ref().is_none_or(|name| *name == member.name)
    }
}

/// Where a collector sends what it collects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Destination {
    /// Where logs go.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loki_url: Option<String>,
    /// Where metrics go.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prometheus_url: Option<String>,
    /// The user who sends them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    /// Which of the app's secrets is the password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_secret: Option<String>,
}

/// What the Incus instances of an app look like.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Template {
    /// Container or virtual machine.
    pub kind: Kind,
    /// Incus configuration keys.
    pub config: BTreeMap<String, String>,
    /// Incus devices.
    pub devices: BTreeMap<String, BTreeMap<String, String>>,
    /// Incus profiles in order; `None`: Incus's own choice, the profile `default`.
    pub profiles: Option<Vec<String>>,
    /// Environment variables of the workload.
    pub environment: BTreeMap<String, String>,
    /// Overrides for the process of an OCI image.
    #[serde(skip_serializing_if = "Process::is_default")]
    pub process: Process,
    /// How long the workload may take to stop before it is killed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop_grace_seconds: Option<u64>,
    /// File systems in memory, by path.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub tmpfs: BTreeMap<String, Tmpfs>,
}

/// What kind of Incus instance a workload is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// A system container.
    #[default]
    Container,
    /// A virtual machine.
    Vm,
}

impl Kind {
    /// The log in which Incus keeps why one could not be started.
    pub fn start_log(self) -> &'static str {
        match self {
            Kind::Container => "lxc.log",
            Kind::Vm => "qemu.log",
        }
    }
}

impl AppSpec {
    /// An app of which nothing is declared but what has to be.
    pub fn new(name: &str, r#type: AppType, replicas: Replicas, image: Image) -> Self {
        Self {
            name: name.to_owned(),
            r#type,
            replicas,
            image,
            workload: Template::default(),
            health: Health {
                check: Check::Running {},
                min_healthy_time: MIN_HEALTHY_TIME,
                healthy_deadline: HEALTHY_DEADLINE,
            },
            volumes: BTreeMap::new(),
            placement: None,
            live_migration: false,
            secrets: None,
            node_secrets: None,
            secrets_revision: None,
            adopts: Vec::new(),
            params: BTreeMap::new(),
            destinations: BTreeMap::new(),
            primary: None,
            service: None,
            files: BTreeMap::new(),
            mounts: BTreeMap::new(),
            stack: None,
            aliases: BTreeSet::new(),
            stack_volumes: BTreeMap::new(),
        }
    }

    /// Whether its places are replaced at the same time: machines are, as long as what is there goes on serving meanwhile.
    /// Else one follows the other, so that a broken image stops one at most.
    pub fn rolls_in_parallel(&self) -> bool {
        self.replicas == Replicas::PerNode && self.r#type.strategy() == Strategy::BlueGreen
// A new agent proves itself on one member first.
&& self.r#type != AppType::Agent
    }

    /// The address that belongs to it.
    pub fn address(&self) -> Option<std::net::Ipv4Addr> {
        self.service.as_ref()?.address
    }

    /// The ports of its service.
    pub fn ports(&self) -> &[Port] {
        self.service.as_ref().map_or(&[], |service| &service.ports)
    }

    /// The cluster group that its workloads must be in.
    pub fn group(&self) -> Option<&str> {
        self.placement.as_ref()?.group.as_deref()
    }

    /// The member that `placement` names.
    pub fn member(&self) -> Option<&str> {
        self.placement.as_ref()?.member.as_deref()
    }

    /// Whether both declare the same, whatever their images stood for when they were published, and however addresses and
    /// sizes are spelled.
    pub fn declares_same(&self, other: &AppSpec) -> bool {
        self.without_digest().with_spelling_of(other) == other.without_digest()
    }

    /// The digest that this declaration has for the image of `other`, if both name it alike.
    pub fn digest_for(&self, other: &AppSpec) -> Option<String> {
        let same = self.names_same_image(other);
        self.image.digest.clone().filter(|_| same)
    }

    /// Whether both name an image alike. An image is for one kind of workload: for another kind the name stands for another
    /// one, or is to.
    pub fn names_same_image(&self, other: &AppSpec) -> bool {
        self.workload.kind == other.workload.kind && self.image.has_same_name(&other.image)
    }

    /// The declaration alone, as it is before its image is looked up and without what it takes over.
    fn without_digest(&self) -> AppSpec {
        let mut spec = self.clone();
        (spec.image.digest, spec.secrets_revision) = (None, None);
        spec.image.config = None;
        spec.adopts.clear();
        spec
    }

    /// The name of the Incus instance for one generation.
    pub fn workload_name(&self, place: &Place, generation: u64) -> String {
        workload_name(&self.name, self.place_name(place).as_deref(), generation)
    }

    /// The name of the storage volume that stays at one place.
    pub fn volume_name(&self, place: &Place, volume: &str) -> String {
        volume_name(&self.name, self.place_name(place).as_deref(), volume)
    }

    /// What tells the place apart in names; nothing for an app of one workload.
    fn place_name(&self, place: &Place) -> Option<String> {
        match place {
            Place::Machine(machine) => Some(machine.clone()),
            Place::Ordinal(0) if self.replicas == Replicas::Count(1) => None,
            Place::Ordinal(ordinal) => Some(ordinal.to_string()),
        }
    }

    /// The generation in the name of a workload of ours, if `name` can be one for this place.
    pub(crate) fn parse_generation(&self, name: &str, place: &Place) -> Option<u64> {
        let generation = |place: Option<&str>| {
            let zeroth = workload_name(&self.name, place, 0);
            let counted = name.strip_prefix(zeroth.strip_suffix('0')?)?;
            counted.parse().ok()
        };
        let alone = (*place == Place::FIRST).then(|| generation(None)).flatten();
        alone.or_else(|| generation(Some(&place.key())))
    }

    /// The keys that a new workload carries.
    pub fn workload_keys(&self, place: &Place, generation: u64) -> BTreeMap<String, String> {
        let mut keys = BTreeMap::from([
            (key::APP.to_owned(), self.name.clone()),
            (key::GENERATION.to_owned(), generation.to_string()),
            (
                key::IMAGE.to_owned(),
                self.image.reference.as_str().to_owned(),
            ),
            (key::SPEC.to_owned(), self.hash()),
        ]);
        if self.volumes.values().any(|volume| volume.size.is_some()) {
            keys.insert(key::UNSIZED_SPEC.to_owned(), self.unsized_hash());
        }
        keys.extend(place_keys(place, self.replicas == Replicas::Count(1)));
        keys
    }

    /// The keys that a new storage volume carries: they decide whose it is, its name only has to be free.
    pub fn volume_keys(&self, place: &Place, volume: &str) -> BTreeMap<String, String> {
        let mut keys = BTreeMap::from([
            (key::APP.to_owned(), self.name.clone()),
            (key::VOLUME.to_owned(), volume.to_owned()),
        ]);
        // A later stack of this name goes to the member that has the volume.
        keys.extend(
            self.stack
                .clone()
                .map(|stack| (crate::stack::KEY.to_owned(), stack)),
        );
        keys.extend(place_keys(place, self.replicas == Replicas::Count(1)));
        keys.extend(
            self.image
                .is_oci()
                .then(|| (key::NEW.to_owned(), "true".to_owned())),
        );
        keys
    }
}

/// The keys that say which place of an app something belongs to.
fn place_keys(place: &Place, is_alone: bool) -> Option<(String, String)> {
    match place {
        Place::Machine(machine) => Some((key::NODE.to_owned(), machine.clone())),
        Place::Ordinal(0) if is_alone => None,
        Place::Ordinal(ordinal) => Some((key::MEMBER.to_owned(), ordinal.to_string())),
    }
}

/// `<app>-g<N>` for an app of one workload, `<app>-<place>-g<N>` for all others: the place is an ordinal or a machine
///.
pub fn workload_name(app: &str, place: Option<&str>, generation: u64) -> String {
    match place {
        None => format!("{app}-g{generation}"),
        Some(place) => format!("{app}-{place}-g{generation}"),
    }
}
