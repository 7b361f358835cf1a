//! What the agent's container is made of: a way to the Incus of its own member, and nothing else.
//!
//! The agent has no network card. Two proxy devices connect it to the socket of the member; usually only one of both paths
//! exists, and the agent uses the one that answers.

use std::collections::BTreeMap;

use super::Rendered;
use crate::app::spec::AppSpec;
use crate::app::spec::agent::{INSTANCE_VARIABLE, OWN_SOCKETS, SOCKET};
use crate::app::spec::place::Place;

/// The sockets of Incus in the usual places, as the agent finds them.
const SOCKETS: [(&str, &str, &str); 2] = [
    ("homelab-var", OWN_SOCKETS[0], "/var/lib/incus/unix.socket"),
    ("homelab-run", OWN_SOCKETS[1], "/run/incus/unix.socket"),
];

/// Incus keys of the container, unless the user sets them. It starts with its member and again after a crash.
const SETTINGS: [(&str, &str); 4] = [
    ("boot.autostart", "true"),
    ("boot.autorestart", "true"),
    ("limits.memory", "128MiB"),
    ("limits.processes", "64"),
];

/// Which projects and pools the provider uses. The agent has to use the same.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Home {
    /// Where the workloads are.
    pub project: String,
    /// Where the declarations are.
    pub fleet_project: String,
    /// Root disks.
    pub storage_pool: String,
    /// Replicated volumes.
    pub shared_pool: Option<String>,
}

/// Adds what an agent needs. What the user declares takes precedence.
pub(super) fn agent(
    rendered: &mut Rendered,
    spec: &AppSpec,
    place: &Place,
    generation: u64,
    home: &Home,
) {
    for (key, value) in SETTINGS {
        let config = rendered.config.entry(key.to_owned());
        config.or_insert_with(|| value.to_owned());
    }
    for (name, listen, connect) in SOCKETS {
        let connect = spec.params.get(SOCKET).map_or(connect, String::as_str);
        let device = rendered.devices.entry(name.to_owned());
        device.or_insert_with(|| socket(listen, connect));
    }
    let variables = [
        ("HOMELAB_PROJECT", Some(&home.project)),
        ("HOMELAB_FLEET_PROJECT", Some(&home.fleet_project)),
        ("HOMELAB_STORAGE_POOL", Some(&home.storage_pool)),
        ("HOMELAB_SHARED_POOL", home.shared_pool.as_ref()),
    ];
    for (name, value) in variables {
        if let Some(value) = value {
            rendered.set_variable(name, value);
        }
    }
    // Which machine it is on, and which Incus instance it is itself.
    if let Some(machine) = place.machine() {
        rendered.set_variable("AGENT_NODE_NAME", machine);
    }
    let name = spec.workload_name(place, generation);
    rendered.set_variable(INSTANCE_VARIABLE, &name);
}

/// A device that connects a socket in the container to a socket of the host.
fn socket(listen: &str, connect: &str) -> BTreeMap<String, String> {
    let (listen, connect) = (format!("unix:{listen}"), format!("unix:{connect}"));
    let device = [
        ("type", "proxy"),
        ("bind", "instance"),
        ("listen", &listen),
        ("connect", &connect),
        ("uid", "0"),
        ("gid", "0"),
        ("mode", "0600"),
    ];
    let device = device.map(|(key, value)| (key.to_owned(), value.to_owned()));
    device.into()
}
