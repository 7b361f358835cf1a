//! Runs the checks that an agent repeats after the rollout. A healthy `http` or `tcp` check sends no request to Incus,
//! unless it runs from inside the workload.

use std::net::SocketAddr;
use std::sync::Arc;

use domain_automation::health::tally::Outcome;
use domain_automation::health::target::{ForwardedPort, Method, Target, WorkloadCheck};
use domain_fleet::observation::Probe;
use domain_spec::app::{CHECK_TIMEOUT, Check};
use incus::error::TransportError;
use incus::service::{self, Via};
use tokio::sync::Semaphore;

use super::network::{self, describe_error};
use super::{ProbeTarget, exec, guest, heartbeat, inside, lan};
use crate::clock;
use crate::cluster::Cluster;
use crate::context::dialer::CONNECT_TIMEOUT;
use crate::context::nic::Nic;

/// The limits for concurrent checks. They bound the agent's memory and the load on Incus if all checks hang.
const MAX_CONNECTIONS: usize = 256;
const MAX_COMMANDS: usize = 16;
const MAX_STATE_READS: usize = 4;

/// A failing check refreshes the workload's cached address before its third failure, and then every this many failures.
const ADDRESS_REFRESH: u32 = 30;

const NO_ANSWER: &str = "Incus did not answer";

/// Runs the checks of one agent.
pub struct Checker {
    cluster: Cluster,
    nic: Arc<Nic>,
    connections: Semaphore,
    commands: Semaphore,
    state_reads: Semaphore,
}

/// The state that a check keeps between executions, until the workload restarts.
#[derive(Debug, Default)]
pub struct CheckState {
    /// The address, or why the workload has none.
    address: Option<Result<SocketAddr, String>>,
    failures: u32,
    /// Whether the check has passed since the workload started, which proves that the network path to it worked.
    has_passed: bool,
}

impl Checker {
    pub fn new(cluster: Cluster, nic: Arc<Nic>) -> Self {
        Self {
            cluster,
            nic,
            connections: Semaphore::new(MAX_CONNECTIONS),
            commands: Semaphore::new(MAX_COMMANDS),
            state_reads: Semaphore::new(MAX_STATE_READS),
        }
    }

    pub async fn run(&self, target: &Target, cached: &mut CheckState) -> Outcome {
        let declared = match &target.method {
            Method::NotRunning => {
                return Outcome::Failed("Incus lists it as frozen or hung".to_owned());
            }
            Method::Endpoint(ports) => return self.endpoint(&target.workload, ports).await,
            Method::Check(declared) => declared,
        };
        let probed = ProbeTarget {
            name: target.workload.clone(),
            started_at: clock::parse(&target.started_at),
            nics: declared.nics.clone(),
            declared_address: declared.address,
            exec: declared.exec.clone(),
            needs_lan_lease: declared.needs_lan_lease,
            ..ProbeTarget::default()
        };
        match Box::pin(lan::check_lease(&self.cluster, &probed)).await {
            Some(Ok(())) => {}
            Some(Err(why)) => return Outcome::Failed(why),
            None => return Outcome::Unknown(NO_ANSWER.to_owned()),
        }
        match &declared.check {
            Check::Running {} | Check::Image {} => Outcome::Passed,
            Check::Exec { command, timeout } => {
                let _permit = self.commands.acquire().await;
                let command = exec::Command::health(command, *timeout);
                let probe = exec::command(&self.cluster, &probed, command, &declared.secrets);
                match Box::pin(probe).await {
                    Ok(probe) => outcome(probe),
                    Err(error) if error.is_guest_silent() => {
                        Outcome::Failed(guest::SILENT.to_owned())
                    }
                    Err(error) => Outcome::Unknown(error.to_string()),
                }
            }
            Check::HeartbeatFile { path } => {
                let _permit = self.state_reads.acquire().await;
                let probe = Box::pin(heartbeat::file(&self.cluster, &probed, path)).await;
                match probe {
                    Some(probe) => outcome(probe),
                    // The file API's response has no body that could explain the error, so probe incus-agent.
                    None if declared.has_own_kernel
                        && guest::is_silent(&self.cluster, &probed.name).await =>
                    {
                        Outcome::Failed(guest::SILENT.to_owned())
                    }
                    None => Outcome::Unknown(NO_ANSWER.to_owned()),
                }
            }
            Check::Http { port, .. } | Check::Tcp { port } => {
                let outcome = self.over_network(declared, &probed, *port, cached).await;
                cached.has_passed |= outcome == Outcome::Passed;
                cached.failures = if outcome == Outcome::Passed {
                    0
                } else {
                    cached.failures.wrapping_add(1)
                };
                // The workload may have got another address from DHCP.
                cached
                    .address
                    .take_if(|address| cached.failures % ADDRESS_REFRESH == 2 || address.is_err());
                outcome
            }
        }
    }

    async fn over_network(
        &self,
        declared: &WorkloadCheck,
        probed: &ProbeTarget,
        port: u16,
        cached: &mut CheckState,
    ) -> Outcome {
        if let Some(why) = self.nic.error().filter(|_| !declared.is_from_inside) {
            return Outcome::Unknown(why);
        }
        if cached.address.is_none() {
            let _permit = self.state_reads.acquire().await;
            cached.address = Box::pin(network::address(&self.cluster, probed, port)).await;
        }
        let address = match &cached.address {
            Some(Ok(address)) => *address,
            Some(Err(why)) => return Outcome::Failed(why.clone()),
            None => return Outcome::Unknown(NO_ANSWER.to_owned()),
        };
        let path = match &declared.check {
            Check::Http { path, .. } => Some(path.as_str()),
            _ => None,
        };
        if declared.is_from_inside {
            let _permit = self.commands.acquire().await;
            let probe = inside::check(
                &self.cluster,
                (&probed.name, address),
                path,
                &declared.secrets,
            );
            return Box::pin(probe)
                .await
                .map_or_else(|| Outcome::Unknown(NO_ANSWER.to_owned()), outcome);
        }
        let _permit = self.connections.acquire().await;
        let (request, result) = if let Some(path) = path {
            let request = format!("GET http://{address}{path}");
            let answer = service::get(address, &Via::Direct, path, CHECK_TIMEOUT).await;
            let result =
                answer.map(|answer| outcome(network::judge(&request, &answer, &declared.secrets)));
            (request, result)
        } else {
            let result = service::connect(address, &Via::Direct, CHECK_TIMEOUT).await;
            (
                format!("connecting to {address}"),
                result.map(|()| Outcome::Passed),
            )
        };
        let error = match result {
            Ok(outcome) => return outcome,
            Err(error) => error,
        };
        let has_failed = self.nic.is_conclusive(address.ip(), &error).await
            || declared.has_own_kernel
                && cached.has_passed
                && !self.nic.is_rejected(address.ip()).await;
        if has_failed {
            Outcome::Failed(describe_error(&request, &error))
        } else {
            Outcome::Unknown(describe_error(&request, &error))
        }
    }

    /// Connects to each forwarded port. The program must listen on at least one port of its service, but not on all.
    async fn endpoint(&self, workload: &str, ports: &[ForwardedPort]) -> Outcome {
        if let Some(why) = self.nic.error() {
            return Outcome::Unknown(why);
        }
        let _permit = self.connections.acquire().await;
        let (mut has_answered, mut failure) = (false, None);
        for port @ ForwardedPort { listen, target, .. } in ports {
            let Err(error) = connect((*listen).into()).await else {
                has_answered = true;
                continue;
            };
            let why = describe_error(&format!("connecting to {listen}"), &error);
            match self.accepts(workload, port).await {
                Some(true) => {
                    return Outcome::NotForwarded(format!(
                        "{why}, although the workload answers at {target}"
                    ));
                }
                Some(false) => failure.get_or_insert(why),
                None if has_answered => continue,
                // No packet comes back from the workload, so the other ports would only take time.
                None => return Outcome::Failed(why),
            };
        }
        failure
            .filter(|_| !has_answered)
            .map_or(Outcome::Passed, Outcome::Failed)
    }

    /// Whether the workload itself accepts a connection at the target of a forward; `None` if it can't be reached.
    async fn accepts(&self, workload: &str, port: &ForwardedPort) -> Option<bool> {
        let target = SocketAddr::from(port.target);
        if port.is_isolated {
            return Some(
                inside::connect(&self.cluster, workload, target)
                    .await?
                    .is_ok(),
            );
        }
        match connect(target).await {
            Ok(()) => Some(true),
            Err(error) => self
                .nic
                .is_conclusive(target.ip(), &error)
                .await
                .then_some(false),
        }
    }
}

async fn connect(address: SocketAddr) -> Result<(), TransportError> {
    service::connect(address, &Via::Direct, CONNECT_TIMEOUT).await
}

fn outcome(probe: Probe) -> Outcome {
    match probe {
        Probe::Healthy => Outcome::Passed,
        Probe::Unhealthy(why) | Probe::Unfit(why) => Outcome::Failed(why),
    }
}
