//! The agent's control loop. A pass reads a snapshot of the fleet, lets `domain::agent` decide, and starts a job for
//! each app that needs one. Incus events trigger the next pass.
//!
//! A pass never waits for a rollout, so one slow app delays neither the other apps nor the heartbeat.

mod address;
mod events;
mod jobs;
mod netlink;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use domain::agent::role::Role;
use domain::agent::{Agent, READ_TIMEOUT, RETRY_INTERVAL, UnreliableRead};
use incus::{Client, Endpoint};
use reconcile::agent;
use reconcile::cluster::{Cluster, Settings};
use reconcile::context::clock;
use reconcile::observe::snapshot::{self, Snapshot};
use reconcile::store::lead;
use tokio::time::{Instant, sleep_until, timeout};

use address::Addresses;
pub use address::hand_over;
use events::{AgentEvent, Events};
use jobs::Jobs;

/// How many apps change workloads at the same time. Apps that wait for a health check do not count.
const APPS_AT_A_TIME: usize = 4;

/// After an event, the agent waits this long, so that a burst of events triggers only one pass.
const DEBOUNCE: Duration = Duration::from_millis(200);

/// After a boot, Incus adds the sockets late and answers only when it has started. Until then, failed passes are normal.
const STARTUP_TIME: Duration = Duration::from_secs(60);

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// The configuration of an agent.
#[derive(Debug, Clone)]
pub struct Config {
    /// The name of the agent's own instance.
    pub instance: String,
    /// The paths at which the member's Incus socket may be.
    pub sockets: Vec<PathBuf>,
    /// The project and pool settings, copied from the provider that created this agent.
    pub settings: Settings,
}

impl Config {
    fn client(&self) -> Client {
        Client::new(self.sockets.iter().cloned().map(Endpoint::Unix).collect())
    }

    fn cluster(&self) -> Cluster {
        Cluster::new(self.client(), self.settings.clone()).with_permits(APPS_AT_A_TIME)
    }
}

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
    jobs: Jobs,
    addresses: &'a Addresses,
    started_at: Instant,
    /// The name prefix of all agent instances.
    prefix: String,
    is_acting: bool,
}

/// Runs an agent until `stop` completes or its container needs a restart. Then hands over the agent's addresses.
pub async fn run(config: Config, stop: impl Future<Output = ()>) {
    let addresses = Addresses::start();
    let jobs = Jobs::default();
    let tunnels = Arc::clone(&jobs.tunnels);
    // Cancelling a pass is safe, because the agent records each decision before it acts.
    tokio::select! {
        biased;
        () = stop => {}
        // HTTP and TCP health checks use the agent's proxy devices. If those break, the container must restart.
        () = tunnels.broken() => tracing::warn!("Incus has lost the devices of this container; the agent exits, so that Incus restarts it"),
        () = passes(config, jobs, &addresses) => {}
    }
    addresses.shut_down().await;
}

async fn passes(config: Config, jobs: Jobs, addresses: &Addresses) {
    let mut events = Events::listen(config.clone(), Arc::clone(&addresses.lan));
    let mut this = Controller {
        cluster: config.cluster(),
        agent: Agent::new(&config.instance),
        jobs,
        addresses,
        started_at: Instant::now(),
        prefix: config.instance.clone(),
        is_acting: false,
        config,
    };
    let (mut failures, mut has_connected) = (0_u32, false);
    loop {
        let wait = match this.pass().await {
            Ok(wait) => {
                if core::mem::take(&mut failures) > 0 && has_connected {
                    tracing::info!("the cluster answers again");
                }
                has_connected = true;
                wait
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
                    tracing::info!("waiting for Incus");
                }
                this.agent.reset_timers();
                this.addresses.on_read_failure();
                // Build a new client, because the certificate or version of Incus may have changed.
                this.cluster = this.config.cluster();
                match error {
                    // The read has timed out. Retry almost at once, because clients may be waiting for an app's address
                    // to move to this member.
                    Error::UnreliableRead(UnreliableRead::Slow) if addresses.are_used() => DEBOUNCE,
                    _ => RETRY_INTERVAL.min(Duration::from_secs(failures.into())),
                }
            }
        };
        this.wait(&mut events, wait).await;
    }
}

impl Controller<'_> {
    /// Runs one pass. Returns the longest time to wait before the next one.
    async fn pass(&mut self) -> Result<Duration, Error> {
        let (cluster, read_start) = (&self.cluster, Instant::now());
        let snapshot = timeout(READ_TIMEOUT, self.read_snapshot())
            .await
            .map_err(|_| UnreliableRead::Slow)??;
        let took = read_start.elapsed();
        let view = snapshot.view(&cluster.project);
        let pass = self.agent.pass(&view, took, self.started_at.elapsed())?;
        self.addresses.update(cluster, &view, &pass);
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
        self.jobs.update(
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
                return Ok(DEBOUNCE);
            }
        }
        self.jobs.clean_up(cluster, &pass.own).await;
        Ok(pass.wait)
    }

    /// Reads the fleet. Includes the network forwards only for the acting agent, or if an app has a `service.address`.
    async fn read_snapshot(&self) -> Result<Snapshot, Error> {
        let snapshot = snapshot::read_basic(&self.cluster).await?;
        if snapshot
            .fleet
            .lead
            .as_ref()
            .is_some_and(|lead| lead.instance == self.config.instance)
            || snapshot.fleet.with_addresses().next().is_some()
        {
            Ok(snapshot.with_forwards(&self.cluster).await?)
        } else {
            Ok(snapshot)
        }
    }

    /// Waits for `time`, or until something happens that needs a pass.
    async fn wait(&mut self, events: &mut Events, time: Duration) {
        let mut until = Instant::now() + time;
        loop {
            let needs_pass = tokio::select! {
                biased;
                Some(event) = events.next() => {
                    let may_move_address = self.addresses.are_used() && !matches!(event, AgentEvent::Updated(_));
                    self.handle(event) || may_move_address
                }
                Some((key, version, action)) = self.jobs.next() => {
                    self.agent.schedule.finish(key, version, action, self.started_at.elapsed());
                    true
                }
                () = self.addresses.lan.silence.notified() => true,
                () = sleep_until(until) => return,
            };
            if needs_pass {
                until = until.min(Instant::now() + DEBOUNCE);
            }
        }
    }

    /// Handles an event. Returns whether it needs a pass. Standby agents ignore most events about apps.
    fn handle(&mut self, event: AgentEvent) -> bool {
        match event {
            AgentEvent::Stopped { instance, by } => {
                self.agent.stops.record_stop(&instance, by, clock::now());
                self.is_acting || instance.starts_with(&self.prefix)
            }
            AgentEvent::Started(instance) => {
                self.agent.stops.forget(&instance);
                instance.starts_with(&self.prefix)
            }
            AgentEvent::Deleted(instance) => {
                self.agent.stops.forget(&instance);
                self.is_acting
            }
            // An updated agent instance needs a pass, because a new agent may have just marked itself as ready.
            AgentEvent::Updated(instance) => self.is_acting && instance.starts_with(&self.prefix),
            AgentEvent::Changed => self.is_acting,
            AgentEvent::Role | AgentEvent::Forward => true,
            AgentEvent::Gap => {
                self.agent.stops.forget_crashes();
                self.cluster = self.config.cluster();
                true
            }
        }
    }
}
