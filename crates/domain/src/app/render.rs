//! Rendering: what the Incus instance of one generation at one place is made of.
//!
//! Before: `rollout` decided that a workload is to be made. After: `reconcile/src/execute.rs` sends it, and adds nothing
//! but the image and the name. One arm per type, in one match: a new type does not compile until
//! it is rendered. Not here: what a user may declare (`declared.rs`).

mod agent;
mod alloy;
mod disks;
mod files;
mod oci;
mod river;
mod root;
mod stack;
mod target;

use core::fmt;
use std::collections::BTreeMap;

use super::spec::{AppSpec, AppType, Kind, Replicas};
use crate::app::preflight::is_true;
use crate::app::rollout::step::Attached;
use crate::app::spec::place::Place;
use crate::app::spec::secret::{Named, Secrets};
use crate::service::Card;

pub use agent::Home;
pub use alloy::Api;
pub(crate) use disks::{disk, disk_path, is_reserved_device, mounts};
pub(crate) use files::{BOUND_FILES, hidden_files};
pub use files::{File, Files, parents};
pub(crate) use oci::sets_stop_signal;
pub(crate) use root::is_root;
pub use root::root_disk;
pub use target::Target;

/// How many seconds Incus gives an instance to stop when its member shuts down.
pub const SHUTDOWN_TIMEOUT: &str = "boot.host_shutdown_timeout";

/// What Incus does with a workload when its member is evacuated. One that belongs to its machine stays there, stopped.
pub const EVACUATE: &str = "cluster.evacuate";

/// In which cluster group Incus keeps an instance when it moves it off its member.
const CLUSTER_GROUP: &str = "volatile.cluster.group";

/// What lets a virtual machine move while it runs.
pub const STATEFUL: &str = "migration.stateful";

/// What keeps Incus from deleting an instance.
pub const PROTECTION: &str = "security.protection.delete";

/// The secrets that a collector finds as files: the certificate and the key by which it reads its machine's metrics.
pub const METRICS_FILES: [&str; 2] = ["metrics_crt", "metrics_key"];

/// What a workload is made of beside its declaration.
#[derive(Debug, Clone, Default)]
pub struct Surroundings {
    /// The values of the versions that the declaration names.
    pub secrets: Secrets,
    /// How each machine's own Incus is reached there; only a collector asks.
    pub apis: BTreeMap<String, Api>,
    /// Which projects and pools the provider uses; only an agent asks.
    pub home: Home,
    /// Whether the project refuses `volatile.*` keys in a create; see [`forbids_volatile`].
    pub forbids_volatile: bool,
    /// The root disk, by the name of its device; `None` if what the workload or its profiles bring is all right.
    pub root_disk: Option<(String, BTreeMap<String, String>)>,
    /// The Incus and the project that it is created in.
    pub target: Target,
    /// The stack of its app.
    pub stack: Option<crate::stack::StackSpec>,
}

/// The Incus instance of one generation. `Debug` prints no values: they may be secrets.
///
/// Except for agents, `boot.autorestart` is left to the user: a candidate that Incus starts again would not be seen to have
/// ended (docs/decisions/rollouts.md).
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Rendered {
    /// The description that Incus shows.
    pub description: String,
    /// Incus configuration keys, with the environment and the keys of ours.
    pub config: BTreeMap<String, String>,
    /// Incus devices.
    pub devices: BTreeMap<String, BTreeMap<String, String>>,
    /// Incus profiles in order; `None`: Incus's own choice.
    pub profiles: Option<Vec<String>>,
    /// What has to stand in its file system before it starts.
    pub files: Files,
}

impl Rendered {
    /// Sets a variable of the workload's environment.
    fn set_variable(&mut self, name: &str, value: &str) {
        let key = format!("environment.{name}");
        self.config.insert(key, value.to_owned());
    }
}

impl fmt::Debug for Rendered {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys: Vec<&String> = self.config.keys().collect();
        let devices: Vec<&String> = self.devices.keys().collect();
        formatter
            .debug_struct("Rendered")
            .field("description", &self.description)
            .field("config", &keys)
            .field("devices", &devices)
            .field("profiles", &self.profiles)
            .field("files", &self.files)
            .finish()
    }
}

/// Renders one generation of an app at one place.
pub fn render(
    spec: &AppSpec,
    place: &Place,
    generation: u64,
    volumes: &[Attached],
    card: Option<&Card>,
    around: &Surroundings,
) -> Rendered {
    let mut rendered = declared(spec, around);
    rendered
        .devices
        .extend(card.map(|card| (card.name.clone(), card.settings.clone())));
    disks::volumes(&mut rendered, spec, volumes, &around.target);
    stay_with_the_machine(&mut rendered, spec);
    stack::render(&mut rendered, spec, around);
    match spec.r#type {
        // The provider adds no variables: only the user knows what the image reads.
        AppType::GenericStateless | AppType::GenericExclusive => {
            environment(&mut rendered, spec, &around.secrets.at(place));
        }
        AppType::Alloy => {
            let variables = alloy::variables(around.secrets.at(place));
            environment(&mut rendered, spec, &variables);
            alloy::collector(&mut rendered, spec, place, around);
        }
        AppType::Agent => {
            environment(&mut rendered, spec, &around.secrets.at(place));
            agent::agent(&mut rendered, spec, place, generation, &around.home);
        }
    }
    files::declared(
        &mut rendered,
        spec,
        &around.secrets.at(place),
        &around.target,
    );
    if spec.image.is_oci() {
        oci::process(&mut rendered, spec, &around.target);
        oci::skip_dhcpv6(&mut rendered, &around.target);
    }
    if let Some(group) = spec.group()
        && !around.forbids_volatile
    {
        rendered
            .config
            .insert(CLUSTER_GROUP.to_owned(), group.to_owned());
    }
    let app = &spec.name;
    rendered.description = format!("Generation {generation} of app {app}, kept by homelab.");
    rendered
        .config
        .extend(spec.workload_keys(place, generation));
    // Whatever a profile says: each generation is deleted by the next one (docs/decisions/ownership.md).
    let config = &mut rendered.config;
    config.insert(PROTECTION.to_owned(), "false".to_owned());
    rendered
}

/// Whether a project with this configuration refuses `volatile.*` keys. Any limit makes Incus check its restrictions.
pub fn forbids_volatile(project: &BTreeMap<String, String>, kind: Kind) -> bool {
    let exception = match kind {
        Kind::Container => "restricted.containers.lowlevel",
        Kind::Vm => "restricted.virtual-machines.lowlevel",
    };
    let mut keys = project.iter();
    keys.any(|(key, value)| key.starts_with("limits.") || key == "restricted" && is_true(value))
        && project.get(exception).is_none_or(|value| value != "allow")
}

/// What the user wrote, and a root disk if nothing else brings one.
fn declared(spec: &AppSpec, around: &Surroundings) -> Rendered {
    let workload = &spec.workload;
    let mut rendered = Rendered {
        config: workload.config.clone(),
        devices: workload.devices.clone(),
        profiles: workload.profiles.clone(),
        ..Rendered::default()
    };
    rendered.devices.extend(around.root_disk.clone());
    rendered
        .devices
        .extend(mounts(spec).map(|(_, name, device)| (name, device)));
    rendered.devices.extend(disks::tmpfs(spec));
    // A member that shuts down then waits as long as a rollout does.
    if let Some(seconds) = workload.stop_grace_seconds
        && !around.target.forbids_low_level
    {
        rendered
            .config
            .insert(SHUTDOWN_TIMEOUT.to_owned(), seconds.to_string());
    }
    // Moved while it runs, also by an evacuation, which would stop it otherwise.
    if spec.live_migration && workload.kind == Kind::Vm {
        let keys = [(STATEFUL, "true"), (EVACUATE, "live-migrate")];
        let keys = keys.map(|(key, value)| (key.to_owned(), value.to_owned()));
        rendered.config.extend(keys);
    }
    rendered
}

/// Design 7: what an evacuation moved away from its machine would run there twice.
fn stay_with_the_machine(rendered: &mut Rendered, spec: &AppSpec) {
    if spec.replicas == Replicas::PerNode || spec.r#type == AppType::Agent {
        rendered
            .config
            .insert(EVACUATE.to_owned(), "stop".to_owned());
    }
}

/// Variables as declared, then the secrets that are no files; a declaration has each name once (`declared/secrets.rs`).
fn environment(rendered: &mut Rendered, spec: &AppSpec, secrets: &Named) {
    for (name, value) in &spec.workload.environment {
        rendered.set_variable(name, value);
    }
    let is_file = |name: &str| {
        spec.files
            .values()
            .any(|file| file.source.secret() == Some(name))
    };
    for (name, secret) in secrets.iter().filter(|(name, _)| !is_file(name)) {
        rendered.set_variable(name, secret.expose());
    }
}

#[cfg(test)]
mod container_tests;
#[cfg(test)]
mod tests;
