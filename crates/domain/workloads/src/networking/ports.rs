//! Builds the hooks that keep unpublished ports private. `docs/contributing/decisions/networks.md` has the design.
//!
//! A hook puts the member's end of each card into a device group. The rules mark each packet with its sender, and
//! compare that mark with the group of the receiver. The top byte of both says:
//!
//! | Byte | Group of a card | Mark of a packet |
//! |---|---|---|
//! | `0x68` | In the stack whose id follows | From that stack |
//! | `0x69` | With `reaches_all_ports`, also in a stack | From such an app |
//! | `0x6a` | In no stack | From another instance of the member, or over a bridge without NAT |
//! | `0x6b` | | An answer, a published port, or a check of an agent |
//! | `0x6c` | | From any other network |

use std::collections::BTreeSet;

use domain_fleet::facts::{ClusterInstance, Facts};
use domain_fleet::observation::Link;
use domain_spec::app::device::Devices;
use domain_spec::app::networking::LAN_DEVICE;
use domain_spec::bridge_name;
use domain_spec::hook::{Hook, Mark, Script};
use domain_spec::service::stable_hash;

use super::docker::is_plain;

/// What the rules on a member must know.
#[derive(Debug, Clone, Default)]
pub struct PortRules {
    /// The managed bridges of the workloads.
    bridges: BTreeSet<String>,
    /// Each entry is `BRIDGE/ipv4` or `BRIDGE/ipv6`.
    routed: BTreeSet<String>,
    stack_ids: BTreeSet<String>,
    /// The cards that no hook puts into the group of their stack. Each entry is `MAC/STACK_ID`.
    peers: BTreeSet<String>,
}

impl PortRules {
    /// Returns the rules for a new workload in `stack`, without its bridges.
    pub fn of_stack(stack: Option<&str>, facts: &Facts) -> Self {
        let mut rules = Self::default();
        let routed = facts
            .routed_bridges
            .iter()
            .filter(|(name, _)| is_plain(name));
        rules
            .routed
            .extend(routed.map(|(name, family)| format!("{name}/{family}")));
        rules
            .stack_ids
            .extend(stack.map(|name| stack_id(&facts.project, name)));
        for instance in workloads(facts) {
            let of_instance = instance
                .port_owner
                .as_ref()
                .and_then(|one| one.stack.as_deref());
            if stack.is_some() && of_instance == stack {
                rules.add_peer(instance, facts);
            }
        }
        rules
    }

    fn add_peer(&mut self, instance: &ClusterInstance, facts: &Facts) {
        let owner = instance.port_owner.as_ref().filter(|owner| !owner.has_hook);
        if let Some(stack) = owner.and_then(|owner| owner.stack.as_ref()) {
            let id = stack_id(&facts.project, stack);
            let links = closed_links(&instance.devices, &facts.dhcp_bridges);
            self.peers
                .extend(links.filter_map(|link| Some(format!("{}/{id}", link.hwaddr?))));
        }
    }

    /// Returns the hook of a container that has cards on the bridges `closed`. The other workloads of its stack may be
    /// on the bridges `declared`.
    pub(crate) fn hook_of_container(
        mut self,
        closed: &BTreeSet<String>,
        declared: BTreeSet<String>,
        group: u32,
    ) -> Hook {
        self.bridges = closed | &declared;
        let hook = Hook::marked(Mark::PORTS, [])
            .set("closed", &words(closed))
            .set("group", &group.to_string())
            .run(Script::FIND_PORTS);
        self.load(hook)
    }

    fn load(&self, hook: Hook) -> Hook {
        hook.set("bridges", &words(&self.bridges))
            .set("routed", &words(&self.routed))
            .set("stacks", &words(&self.stack_ids))
            .set("peers", &words(&self.peers))
            .run(Script::BUILD_PORT_RULES)
            .run(Script::OWN_RULES)
            .run(Script::CLOSE_PORTS)
    }
}

/// Returns the hook that closes the ports of all running workloads of a member; `None` if it has none to close.
pub fn hook_of_member(member: &Option<String>, facts: &Facts) -> Option<Hook> {
    let (mut rules, mut ports) = (PortRules::of_stack(None, facts), BTreeSet::new());
    for instance in workloads(facts).filter(|one| one.member == *member) {
        rules.add_peer(instance, facts);
        let owner = instance.port_owner.as_ref()?;
        let stack = owner.stack.as_deref();
        for link in closed_links(&instance.devices, &facts.dhcp_bridges) {
            let group = group(&facts.project, stack, owner.reaches_all_ports);
            let name = owner.host_names.get(&link.device);
            ports.extend(
                name.filter(|name| is_plain(name))
                    .map(|name| format!("{name}/{group}")),
            );
            rules
                .stack_ids
                .extend(stack.map(|name| stack_id(&facts.project, name)));
            rules.bridges.insert(link.network);
        }
    }
    let hook = Hook::marked(Mark::PORTS, []).set("ports", &words(&ports));
    (!ports.is_empty()).then(|| rules.load(hook))
}

/// Returns the cards whose unpublished ports the rules close. An isolated stack has a firewall of its own.
pub(crate) fn closed_links<'a>(
    devices: &'a Devices,
    dhcp_bridges: &'a BTreeSet<String>,
) -> impl Iterator<Item = Link> + 'a {
    let links = devices
        .iter()
        .filter_map(|(name, device)| Link::of(name, device));
    links.filter(
        |Link {
             device, network, ..
         }| {
            let is_managed = dhcp_bridges.contains(network) || bridge_name::is_of_apps(network);
            is_managed
                && is_plain(network)
                && device != LAN_DEVICE
                && !bridge_name::is_isolated(network)
        },
    )
}

pub(crate) fn group(project: &str, stack: Option<&str>, reaches_all_ports: bool) -> u32 {
    let kind = match stack {
        _ if reaches_all_ports => 0x69,
        Some(_) => 0x68,
        None => 0x6a,
    };
    kind << 24 | stack.map_or(0, |name| stack_number(project, name))
}

fn stack_number(project: &str, stack: &str) -> u32 {
    stable_hash(&format!("{project}/{stack}")) >> 8
}

fn stack_id(project: &str, stack: &str) -> String {
    format!("{:06x}", stack_number(project, stack))
}

fn workloads(facts: &Facts) -> impl Iterator<Item = &ClusterInstance> {
    let instances = facts.instances.iter();
    instances.filter(|one| one.project == facts.project && one.port_owner.is_some())
}

fn words(set: &BTreeSet<String>) -> String {
    Vec::from_iter(set.iter().map(String::as_str)).join(" ")
}

#[cfg(test)]
mod tests;
