//! Computes the host names in a stack.
//! The names depend only on the fleet project, so every process writes the same content.

use core::time::Duration;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use domain_fleet::store::Fleet;
use domain_spec::app::AppSpec;
use domain_spec::app::place::Place;

use super::apps::StackApp;

/// The workload's config key that holds the path of its hosts file.
pub const KEY: &str = "user.homelab-ops.hosts";

/// Incus mounts its own file over `/etc/hosts` of an OCI container. This `raw.lxc` line mounts homelab's file on top.
pub(crate) const OCI_MOUNT: &str =
    "lxc.mount.entry = etc/hosts.homelab etc/hosts none bind,relative 0 0";

/// How often the agent rereads hosts files while nothing changes. The interval is long, because Incus starts a process
/// on the member for each read.
pub const CHECK_INTERVAL: Duration = Duration::from_secs(120);

/// Maps each host name in a stack to its IP address.
pub type Names = BTreeMap<String, Ipv4Addr>;

/// Returns the path at which homelab writes the hosts file in the app's workloads.
pub fn path(spec: &AppSpec) -> &'static str {
    if spec.image.is_oci() {
        "/etc/hosts.homelab"
    } else {
        "/etc/hosts"
    }
}

/// Returns the host names in a stack. Concurrent applies can give two apps the same host name. In that case, the
/// alphabetically first app gets the name.
pub fn names(fleet: &Fleet, stack: &str) -> Names {
    let mut names = Names::new();
    for (_, record) in fleet
        .apps_of(stack)
        .filter(|(_, record)| !record.is_destroyed())
    {
        let part = record
            .spec()
            .and_then(StackApp::of)
            .filter(|part| part.stack == stack);
        let own_or_shared = record
            .spec()
            .and_then(|spec| fleet.apps.get(spec.networking.network_of.as_ref()?))
            .unwrap_or(record);
        let slot = own_or_shared.rollout_record.slots.get(&Place::FIRST);
        if let Some((part, address)) = part.zip(slot.and_then(|slot| slot.address.as_ref())) {
            for name in part.names() {
                names.entry(name.to_owned()).or_insert(address.ipv4);
            }
        }
    }
    names
}
