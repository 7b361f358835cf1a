//! The agent. `controller` repairs apps, `address` answers for their addresses, `health` checks them,
//! `network_lease` lets them fail over, `firewall` restores their rules, and `reporter` tells people about them.
//! `console` lets them act, in processes of its own.

mod address;
mod bridge;
pub mod console;
mod controller;
mod events;
mod firewall;
mod health;
mod leases;
mod log_times;
mod netlink;
mod network_lease;
mod notify;
mod packet;
mod page;
mod reporter;
mod tasks;
mod usage;

use std::path::PathBuf;
use std::sync::Arc;

use domain_fleet::health::HealthReport;
use incus::{Client, Endpoint};
use reconcile::cluster::{Cluster, Settings};
use tokio::sync::{mpsc, watch};

use address::Addresses;
pub use address::hand_over;
use firewall::FirewallMonitor;
use health::Monitor;
use network_lease::NetworkLeases;
pub use network_lease::{Datagram, Input, LeaseHost, LinuxHost};
pub use notify::send_test;
pub use page::{STATUS_PAGE, serve_page};
use reporter::Reporter;
use tasks::Tasks;

/// How many apps change workloads at the same time. Apps that wait for a health check do not count.
const APPS_AT_A_TIME: usize = 4;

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

    pub fn cluster(&self) -> Cluster {
        Cluster::new(self.client(), self.settings.clone()).with_permits(APPS_AT_A_TIME)
    }
}

/// Runs an agent until `stop` completes or its container needs a restart. Then hands over the agent's addresses.
pub async fn run(config: Config, host: Arc<dyn LeaseHost>, stop: impl Future<Output = ()>) {
    let report = watch::Sender::new(HealthReport::default());
    let leases = NetworkLeases::new(host, &config.settings.fleet_project);
    let addresses = Addresses::start(report.clone(), leases.closed.subscribe());
    let (polls, requests) = mpsc::channel(1);
    let tasks = Tasks::new(polls);
    let reporter = Reporter::start(&config, Arc::clone(&tasks.nic), report.clone());
    let firewall = FirewallMonitor::default();
    let until_flush = Box::pin(firewall.run(Arc::clone(&tasks.nic), report.clone()));
    let monitor = Monitor::start(
        config.cluster(),
        Arc::clone(&tasks.nic),
        report,
        leases.closed.subscribe(),
    );
    let tunnels = Arc::clone(&tasks.tunnels);
    let work = async {
        // Cancelling a pass is safe, because the agent records each decision before it acts.
        tokio::select! {
            biased;
            () = stop => {}
            // The health checks of a rollout may need the agent's proxy devices. If those break, the container must restart.
            () = tunnels.broken() => tracing::warn!("Incus has lost the devices of this container; the agent exits, so that Incus restarts it"),
            () = leases.needs_restart() => tracing::info!("the agent exits, so that its next start loads the table of network leases"),
            () = until_flush => tracing::warn!("the agent exits, so that its next start loads the firewall of isolated stacks"),
            () = controller::run(config, tasks, monitor, reporter, &addresses, &leases, &firewall) => {}
        }
        addresses.shut_down().await;
    };
    // The leases go on while the addresses drain.
    tokio::select! {
        biased;
        () = Box::pin(leases.run(requests)) => {}
        () = Box::pin(work) => {}
    }
}
