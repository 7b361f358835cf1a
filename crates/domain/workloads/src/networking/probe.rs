//! Decides whether two members can exchange the packets of a private network, and names the cause if not.
//!
//! The members' kernels send each other heartbeats through the UDP port of the VXLAN tunnels. So a probe only has to
//! read packet counters.

use std::collections::BTreeSet;

use domain_fleet::observation::Status;
use domain_fleet::report::Finding;
use domain_fleet::report::object::Object;
use domain_fleet::store::private_network::Fault;
use domain_fleet::view::FleetView;
use domain_spec::bridge_name;

use super::tunnels::PORT;
use super::uplink::Uplink;

/// A member counts as *deaf*, or unable to receive from another member, once it has missed this many heartbeats in a
/// row.
const MAX_MISSED: u64 = 4;

/// Returns the members that run workloads of the network.
pub fn members(network: &str, view: &FleetView<'_>) -> BTreeSet<String> {
    let (bridge, mut members) = (
        bridge_name::of_network(view.project, network),
        BTreeSet::new(),
    );
    for observation in view.apps.values().chain(view.jobs.values()) {
        let has_card = |name: &String| {
            observation
                .nics
                .get(name)
                .is_some_and(|nics| nics.private_addresses.contains_key(&bridge))
        };
        let running = observation
            .workloads
            .iter()
            .filter(|one| one.status == Status::Running && has_card(&one.name));
        members.extend(running.filter_map(|one| one.member.clone()));
    }
    members
}

/// How many heartbeats a member has exchanged with another one.
#[derive(Debug, Clone, Copy, Default)]
pub struct Heartbeats {
    pub sent: u64,
    pub received: u64,
}

/// Compares two readings of the counters of two members. Returns whether each member is deaf, or `None` if too few
/// heartbeats have been sent to tell.
pub fn deafness(first: [Heartbeats; 2], last: [Heartbeats; 2]) -> [Option<bool>; 2] {
    [(0, 1), (1, 0)].map(|(own, other)| {
        let has_heard = last[own].received != first[own].received;
        (has_heard || last[other].sent.saturating_sub(first[other].sent) >= MAX_MISSED)
            .then_some(!has_heard)
    })
}

/// What Incus says about one member of a network.
#[derive(Debug, Clone, Default)]
pub struct Side {
    pub member: String,
    pub uplink: Option<Uplink>,
    pub has_tunnel: bool,
    /// Whether a tunnel hook on this member has an outdated list of the cluster's members.
    pub is_outdated: bool,
}

pub fn diagnose(sides: [&Side; 2], is_deaf: [bool; 2]) -> Option<Fault> {
    let [one, other] = sides.map(|side| side.uplink.as_ref()?.address);
    let deaf = Vec::from_iter(
        sides
            .iter()
            .zip(is_deaf)
            .filter_map(|(side, is_deaf)| is_deaf.then_some(side.member.as_str())),
    );
    let (cause, help) = if let Some(side) = sides
        .iter()
        .find(|side| side.is_outdated && !(deaf.is_empty() && side.has_tunnel))
    {
        (
            format!("{} has an outdated list of the members", side.member),
            "Run `tofu apply`.".to_owned(),
        )
    } else if let Some(side) = sides.iter().find(|side| !side.has_tunnel) {
        (
            format!("the tunnel is missing or down on {}", side.member),
            format!(
                "Run `homelabctl restart APP` for an app of the network on {}.",
                side.member
            ),
        )
    } else if deaf.is_empty() {
        return None;
    } else if let Some((one, other)) = one
        .zip(other)
        .filter(|(one, other)| !one.contains(&other.addr()))
    {
        (
            format!("a router is between {one} and {other}"),
            "A private network needs one LAN segment. Run its apps on members of one segment, or use `service`.".to_owned(),
        )
    } else {
        (
            format!("no packet arrives at UDP port {PORT} of {}", deaf.join(" and ")),
            "Allow that port between the members in each firewall. See \"Firewalls\" in the reference page \"Networking\".".to_owned(),
        )
    };
    Some(Fault {
        members: sides.map(|side| side.member.clone()),
        cause,
        help,
    })
}

/// Returns the recorded faults of all networks. If `only` is set, returns only those of the networks that these apps
/// use.
pub fn findings(view: &FleetView<'_>, only: Option<&[&str]>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (network, record) in &view.fleet.networks {
        if only.is_some_and(|apps| {
            !apps
                .iter()
                .any(|app| view.fleet.networks_of(app).contains(network))
        }) {
            continue;
        }
        // Skip the faults that involve an offline member, because its outage is reported separately.
        for fault in record.faults.iter().filter(|fault| {
            !fault
                .members
                .iter()
                .any(|one| view.outages.contains_key(one))
        }) {
            let [one, other] = &fault.members;
            let what = format!(
                "Members {one} and {other} can't exchange the packets of the private network {network}"
            );
            findings.push(Finding {
                reason: Some(fault.cause.clone()),
                ..Finding::new(what, fault.help.clone())
                    .about(Object::PrivateNetwork(network.clone()))
            });
        }
    }
    findings
}
