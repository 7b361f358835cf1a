//! Renders the config, devices and files of one workload, which is the Incus instance that runs one generation of an
//! app. The executor adds only the image and the name.

mod agent;
mod alloy;
pub mod autostart;
mod cards;
pub(crate) mod disks;
pub(crate) mod files;
pub(crate) mod guest;
pub mod hosts;
mod identity;
mod init;
mod isolation;
mod logs;
mod networking;
mod oci;
mod river;
pub mod root;
mod shares;
mod stack;
mod target;

use core::fmt;
use std::collections::BTreeMap;

use domain_fleet::observation::network::Nic;
use domain_spec::app::device::is_true;
use domain_spec::app::keys::{EVACUATE, PROTECTION, SHUTDOWN_TIMEOUT, STATEFUL};
use domain_spec::app::place::Place;
use domain_spec::app::secret::{SecretMap, Secrets};
use domain_spec::app::{AppSpec, AppType, Kind, Replicas};

use crate::rollout::step::AttachedVolume;
use disks::mounts;

pub use agent::AgentScope;
pub use alloy::Api;
pub use cards::{Cards, PrivateCard};
pub use files::{File, Files, parents, undeclared_files};
pub use root::{RootPool, root_disk};
pub use shares::hooks::{ShareMount, share_hooks};
pub use target::Target;

/// The key for the cluster group in which Incus keeps an instance during an evacuation.
pub(crate) const CLUSTER_GROUP: &str = "volatile.cluster.group";

/// The inputs for rendering a workload other than its spec.
#[derive(Debug, Clone, Default)]
pub struct RenderContext {
    /// The values of the app's secrets, in the versions that the spec refers to.
    pub secrets: Secrets,
    /// The Incus API of each machine. Only collectors use this.
    pub apis: BTreeMap<String, Api>,
    /// The provider's projects and pools. Only agents use this.
    pub home: AgentScope,
    /// Whether the project refuses `volatile.*` keys in a create; see [`forbids_volatile`].
    pub forbids_volatile: bool,
    /// The name and settings of a root disk to add; `None` if the workload or its profiles have a suitable one.
    pub root_disk: Option<(String, BTreeMap<String, String>)>,
    /// The properties of the server, the project and the profiles.
    pub target: Target,
    pub stack: Option<domain_spec::stack::StackSpec>,
    /// Whether the fleet had an agent when the revision was published.
    pub has_agent: bool,
    /// Whether the fleet's records forbid Incus to start the workload when its member boots.
    pub forbids_autostart: bool,
    /// The id of the workload's kept log. With `None`, the output stays in the Incus console log.
    pub log_id: Option<domain_spec::logs::LogId>,
    /// The inputs for this workload's NICs on the LAN and on private networks.
    pub cards: Cards,
}

/// The settings of one workload's Incus instance. `Debug` omits the values, because they may be secrets.
///
/// Only agents get `boot.autorestart` by default: if Incus restarted a crashed candidate, the rollout would miss the
/// crash.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Rendered {
    pub description: String,
    /// Incus config keys, including environment variables and homelab's own keys.
    pub config: BTreeMap<String, String>,
    pub devices: BTreeMap<String, BTreeMap<String, String>>,
    /// Incus profiles, in order; `None` lets Incus apply the profile `default`.
    pub profiles: Option<Vec<String>>,
    /// The files to write into the instance before it starts.
    pub files: Files,
}

impl Rendered {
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
    volumes: &[AttachedVolume],
    nic: Option<&Nic>,
    render_context: &RenderContext,
) -> Rendered {
    let mut rendered = declared(spec, render_context);
    rendered
        .devices
        .extend(nic.map(|nic| (nic.name.clone(), nic.settings.clone())));
    disks::volumes(&mut rendered, spec, volumes, &render_context.target);
    stop_on_evacuation(&mut rendered, spec);
    rendered.config.extend(crate::root_disk::evacuation(spec));
    stack::render(&mut rendered, spec, render_context);
    hosts::mount(&mut rendered, spec, &render_context.target);
    networking::replace_profile_cards(&mut rendered, spec, &render_context.target);
    isolation::render(&mut rendered, spec, &render_context.target);
    let protection = render_context
        .stack
        .as_ref()
        .map_or(&spec.protection, |stack| &stack.protection);
    if protection.standby.is_some() && render_context.has_agent || render_context.forbids_autostart
    {
        rendered.config.extend(crate::render::autostart::keys(spec));
    }
    match spec.r#type {
        // Generic apps get only the environment variables that the user declared, with no defaults.
        AppType::GenericStateless | AppType::GenericExclusive => {
            environment(
                &mut rendered,
                spec,
                &render_context.secrets.for_place(place),
            );
        }
        AppType::Alloy => {
            let variables = alloy::variables(render_context.secrets.for_place(place));
            environment(&mut rendered, spec, &variables);
            alloy::collector(&mut rendered, spec, place, render_context);
        }
        AppType::Agent => {
            environment(
                &mut rendered,
                spec,
                &render_context.secrets.for_place(place),
            );
            agent::agent(&mut rendered, spec, place, generation, &render_context.home);
        }
    }
    let name = spec.workload_name(place, generation);
    let secrets = render_context.secrets.for_place(place);
    // Render the network shares first, because a declared file may be inside one.
    shares::render(&mut rendered, spec, &name, &secrets, &render_context.target);
    files::declared(&mut rendered, spec, &secrets, &render_context.target);
    if spec.image.is_oci() {
        oci::process(&mut rendered, spec, &render_context.target);
        init::render(&mut rendered, spec, &render_context.target);
        identity::render(&mut rendered, spec, &name, &render_context.target);
        oci::skip_dhcpv6(&mut rendered, &render_context.target);
    }
    guest::render(&mut rendered, spec, &render_context.target);
    networking::render(&mut rendered, spec, &render_context.target);
    cards::render(
        &mut rendered,
        spec,
        &render_context.cards,
        &render_context.target,
    );
    networking::open_docker(&mut rendered, spec, &render_context.target);
    networking::close_ports(&mut rendered, spec, &render_context.target);
    logs::render(&mut rendered, spec, place, generation, render_context);
    if let Some(group) = spec.group()
        && !render_context.forbids_volatile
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
    // Turn delete protection off even if a profile turns it on: a later rollout must delete this workload.
    let config = &mut rendered.config;
    config.insert(PROTECTION.to_owned(), "false".to_owned());
    rendered
}

/// Whether a project with this configuration refuses `volatile.*` keys. Incus refuses them in a restricted project, and
/// also in any project that has a limit.
pub fn forbids_volatile(project: &BTreeMap<String, String>, kind: Kind) -> bool {
    let exception = match kind {
        Kind::Container => "restricted.containers.lowlevel",
        Kind::Vm => "restricted.virtual-machines.lowlevel",
    };
    let mut keys = project.iter();
    keys.any(|(key, value)| key.starts_with("limits.") || key == "restricted" && is_true(value))
        && project.get(exception).is_none_or(|value| value != "allow")
}

/// Renders the settings that the user declared, and adds the root disk if one is needed.
fn declared(spec: &AppSpec, render_context: &RenderContext) -> Rendered {
    let workload = &spec.workload;
    let mut rendered = Rendered {
        config: workload.config.clone(),
        devices: workload.devices.clone(),
        profiles: workload.profiles.clone(),
        ..Rendered::default()
    };
    rendered.devices.extend(render_context.root_disk.clone());
    rendered
        .devices
        .extend(mounts(spec).map(|(_, name, device)| (name, device)));
    rendered.devices.extend(disks::tmpfs(spec));
    // Make Incus honour `stop_grace_period` when the member shuts down, too.
    if let Some(seconds) = workload.stop_grace_seconds
        && !render_context.target.forbids_low_level
    {
        rendered
            .config
            .insert(SHUTDOWN_TIMEOUT.to_owned(), seconds.to_string());
    }
    // Without `live-migrate`, an evacuation would stop the virtual machine.
    if spec.live_migration && workload.kind == Kind::Vm {
        let keys = [(STATEFUL, "true"), (EVACUATE, "live-migrate")];
        let keys = keys.map(|(key, value)| (key.to_owned(), value.to_owned()));
        rendered.config.extend(keys);
    }
    rendered
}

/// Sets `cluster.evacuate=stop` on a per-node workload. Moving it would put two of the app's workloads on one machine.
fn stop_on_evacuation(rendered: &mut Rendered, spec: &AppSpec) {
    if spec.replicas == Replicas::PerNode || spec.r#type == AppType::Agent {
        rendered
            .config
            .insert(EVACUATE.to_owned(), "stop".to_owned());
    }
}

fn environment(rendered: &mut Rendered, spec: &AppSpec, secrets: &SecretMap) {
    for (name, value) in spec.variables(secrets) {
        rendered.set_variable(name, value);
    }
}

#[cfg(test)]
mod container_tests;

#[cfg(test)]
mod tests;
