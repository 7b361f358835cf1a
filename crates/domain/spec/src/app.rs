//! The validated spec of an app, with the names and config keys of its workloads. A workload is an Incus instance that
//! runs one generation of an app.

pub mod agent;
mod bridge;
pub mod declared;
pub mod device;
pub mod file;
mod hash;
pub mod health;
pub mod key;
pub mod keys;
mod kind;
pub mod mount;
pub mod networking;
pub mod noun;
pub mod oci;
mod permissions;
pub mod place;
pub mod pool;
mod process;
pub mod reload;
pub mod root_disk;
pub mod secret;
mod settings;
pub mod share;
mod spelling;
#[cfg(test)]
mod tests;
mod volume;
pub mod workload;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::app::networking::Networking;
use crate::app::place::Place;
use crate::image::Image;
use crate::protection::Protection;
use crate::service::{Port, Service};

pub use file::{File, FileSource};
pub use health::{CHECK_TIMEOUT, Check, HEALTHY_DEADLINE, Health, MIN_HEALTHY_TIME, OnFailure};
pub use kind::{AppType, ParseReplicasError, Replicas, Strategy};
pub use mount::{Mount, MountSource, SHM, StackMount, Tmpfs};
pub use permissions::{Mode, Owner};
pub use process::{HOST_GATEWAY, Process, Signal, argument_error};
pub use settings::{Extension, Setting};
pub use volume::{Volume, VolumeClass, is_volume_name, volume_name};

/// The prefix of all config keys that we set on Incus objects.
pub const KEY_PREFIX: &str = "user.homelab-ops.";

/// The default time that a workload gets to stop before it is killed.
pub const STOP_GRACE: Duration = Duration::from_secs(30);

/// The longest time that a user can give a workload to stop.
pub const MAX_STOP_GRACE: Duration = Duration::from_secs(3600);

/// The desired state of an app, as published in the fleet project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AppSpec {
    /// Unique in the fleet.
    pub name: String,
    /// The app type, which selects the renderer and the rollout strategy.
    pub r#type: AppType,
    /// The number of workloads, or one per machine.
    pub replicas: Replicas,
    /// The image from which workloads are created.
    pub image: Image,
    /// The settings of the Incus instances.
    pub workload: Template,
    /// The health check and its time limits.
    pub health: Health,
    /// The storage volumes, by name. They outlive generations.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub volumes: BTreeMap<String, Volume>,
    /// The restrictions on the choice of members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placement: Option<Placement>,
    /// Whether a virtual machine may move to another member while it runs.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub live_migration: bool,
    /// The version of the secrets that all workloads get.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secrets: Option<u64>,
    /// The version of the per-machine secrets (`node_secrets_wo_version`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_secrets: Option<u64>,
    /// The app revision under which the secret values were stored. `None` until the values are stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secrets_revision: Option<u64>,
    /// Manually created instances to adopt as the first generation, in the order of their places. Set only until the
    /// app's first rollout has finished, so that the next apply can continue an interrupted adoption.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub adopts: Vec<String>,
    /// The parameters of a curated app type.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub params: BTreeMap<String, String>,
    /// The destinations of logs and metrics, by name; type `alloy` only.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub destinations: BTreeMap<String, Destination>,
    /// The machine whose agent leads; type `agent` only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub primary: Option<String>,
    /// The ports at which clients reach the app. A change starts no new generation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<Service>,
    /// The files of each workload, by path.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, File>,
    /// The member's folders that are mounted into each workload, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub mounts: BTreeMap<String, Mount>,
    /// The stack that the app belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stack: Option<String>,
    /// Additional host names of the app in its stack.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub aliases: BTreeSet<String>,
    /// The stack's volumes that are mounted into the workload, by device name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub stack_volumes: BTreeMap<String, StackMount>,
    /// Whether the workloads are on a bridge of their own. The provider decides this when the app gets its
    /// `service.address`.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub has_own_bridge: bool,
    /// Whether the app's stack is isolated. The provider copies this from the stack.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_isolated: bool,
    /// The snapshots, copies and backups of the volumes.
    #[serde(default, skip_serializing_if = "Protection::is_default")]
    pub protection: Protection,
    /// The devices of the workload that other members have too. A change starts no new generation.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub devices_everywhere: BTreeSet<String>,
    /// The private networks, the card on the LAN, or the app whose network this one uses.
    #[serde(default, skip_serializing_if = "Networking::is_default")]
    pub networking: Networking,
    /// The root disk, if the app keeps it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub root_disk: Option<root_disk::RootDisk>,
}

/// The restrictions on the members that run an app.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Placement {
    /// Restricts workloads to the members of this cluster group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// The member that runs the workloads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
    /// The declared member, if a move has changed `member` since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moved_from: Option<String>,
    /// Whether a move may stop the app.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub allow_stop: bool,
}

impl Placement {
    pub fn in_group(group: &str) -> Self {
        Self {
            group: Some(group.to_owned()),
            ..Self::default()
        }
    }

    pub fn on_member(member: &str) -> Self {
        Self {
            member: Some(member.to_owned()),
            ..Self::default()
        }
    }
}

/// The endpoints to which a collector sends logs and metrics.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Destination {
    /// The Loki endpoint for logs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loki_url: Option<String>,
    /// The Prometheus endpoint for metrics.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prometheus_url: Option<String>,
    /// The user name for authentication.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    /// The name of the app's secret that holds the password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_secret: Option<String>,
}

/// The settings of an app's Incus instances.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Template {
    /// Container or virtual machine.
    pub kind: Kind,
    /// Incus configuration keys.
    pub config: BTreeMap<String, String>,
    /// Incus devices.
    pub devices: BTreeMap<String, BTreeMap<String, String>>,
    /// The Incus profiles, in order. `None` leaves the choice to Incus, which uses `default`.
    pub profiles: Option<Vec<String>>,
    /// Environment variables of the workload.
    pub environment: BTreeMap<String, String>,
    /// Overrides for the process of an OCI image.
    #[serde(skip_serializing_if = "Process::is_default")]
    pub process: Process,
    /// How long the workload may take to stop before it is killed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop_grace_seconds: Option<u64>,
    /// Where the output goes, if the user has chosen.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub logs: Option<crate::logs::LogMode>,
    /// File systems in memory, by path.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub tmpfs: BTreeMap<String, Tmpfs>,
}

/// The Incus instance type of a workload.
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
    /// Returns the `type` of an Incus instance.
    pub fn instance_type(self) -> &'static str {
        match self {
            Kind::Container => "container",
            Kind::Vm => "virtual-machine",
        }
    }

    /// Returns the name of the Incus log file that explains a failed start.
    pub fn start_log(self) -> &'static str {
        match self {
            Kind::Container => "lxc.log",
            Kind::Vm => "qemu.log",
        }
    }
}

impl AppSpec {
    /// Returns a spec with only the required settings.
    pub fn new(name: &str, r#type: AppType, replicas: Replicas, image: Image) -> Self {
        Self {
            name: name.to_owned(),
            r#type,
            replicas,
            image,
            workload: Template::default(),
            health: Health::default(),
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
            has_own_bridge: false,
            is_isolated: false,
            protection: Protection::default(),
            devices_everywhere: BTreeSet::new(),
            networking: Networking::default(),
            root_disk: None,
        }
    }

    /// Returns how a new generation replaces the old one.
    ///
    /// A log collector (type `alloy`) with a service stops its old workload first, so that the new one gets the same
    /// address. The kernel keeps forwarding the datagrams of a UDP socket to their first target, and a syslog sender
    /// never opens another socket.
    pub fn strategy(&self) -> Strategy {
        if self.is_collector_with_service() {
            Strategy::StopReplace
        } else {
            self.r#type.strategy()
        }
    }

    /// Returns the value of the `update_strategy` attribute.
    pub fn update_strategy(&self) -> &'static str {
        match self.strategy() {
            Strategy::BlueGreen => "blue-green",
            Strategy::StopReplace => "stop-replace",
        }
    }

    fn is_collector_with_service(&self) -> bool {
        self.r#type == AppType::Alloy && self.service.is_some()
    }

    /// Whether a rollout upgrades all replicas at once. True for per-node apps whose old workloads keep running during
    /// the upgrade. Other apps upgrade one replica at a time, so that a broken image stops at most one workload.
    pub fn rolls_in_parallel(&self) -> bool {
        // The agent app is excluded, because a new agent must pass its trial on one member first.
        self.replicas == Replicas::PerNode
            && self.strategy() == Strategy::BlueGreen
            && self.r#type != AppType::Agent
    }

    /// Returns `service.address`, if the app declares it.
    pub fn address(&self) -> Option<std::net::Ipv4Addr> {
        self.service.as_ref()?.address
    }

    pub fn ports(&self) -> &[Port] {
        self.service.as_ref().map_or(&[], |service| &service.ports)
    }

    /// Returns the cluster group that `placement` names.
    pub fn group(&self) -> Option<&str> {
        self.placement.as_ref()?.group.as_deref()
    }

    /// Returns the member that `placement` names.
    pub fn member(&self) -> Option<&str> {
        self.placement.as_ref()?.member.as_deref()
    }

    /// Whether two specs are equal, apart from resolved image digests and the spelling of addresses and sizes.
    pub fn declares_same(&self, other: &AppSpec) -> bool {
        self.without_digest().with_spelling_of(other) == other.without_digest()
    }

    /// Returns this spec's resolved digest, if `other` names the same image.
    pub fn digest_for(&self, other: &AppSpec) -> Option<String> {
        let same = self.names_same_image(other);
        self.image.digest.clone().filter(|_| same)
    }

    /// Whether both specs name the same image. The instance type must match too, because one name resolves to different
    /// images for containers and virtual machines.
    pub fn names_same_image(&self, other: &AppSpec) -> bool {
        self.workload.kind == other.workload.kind && self.image.has_same_name(&other.image)
    }

    /// Returns a copy without the fields that the user doesn't declare, such as the image digest and `adopts`.
    fn without_digest(&self) -> AppSpec {
        let mut spec = self.clone();
        (spec.image.digest, spec.secrets_revision) = (None, None);
        (spec.image.config, spec.image.process_model) = Default::default();
        (spec.image.passes_home, spec.image.has_launcher) = (false, false);
        spec.health = spec.health.declared();
        // Earlier releases have published specs without this flag.
        spec.health.is_time_declared = false;
        spec.adopts.clear();
        (spec.has_own_bridge, spec.is_isolated) = (false, false);
        spec.protection.clear_resolved();
        spec
    }

    /// Returns the Incus instance name for a place and generation.
    pub fn workload_name(&self, place: &Place, generation: u64) -> String {
        workload_name(&self.name, self.place_name(place).as_deref(), generation)
    }

    /// Returns the Incus name of a place's storage volume.
    pub fn volume_name(&self, place: &Place, volume: &str) -> String {
        volume_name(&self.name, self.place_name(place).as_deref(), volume)
    }

    /// Returns the ordinal or machine name in a workload's name, such as `1` in `web-1-g0`; `None` for a sole replica.
    fn place_name(&self, place: &Place) -> Option<String> {
        match place {
            Place::Machine(machine) => Some(machine.clone()),
            Place::Ordinal(0) if self.replicas == Replicas::Count(1) => None,
            Place::Ordinal(ordinal) => Some(ordinal.to_string()),
        }
    }

    /// Parses the generation from `name`, if it is a valid workload name for this place.
    pub fn parse_generation(&self, name: &str, place: &Place) -> Option<u64> {
        let generation = |place: Option<&str>| {
            let zeroth = workload_name(&self.name, place, 0);
            let counted = name.strip_prefix(zeroth.strip_suffix('0')?)?;
            counted.parse().ok()
        };
        let alone = (*place == Place::FIRST).then(|| generation(None)).flatten();
        alone.or_else(|| generation(Some(&place.key())))
    }

    /// Returns the config keys of a new workload.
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
        if self.has_reloads() || self.volumes.values().any(|volume| volume.size.is_some()) {
            keys.insert(key::UNSIZED_SPEC.to_owned(), self.unsized_hash());
        }
        if self.keeps_root_disk() {
            keys.insert(root_disk::RESTART_HASH.to_owned(), self.restart_hash());
        }
        keys.extend(place_keys(place, self.replicas == Replicas::Count(1)));
        keys
    }

    /// Returns the config keys that identify a new storage volume and its app.
    pub fn volume_keys(&self, place: &Place, volume: &str) -> BTreeMap<String, String> {
        let mut keys = BTreeMap::from([
            (key::APP.to_owned(), self.name.clone()),
            (key::VOLUME.to_owned(), volume.to_owned()),
        ]);
        // Store the stack's name on the volume, so that a recreated stack can find the member that has its data.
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

/// Returns the config key and value that hold a replica's machine or ordinal; `None` for an app's only replica.
fn place_keys(place: &Place, is_alone: bool) -> Option<(String, String)> {
    match place {
        Place::Machine(machine) => Some((key::NODE.to_owned(), machine.clone())),
        Place::Ordinal(0) if is_alone => None,
        Place::Ordinal(ordinal) => Some((key::MEMBER.to_owned(), ordinal.to_string())),
    }
}

/// Returns `<app>-g<N>` for an app with one replica, and otherwise `<app>-<place>-g<N>`. The place is an ordinal or a
/// machine.
pub fn workload_name(app: &str, place: Option<&str>, generation: u64) -> String {
    match place {
        None => format!("{app}-g{generation}"),
        Some(place) => format!("{app}-{place}-g{generation}"),
    }
}
