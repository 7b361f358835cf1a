//! The agent's control loop. A pass reads a snapshot of the fleet, lets `domain_automation::agent` decide, and starts a task for
//! each app that needs one. Incus events trigger the next pass.
//!
//! A pass never waits for a rollout, so one slow app delays neither the other apps nor the heartbeat.

mod forwards;
mod wait;

use std::sync::Arc;
use std::time::Duration;

use domain_automation::agent::delays::Pause;
use domain_automation::agent::role::Role;
use domain_automation::agent::{Agent, READ_TIMEOUT, SLOW_READ, UnreliableRead};
use reconcile::agent;
use reconcile::cluster::Cluster;
use reconcile::snapshot::{self, Snapshot};
use reconcile::store::lead;
use tokio::time::{Instant, sleep};

use crate::Config;
use crate::address::Addresses;
use crate::events::Events;
use crate::firewall::FirewallMonitor;
use crate::health::Monitor;
use crate::leases::Leases;
use crate::log_times::LogTimes;
use crate::network_lease::NetworkLeases;
use crate::reporter::Reporter;
use crate::tasks::Tasks;
use forwards::ForwardCache;

/// After an event, the agent waits this long, so that a burst of events triggers only one pass.
const DEBOUNCE: Duration = Duration::from_millis(200);

/// After a boot, Incus adds the sockets late and answers only when it has started. Until then, failed passes are normal.
const STARTUP_TIME: Duration = Duration::from_secs(60);

/// Why a pass was not completed.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    UnreliableRead(#[from] UnreliableRead),
    #[error("{}", .0.describe())]
    Cluster(#[from] reconcile::error::Error),
}

struct Controller<'a> {
    config: Config,
    cluster: Cluster,
    agent: Agent,
    tasks: Tasks,
    monitor: Monitor,
    reporter: Reporter,
    addresses: &'a Addresses,
    leases: Leases,
    network_leases: &'a NetworkLeases,
    firewall: &'a FirewallMonitor,
    log_times: LogTimes,
    started_at: Instant,
    /// The name prefix of all agent instances.
    prefix: String,
    /// This agent's member; `None` on a standalone server.
    member: Option<String>,
    is_acting: bool,
    /// Whether apps wait for a failover, or for their start after a boot.
    is_recovering: bool,
    /// The number of slow reads in a row.
    slow_reads: u32,
    /// The network forwards of the last pass. `None` if an event has reported a change since.
    forwards: Option<ForwardCache>,
}

/// Runs passes for ever.
pub(crate) async fn run(
    config: Config,
    tasks: Tasks,
    monitor: Monitor,
    reporter: Reporter,
    addresses: &Addresses,
    network_leases: &NetworkLeases,
    firewall: &FirewallMonitor,
) {
    let mut events = Events::listen(config.clone(), Arc::clone(&addresses.lan));
    let mut this = Controller {
        cluster: config.cluster(),
        agent: Agent::new(&config.instance),
        leases: Leases::start(tasks.outcomes.clone()),
        tasks,
        monitor,
        reporter,
        addresses,
        firewall,
        network_leases,
        log_times: LogTimes::start(),
        started_at: Instant::now(),
        prefix: config.instance.clone(),
        member: None,
        is_acting: false,
        is_recovering: false,
        slow_reads: 0,
        forwards: None,
        config,
    };
    let (mut failures, mut has_connected) = (0_u32, false);
    loop {
        let pause = match this.pass().await {
            Ok(pause) => {
                if core::mem::take(&mut failures) > 0 && has_connected {
                    tracing::info!("the cluster answers again");
                }
                has_connected = true;
                pause
            }
            Err(error) => {
                failures = failures.saturating_add(1);
                if has_connected || this.started_at.elapsed() > STARTUP_TIME {
                    if failures.is_power_of_two() {
                        tracing::warn!(
                            "the pass has failed ({failures} in a row), retrying: {error}"
                        );
                    }
                } else if failures == 1 {
                    tracing::info!("waiting for Incus: {error}");
                }
                this.forwards = None;
                this.addresses.on_read_failure();
                this.reporter.on_failure(&error.to_string());
                // Build a new client, because the certificate or version of Incus may have changed.
                this.cluster = this.config.cluster();
                if matches!(error, Error::UnreliableRead(UnreliableRead::TimedOut)) {
                    this.agent.skip_read(this.started_at.elapsed());
                    Pause::after_slow_read(failures)
                } else {
                    this.agent.reset_timers();
                    Pause::after_failure(failures)
                }
            }
        };
        this.wait(&mut events, pause).await;
    }
}

impl Controller<'_> {
    /// Runs one pass. Returns the pause before the next one.
    async fn pass(&mut self) -> Result<Pause, Error> {
        let (cluster, read_start) = (&self.cluster, Instant::now());
        let (snapshot, forwards) = tokio::select! {
            biased;
            read = self.read_snapshot() => read?,
            () = self.until_read_timeout() => return Err(UnreliableRead::TimedOut.into()),
        };
        let took = read_start.elapsed();
        self.slow_reads = if took < SLOW_READ {
            0
        } else {
            self.slow_reads.saturating_add(1)
        };
        if self.slow_reads.is_power_of_two() {
            let (count, seconds) = (self.slow_reads, took.as_secs());
            tracing::warn!(
                "the API of this member is blocked or slow: a read took {seconds} s ({count} in a row)"
            );
        }
        let view = snapshot.view(&cluster.project);
        self.agent.hearing = self.network_leases.hearing();
        let pass = self.agent.pass(&view, took, self.started_at.elapsed())?;
        let urls = &snapshot.listing.urls;
        let lease_host = self.network_leases.update(cluster, &view, &pass, urls);
        self.addresses.update(cluster, &view, &pass, lease_host);
        self.monitor.update(cluster, &view, &pass);
        self.leases.update(cluster, &view, &pass);
        self.log_times.update(cluster, &view, &pass);
        self.firewall.update(cluster, &view, &pass);
        let outcomes = *self.tasks.outcomes.borrow();
        let refresh = self.reporter.update(cluster, &view, &pass, outcomes);
        self.forwards = forwards;
        self.is_recovering = pass.is_recovering;
        self.member.clone_from(&pass.own.member);
        self.prefix = format!("{}-", pass.app);
        let is_acting = matches!(pass.role, Role::Act(_));
        if core::mem::replace(&mut self.is_acting, is_acting) != is_acting {
            tracing::info!(
                "this agent {}",
                if is_acting {
                    "is now the acting agent"
                } else {
                    "is no longer the acting agent"
                }
            );
        }
        self.tasks.update(
            cluster,
            snapshot.fleet.lead_revision,
            &pass.own,
            pass.orders,
        );
        if pass.is_first {
            agent::mark_ready(cluster, &pass.own).await?;
        }
        agent::delete_expired(cluster, &pass.expired).await?;
        let number = snapshot.fleet.lead_revision;
        match &pass.role {
            Role::Follow | Role::Act(None) => {}
            Role::Act(Some(heartbeat)) => lead::count(cluster, number, heartbeat).await?,
            Role::Claim(next) => {
                match lead::claim(cluster, number + 1, next).await {
                    Ok(()) => tracing::info!("{} has the role of the acting agent", next.instance),
                    Err(error) if error.is_overtaken() => {}
                    Err(error) => return Err(error.into()),
                }
                return Ok(Pause::after_pass(took, DEBOUNCE, 0));
            }
        }
        self.tasks.clean_up(cluster, &pass.own).await;
        let expiry = self.forwards.as_ref().and_then(ForwardCache::time_left);
        let wait = pass.wait.min(refresh).min(expiry.unwrap_or(Duration::MAX));
        Ok(Pause::after_pass(took, wait, self.slow_reads))
    }

    /// Completes when a read has timed out. Meanwhile, an agent that can read may claim the addresses of this one.
    async fn until_read_timeout(&self) {
        let began = Instant::now();
        while began.elapsed() < READ_TIMEOUT {
            sleep(SLOW_READ).await;
            self.addresses.on_read_failure();
        }
    }

    async fn read_snapshot(&self) -> Result<(Snapshot, Option<ForwardCache>), Error> {
        let snapshot = snapshot::read_basic(&self.cluster).await?;
        let fleet = &snapshot.fleet;
        let is_lead = fleet
            .lead
            .as_ref()
            .is_some_and(|lead| lead.instance == self.config.instance);
        let needs_current = is_lead || fleet.with_addresses().next().is_some();
        let last = self.forwards.as_ref();
        Ok(ForwardCache::add(last, &self.cluster, snapshot, needs_current).await?)
    }
}
