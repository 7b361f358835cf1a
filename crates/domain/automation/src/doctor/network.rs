//! Checks the bridges, and whether a firewall drops the connections to apps.

use std::collections::BTreeMap;
use std::net::SocketAddrV4;

use domain_fleet::facts::Facts;
use domain_fleet::observation::Link;
use domain_fleet::report::{Finding, Report};
use domain_fleet::store::Fleet;
use domain_spec::app::device::is_true;
use domain_workloads::networking::docker;
use domain_workloads::service::bridge::FIREWALL_ADVICE;

use super::Observation;

#[derive(Debug)]
pub struct ManagedBridge {
    pub name: String,
    pub status: String,
    pub config: BTreeMap<String, String>,
}

/// An address at which no TCP port of an app accepts a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SilentEndpoint {
    /// The address, with the app's first port.
    pub endpoint: SocketAddrV4,
    /// Whether a machine has refused the connection, as opposed to dropping it.
    pub is_refused: bool,
    /// Whether this is a `service.address`, for which an agent must answer.
    pub needs_agent: bool,
}

impl SilentEndpoint {
    pub fn advice(&self) -> String {
        let cause = if self.is_refused {
            "The connection was refused. Check that the program listens on the ports of `service`, and not only on 127.0.0.1. \
             A firewall on the member can also reject forwarded packets."
        } else if self.needs_agent {
            "An agent must answer for this address, and `homelabctl status` shows whether one does. If so, a firewall on the \
             member probably drops forwarded packets."
        } else {
            "The member answers, but the connection gets no answer. A firewall on the member probably drops forwarded packets."
        };
        format!("{cause} {FIREWALL_ADVICE}")
    }
}

pub(super) fn check(observation: &Observation, fleet: &Fleet, facts: &Facts, report: &mut Report) {
    let devices = facts.profiles.get("default").into_iter().flatten();
    let default = devices
        .filter_map(|(name, device)| Some(Link::of(name, device)?.network))
        .find(|network| facts.dhcp_bridges.contains(network));
    if default.is_none() {
        report.problems.push(Finding::new(
            "The profile `default` has no network card on a managed bridge with DHCP",
            "Services and stacks need one. Choose a bridge of `incus network list`, or create one. Then run `incus profile device add default eth0 nic network=BRIDGE`.",
        ));
    }
    for ManagedBridge {
        name,
        status,
        config,
    } in &observation.bridges
    {
        if matches!(status.as_str(), "Pending" | "Errored" | "Unavailable") {
            report.problems.push(Finding::new(
                format!("The bridge {name} has the status {status}"),
                format!("`incus warning list` may name the cause, such as another DNS server on port 53. If nothing uses it, run `incus network delete {name}`."),
            ));
        } else if default.as_ref() == Some(name)
            && !config.get("ipv4.nat").is_some_and(|value| is_true(value))
        {
            report.notes.push(Finding::new(
                format!("The bridge {name} has no NAT"),
                format!("Apps and backups reach no other machine, unless your router has a route to the bridge. Run `incus network set {name} ipv4.nat=true`."),
            ));
        }
    }
    for (app, silent) in &observation.silent_endpoints {
        report.problems.push(Finding::new(
            format!("App {app} doesn't answer at {}", silent.endpoint),
            docker_advice(observation, fleet, facts)
                .filter(|_| !silent.is_refused)
                .unwrap_or_else(|| silent.advice()),
        ));
    }
}

/// Returns the cure if the server has Docker, and neither a start hook nor an agent has opened its firewall.
fn docker_advice(observation: &Observation, fleet: &Fleet, facts: &Facts) -> Option<String> {
    if !facts.networks.contains_key(docker::BRIDGE) || observation.opens_docker {
        return None;
    }
    let cure = if facts.forbids_low_level() {
        format!(
            "The project forbids the start hook that opens it. Run `incus project set {} restricted.containers.lowlevel=allow`. The next generation of an app then has the hook.",
            facts.project
        )
    } else if fleet.agent().is_none() {
        "No workload has the start hook that opens it. Add an app with `type = \"agent\"`, which opens it without restarting an app.".to_owned()
    } else {
        return None;
    };
    Some(format!(
        "Docker's firewall probably drops the connection. {cure}"
    ))
}
