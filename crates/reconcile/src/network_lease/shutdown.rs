//! Turns off all network leases when the agent app is destroyed. Without an agent to renew its lease, a guarded
//! workload would lose its network permanently.

use core::time::Duration;

use domain_fleet::observation::Status;
use domain_protection::network_lease::{LEASE_TIME, guard};
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::context::retry::retry_transient;
use crate::error::{Error, ignore_not_found};
use crate::service::bridge;
use crate::{snapshot, store};

/// How long to wait for the agents. An agent that still guards a NIC after this time is considered broken.
const TIMEOUT: Duration = LEASE_TIME.saturating_mul(8);

/// Waits until the running agents of `app` have seen its tombstone, and have stopped guarding workloads.
pub(crate) async fn wait_for_agents(cluster: &Cluster, app: &str) -> Result<(), Error> {
    let began = Instant::now();
    let fleet = retry_transient(|| store::read_fleet(cluster)).await?;
    while !fleet.lease_members.is_empty() && began.elapsed() < TIMEOUT {
        let snapshot = retry_transient(|| snapshot::read_basic(cluster)).await?;
        let agents = snapshot.app(app).workloads.into_iter();
        let mut members = agents
            .filter(|agent| agent.status == Status::Running)
            .filter_map(|agent| snapshot.fleet.lease_members.get(&agent.member?));
        if !members.any(|member| member.is_guarding) {
            break;
        }
        sleep(Duration::from_secs(1)).await;
    }
    Ok(())
}

/// Removes the lease hooks that a stopped agent has left on workloads, so that their traffic isn't blocked after their
/// member's next boot. Also deletes the lease bridge and the members' lease states.
pub(crate) async fn clean_up(cluster: &Cluster, app: &str) -> Result<(), Error> {
    let fleet = store::read_fleet(cluster).await?;
    if !fleet.holders.is_empty() || !fleet.lease_members.is_empty() {
        bridge::delete(cluster, &guard::bridge(app).0).await;
    }
    if fleet.lease_members.is_empty() {
        return Ok(());
    }
    let snapshot = snapshot::read_basic(cluster).await?;
    for app in snapshot.fleet.apps.keys() {
        for workload in snapshot.app(app).guarded.keys() {
            ignore_not_found(super::remove_hook(cluster, workload).await)?;
        }
    }
    for member in fleet.lease_members.keys() {
        super::publish(cluster, member, None).await?;
    }
    Ok(())
}
