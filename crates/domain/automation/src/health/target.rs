//! Lists the health checks that each agent runs on the workloads of its own member.

use core::time::Duration;
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddrV4};

use domain_fleet::health::{Subject, run_of};
use domain_fleet::observation::{Nics, Observation, Status, Workload};
use domain_fleet::store::{AppRecord, Fleet};
use domain_fleet::view::FleetView;
use domain_spec::app::oci::ExecOptions;
use domain_spec::app::secret::Secrets;
use domain_spec::app::{AppSpec, AppType, Check, Kind};
use domain_spec::service::Transport;

/// One repeated check of one workload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    pub app: String,
    pub workload: String,
    /// The [`run_of`] the workload.
    pub run: String,
    /// The workload's last start, in Incus's format.
    pub started_at: String,
    /// How long the workload may take to start, if it has started without a trial, as after a reboot.
    pub startup_time: Option<Duration>,
    pub interval: Duration,
    pub method: Method,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Method {
    /// Incus lists the workload as frozen or hung, so each check fails.
    NotRunning,
    Check(Box<WorkloadCheck>),
    /// Connects through each of these TCP ports of a network forward.
    Endpoint(Vec<ForwardedPort>),
}

/// A declared check, with what it needs to know about the workload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorkloadCheck {
    pub check: Check,
    /// The declared `health.address`.
    pub address: Option<Ipv4Addr>,
    pub nics: Nics,
    /// Whether Incus connects from inside the workload.
    pub is_from_inside: bool,
    /// Whether the workload must have an address from the LAN's DHCP server.
    pub needs_lan_lease: bool,
    /// Whether the workload is a virtual machine. If its kernel dies, nothing refuses a connection or a command.
    pub has_own_kernel: bool,
    pub exec: ExecOptions,
    /// The values to redact in the check's output.
    pub secrets: Secrets,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ForwardedPort {
    pub listen: SocketAddrV4,
    pub target: SocketAddrV4,
    /// Whether only Incus can connect to `target`, because it is in an isolated stack.
    pub is_isolated: bool,
}

impl Target {
    pub fn subject(&self) -> Subject {
        match self.method {
            Method::NotRunning | Method::Check(_) => Subject::Check,
            Method::Endpoint(_) => Subject::Endpoint,
        }
    }
}

/// Whether the agents need a network. They do if an app is isolated, is on a private network, or has a check or an
/// endpoint that they reach over the network. They also do if a machine waits to join, the fleet uses network leases,
/// or [`needs_dns`] holds.
pub fn needs_network(fleet: &Fleet) -> bool {
    let records = fleet.apps.values().filter(|record| !record.is_destroyed());
    fleet.pending_members().next().is_some()
        || needs_dns(fleet)
        || fleet.uses_network_leases()
        || records.filter_map(AppRecord::spec).any(|spec| {
            let has_tcp = spec
                .ports()
                .iter()
                .any(|port| port.protocol == Transport::Tcp);
            has_tcp
                || spec.is_isolated
                || !spec.networking.private_networks.is_empty()
                || spec.health.check.port().is_some()
        })
}

/// Whether the agents need DNS: they send notifications, serve the console, or resolve images on a server.
pub fn needs_dns(fleet: &Fleet) -> bool {
    fleet
        .agent_settings()
        .is_some_and(|settings| settings.notify.is_some() || settings.console.is_some())
        || fleet
            .auto_updated()
            .any(|(spec, _)| spec.image.server.is_some())
}

/// Returns the checks of all workloads on `member`. A workload is checked once its trial has seen it healthy.
pub fn on_member(view: &FleetView<'_>, member: &Option<String>) -> Vec<Target> {
    let mut targets = Vec::new();
    // The kill switch of a VPN app blocks the agent, and the app's ports belong to the apps that use its network.
    let owners = BTreeSet::from_iter(view.fleet.network_owners());
    for (app, observation) in &view.apps {
        let record = view
            .fleet
            .apps
            .get(*app)
            .filter(|record| !record.is_destroyed());
        let Some((record, latest)) = record.and_then(|record| Some((record, record.spec()?)))
        else {
            continue;
        };
        if latest.r#type == AppType::Agent {
            continue;
        }
        let is_checked = |one: &&Workload| {
            one.member == *member
                && one.healthy_since.is_some()
                && !record.rollout_record.is_pending_delete(one)
                && !record.rollout_record.frozen.contains(&one.name)
        };
        for workload in observation.workloads.iter().filter(is_checked) {
            // An old generation keeps the check of its own spec.
            let mut specs = [latest].into_iter().chain(record.last_good());
            let own = specs.find(|spec| spec.hash() == workload.spec);
            let methods = match workload.status {
                Status::Running => [
                    own.and_then(|spec| {
                        check(spec, record, observation, workload, owners.contains(app))
                    }),
                    endpoint(observation, workload).filter(|_| !owners.contains(app)),
                ],
                Status::Other | Status::Failed => [Some(Method::NotRunning), None],
                _ => continue,
            };
            targets.extend(methods.into_iter().flatten().map(|method| {
                Target {
                    app: (*app).to_owned(),
                    workload: workload.name.clone(),
                    run: run_of(workload),
                    started_at: workload.started_at.clone(),
                    startup_time: (workload.restarted && method != Method::NotRunning)
                        .then_some(latest.health.healthy_deadline),
                    interval: latest.health.check_interval(),
                    method,
                }
            }));
        }
    }
    targets
}

/// Returns the workload's check. Returns `None` if it would only test `running`, which the instance list already shows.
fn check(
    spec: &AppSpec,
    record: &AppRecord,
    observation: &Observation,
    workload: &Workload,
    has_clients: bool,
) -> Option<Method> {
    let name = &workload.name;
    let nics = observation.nics.get(name).cloned().unwrap_or_default();
    let needs_lan_lease = nics.has_lan && spec.networking.uses_dhcp();
    (spec.health.check != Check::Running {} || needs_lan_lease).then(|| {
        Method::Check(Box::new(WorkloadCheck {
            check: spec.effective_check(),
            address: spec.health.address,
            is_from_inside: has_clients || nics.is_checked_from_inside(),
            needs_lan_lease,
            has_own_kernel: spec.workload.kind == Kind::Vm,
            nics,
            exec: spec.exec_options(observation.containers.get(name)),
            secrets: record.secrets_of(spec).cloned().unwrap_or_default(),
        }))
    })
}

fn endpoint(observation: &Observation, workload: &Workload) -> Option<Method> {
    let rules = observation
        .service_state
        .as_ref()?
        .rules()
        .filter(|(listen, rule)| {
            listen.member == workload.member
                && rule.workload == workload.name
                && !rule.is_check
                && rule.port.protocol == Transport::Tcp
        });
    let ports = rules.map(|(listen, rule)| ForwardedPort {
        listen: SocketAddrV4::new(listen.address, rule.port.listen),
        target: SocketAddrV4::new(rule.target, rule.port.target),
        is_isolated: observation.is_isolated(&workload.name),
    });
    let ports: Vec<_> = ports.collect();
    (!ports.is_empty()).then_some(Method::Endpoint(ports))
}
