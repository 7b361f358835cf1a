//! Runs one health check against a workload, with a fixed number of requests. The rollout or the agent decides when
//! to check.

pub mod continuous;
pub(crate) mod exec;
pub mod guest;
mod heartbeat;
mod inside;
mod lan;
mod network;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::OnceLock;

use domain_fleet::observation::network::ServiceState;
use domain_fleet::observation::{Nics, Observation, Probe, Workload};
use domain_spec::app::oci::{Container, ExecOptions};
use domain_spec::app::secret::Secrets;
use domain_spec::app::{AppSpec, CHECK_TIMEOUT, Check};
use domain_spec::value::moment::Moment;
use incus::instance::{self, InstanceState};

use crate::clock;
use crate::cluster::Cluster;
use crate::context::dialer::Dialer;

/// Longest part of a command's output, or of a web server's error, that a failure quotes.
const LONGEST_QUOTE: usize = 500;

/// A workload to check. `started_at` and `nics` keep a check from accepting another workload's heartbeat or response.
#[derive(Debug, Clone, Default)]
pub(crate) struct ProbeTarget {
    pub(crate) name: String,
    /// The time of the workload's last start, by the clock of its member.
    started_at: Option<Moment>,
    nics: Nics,
    exec: ExecOptions,
    /// The declared `health.address`.
    declared_address: Option<Ipv4Addr>,
    /// How the check reaches the workload.
    route: ProbeRoute,
    /// Whether Incus connects from inside the workload.
    is_from_inside: bool,
    /// Whether the workload must have an address from the LAN's DHCP server.
    needs_lan_lease: bool,
    /// The workload's addresses, once a check has read its state.
    pub(crate) addresses: OnceLock<Vec<String>>,
}

/// How a health check reaches a workload.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum ProbeRoute {
    /// At the workload's own address.
    #[default]
    Direct,
    /// Through a temporary network forward on the workload's member. `None` until the forward exists.
    Forwarded(Option<SocketAddr>),
    /// Through a temporary proxy device that listens on the workload's member.
    Proxied(SocketAddr),
    /// Not reachable yet: the workload has no DHCP lease, and a network forward to it needs the leased address.
    NoLease,
}

impl ProbeRoute {
    fn to(workload: &Workload, nics: Option<&Nics>, service_state: &ServiceState) -> Self {
        let is_unrouted = service_state.unrouted.contains(&workload.member);
        if (is_unrouted || service_state.needs_lease)
            && !service_state.leases.contains_key(&workload.name)
        {
            return ProbeRoute::NoLease;
        }
        if !is_unrouted || nics.is_some_and(Nics::is_checked_from_inside) {
            return ProbeRoute::Direct;
        }
        let host = service_state.network.hosts.get(&workload.member);
        if let Some((host, port)) = host.zip(nics.and_then(|nics| nics.check_port)) {
            return ProbeRoute::Proxied((*host, port).into());
        }
        let found = service_state
            .rules()
            .find(|(_, rule)| rule.is_check && rule.workload == workload.name);
        ProbeRoute::Forwarded(found.map(|(listen, rule)| (listen.address, rule.port.listen).into()))
    }
}

impl ProbeTarget {
    /// Returns the target for an instance that is not a workload. It only supports checks that go through the Incus
    /// API.
    pub(crate) fn of_instance(spec: &AppSpec, instance: instance::Instance) -> Self {
        let container = Container::of(
            &instance.expanded_config.unwrap_or_default(),
            &instance.last_used_at,
        );
        Self {
            name: instance.name,
            started_at: clock::parse(&instance.last_used_at),
            exec: spec.exec_options(container.as_ref()),
            ..Self::default()
        }
    }

    /// Returns a target that only supports running commands.
    pub(crate) fn for_exec(name: &str, exec: ExecOptions) -> Self {
        Self {
            name: name.to_owned(),
            exec,
            ..Self::default()
        }
    }

    /// Makes Incus open the check's connections from inside the workload.
    pub(crate) fn inside(self) -> Self {
        Self {
            is_from_inside: true,
            route: ProbeRoute::Direct,
            ..self
        }
    }

    pub(crate) fn new(spec: &AppSpec, workload: &Workload, observation: &Observation) -> Self {
        let nics = observation.nics.get(&workload.name);
        Self {
            name: workload.name.clone(),
            started_at: clock::parse(&workload.started_at),
            nics: nics.cloned().unwrap_or_default(),
            exec: spec.exec_options(observation.containers.get(&workload.name)),
            is_from_inside: nics.is_some_and(Nics::is_checked_from_inside),
            needs_lan_lease: nics.is_some_and(|nics| nics.has_lan) && spec.networking.uses_dhcp(),
            declared_address: spec.health.address,
            addresses: OnceLock::new(),
            route: observation
                .service_state
                .as_ref()
                .map_or(ProbeRoute::Direct, |service_state| {
                    ProbeRoute::to(workload, nics, service_state)
                }),
        }
    }
}

/// Runs the health check of a running workload, and redacts secrets in the check's output. Returns `None` if Incus did
/// not answer, which doesn't count as a failed check.
pub(crate) async fn probe(
    cluster: &Cluster,
    dialer: Dialer<'_>,
    target: &ProbeTarget,
    check: &Check,
    secrets: &Secrets,
) -> Option<Probe> {
    let name = target.name.as_str();
    if target.route == ProbeRoute::NoLease {
        let why = format!(
            "{name} has no IPv4 address on its bridge yet; its image must run a DHCP client"
        );
        return Some(Probe::Unhealthy(why));
    }
    if let Err(why) = Box::pin(lan::check_lease(cluster, target)).await? {
        return Some(Probe::Unhealthy(why));
    }
    match check {
        // Only after a restore of an older image can `Check::Image` lack a HEALTHCHECK to run.
        Check::Running {} | Check::Image {} => {
            let seen = running(cluster, target).await?;
            Some(seen.map_or_else(Probe::Unhealthy, |_| Probe::Healthy))
        }
        Check::Exec { command, timeout } => {
            let command = exec::Command::health(command, *timeout);
            let probe = exec::command(cluster, target, command, secrets).await;
            Some(probe.unwrap_or_else(|error| Probe::Unhealthy(error.to_string())))
        }
        Check::Http { port, path } => {
            network::http(cluster, dialer, target, *port, path, CHECK_TIMEOUT, secrets).await
        }
        Check::Tcp { port } => network::tcp(cluster, dialer, target, *port, CHECK_TIMEOUT).await,
        Check::HeartbeatFile { path } => heartbeat::file(cluster, target, path).await,
    }
}

/// Returns the state of a running workload, or the reason why it is not running. `None`: Incus did not answer.
async fn running(cluster: &Cluster, target: &ProbeTarget) -> Option<Result<InstanceState, String>> {
    let state = instance::state(&cluster.project, &target.name);
    match cluster.client.send(state).await {
        Ok(state) => Some(match alive(&state) {
            Probe::Healthy => {
                target
                    .addresses
                    .get_or_init(|| addresses(&state, &target.nics));
                Ok(state)
            }
            Probe::Unhealthy(why) | Probe::Unfit(why) => Err(why),
        }),
        Err(error) if error.is_not_found() => Some(Err(error.to_string())),
        Err(_) => None,
    }
}

/// Returns a workload's global IP addresses. The addresses of the interfaces in `nics` come first.
pub(crate) fn addresses(state: &InstanceState, nics: &Nics) -> Vec<String> {
    let found = state.global_addresses(|name, hwaddr| nics.has(name, hwaddr));
    found.iter().map(ToString::to_string).collect()
}

/// Checks that the instance is running and has an init process. After that process exits, Incus reports "Running" until
/// it has cleaned up, which takes seconds on a busy machine.
fn alive(state: &InstanceState) -> Probe {
    match (state.status.as_str(), state.pid > 0) {
        ("Running" | "Ready", true) => Probe::Healthy,
        ("Running" | "Ready", false) => Probe::Unhealthy("its first process has ended".to_owned()),
        (status, _) => Probe::Unhealthy(format!("it is {status}")),
    }
}

/// Formats output as a truncated `: <text>` suffix for a message. Empty output gives no suffix.
fn quoted(text: &str) -> String {
    let quote: String = domain_spec::value::output::printable(text)
        .chars()
        .take(LONGEST_QUOTE)
        .collect();
    if quote.is_empty() {
        return quote;
    }
    format!(": {quote}")
}

#[cfg(test)]
mod tests;
