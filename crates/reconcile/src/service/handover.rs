//! Asks the agent of a member to hand addresses over to other members, before their forwards or workloads go away.

use core::time::Duration;
use std::net::Ipv4Addr;

use domain_fleet::observation::Status;
use domain_workloads::address::HAND_OVER;
use incus::exec::exec_recorded;
use incus::instance::Command;
use tokio::time::timeout;

use crate::cluster::Cluster;
use crate::error::Error;
use crate::snapshot::read_basic;

/// A handover times out after the longest `drain` of any app plus this margin.
const MARGIN: Duration = Duration::from_secs(30);

/// Moves `address` (`None`: all service addresses) away from `member`, and waits for open connections to finish.
///
/// A failure is only logged, because the other agents take the addresses anyway, some seconds later.
pub(crate) async fn hand_over(cluster: &Cluster, member: Option<&str>, address: Option<Ipv4Addr>) {
    if let Err(error) = Box::pin(ask(cluster, member, address)).await {
        tracing::warn!(
            "could not move the addresses of apps to another member: {}",
            error.describe()
        );
    }
}

async fn ask(
    cluster: &Cluster,
    member: Option<&str>,
    address: Option<Ipv4Addr>,
) -> Result<(), Error> {
    let snapshot = read_basic(cluster).await?;
    let drain = snapshot
        .fleet
        .with_addresses()
        .map(|(_, service)| service.drain)
        .max();
    let Some(((app, _), drain)) = snapshot.fleet.agent().zip(drain) else {
        return Ok(());
    };
    let mut command = Command::default();
    command.command.push(HAND_OVER.to_owned());
    command
        .command
        .extend(address.map(|address| address.to_string()));
    for agent in snapshot.app(app).workloads {
        if agent.member.as_deref() == member && agent.status == Status::Running {
            let running = exec_recorded(&cluster.client, &cluster.project, &agent.name, &command);
            let result = timeout(drain.saturating_add(MARGIN), running)
                .await
                .ok()
                .transpose()?;
            if result.is_none_or(|outcome| outcome.return_code != 0) {
                tracing::warn!("{} has not handed over its addresses", agent.name);
            }
        }
    }
    Ok(())
}
