//! Renders the agent's container. By default it has no NIC, and reaches only the Incus of the member that hosts it. The
//! Incus socket has two usual paths, so the container gets a proxy device for each. The agent tries both.

use std::collections::BTreeMap;

use domain_spec::app::AppSpec;
use domain_spec::app::agent::{INSTANCE_VARIABLE, OWN_SOCKETS, SOCKET};
use domain_spec::app::place::Place;

use super::Rendered;

/// The proxy devices: name, path in the container, and path of the Incus socket on the member.
const SOCKETS: [(&str, &str, &str); 2] = [
    ("homelab-var", OWN_SOCKETS[0], "/var/lib/incus/unix.socket"),
    ("homelab-run", OWN_SOCKETS[1], "/run/incus/unix.socket"),
];

/// The default config keys. The agent starts with its member and restarts after a crash. In a shutdown it stops before
/// the workloads, so that it can hand their addresses over while they still answer.
const SETTINGS: [(&str, &str); 5] = [
    ("boot.autostart", "true"),
    ("boot.autorestart", "true"),
    ("boot.stop.priority", "1000"),
    // A simultaneous failover of 14 stacks and apps was measured at 122 MiB.
    ("limits.memory", "256MiB"),
    ("limits.processes", "64"),
];

/// The provider's projects and pools, which the agent must use too.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AgentScope {
    /// The project of the workloads.
    pub project: String,
    pub fleet_project: String,
    /// The pool for root disks and local volumes.
    pub storage_pool: String,
    /// The pool for replicated volumes.
    pub shared_pool: Option<String>,
}

/// Adds the agent's config keys, sockets and environment. The user's own keys and devices take precedence.
pub(super) fn agent(
    rendered: &mut Rendered,
    spec: &AppSpec,
    place: &Place,
    generation: u64,
    home: &AgentScope,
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
    // Tell the agent its machine and its instance name.
    if let Some(machine) = place.machine() {
        rendered.set_variable("AGENT_NODE_NAME", machine);
    }
    let name = spec.workload_name(place, generation);
    rendered.set_variable(INSTANCE_VARIABLE, &name);
}

/// Returns a proxy device that connects a socket in the container to a socket on the host.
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
