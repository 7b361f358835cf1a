//! Watches a live migration from its destination member, and creates the network forward there just before the guest
//! runs.
//!
//! Incus copies the disk, creates the VM's tap device, copies the memory, and lets the guest run. It sends no event for
//! these steps. A rollout removes the forward that is left over, on the old member or after a failure.

use core::time::Duration;
use std::collections::BTreeSet;

use domain_fleet::observation::network::Share;
use domain_spec::app::AppSpec;
use domain_workloads::address::migration::{Arrival, is_followed};
use incus::instance;
use incus::network::{self, forward};
use incus::operation::{self, Operation, Progress};
use tokio::time::sleep;

use super::{marks, on};
use crate::cluster::Cluster;
use crate::context::retry::retry_transient;
use crate::error::Error;

/// Shorter than the time that QEMU needs to start and to receive the memory.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How often the agent polls for the guest's first packet. TCP retransmits a lost packet after 200 ms at the earliest.
const PACKET_INTERVAL: Duration = Duration::from_millis(20);

/// A migration to the member to which `cluster` is connected.
pub struct IncomingMigration {
    pub arrival: Arrival,
    cluster: Cluster,
    operation: Operation,
}

/// Returns the `arrivals` that are in progress. Incus shows each as a create operation for the existing VM on the
/// destination member.
pub async fn incoming(
    cluster: &Cluster,
    arrivals: &[Arrival],
) -> Result<Vec<IncomingMigration>, Error> {
    if arrivals.is_empty() {
        return Ok(Vec::new());
    }
    let operations = cluster
        .client
        .send(operation::list(&cluster.project))
        .await?;
    let find = |arrival: &Arrival| {
        let operation = operations.iter().find(|one| {
            one.progress() == Progress::Running
                && one.instance_verb() == Some("create")
                && Some(&one.location) == arrival.listen.member.as_ref()
                && one.instances().any(|name| name == arrival.workload)
        })?;
        Some(IncomingMigration {
            arrival: arrival.clone(),
            cluster: cluster.clone(),
            operation: operation.clone(),
        })
    };
    Ok(arrivals.iter().filter_map(find).collect())
}

/// Returns the instances that Incus is moving. Sends a request only for an app whose address follows a migration.
pub(crate) async fn migrating(
    cluster: &Cluster,
    spec: &AppSpec,
) -> Result<BTreeSet<String>, Error> {
    if !is_followed(spec) {
        return Ok(BTreeSet::new());
    }
    let mut operations = Box::pin(cluster.client.send(operation::list(&cluster.project))).await?;
    operations.retain(|one| {
        one.progress() == Progress::Running
            && matches!(one.instance_verb(), Some("create" | "move"))
    });
    Ok(operations
        .iter()
        .flat_map(Operation::instances)
        .map(str::to_owned)
        .collect())
}

impl IncomingMigration {
    pub fn id(&self) -> String {
        self.operation.id.clone()
    }

    /// Writes the forward, and returns `true` as soon as the guest runs here; `false` if the migration has failed.
    pub async fn receive(&self) -> Result<bool, Error> {
        let has_succeeded = tokio::select! {
            received = self.until_first_packet() => return received.map(|()| true),
            has_succeeded = self.succeeds() => has_succeeded,
        };
        if has_succeeded {
            retry_transient(|| self.write_forward()).await?;
        }
        Ok(has_succeeded)
    }

    /// Waits for the end of the migration.
    pub async fn succeeds(&self) -> bool {
        loop {
            let answer = self
                .cluster
                .client
                .send(operation::get(&self.operation))
                .await;
            match answer.map(|operation| operation.progress()) {
                Err(error) if error.is_not_found() => return false,
                Ok(Progress::Running) | Err(_) => sleep(POLL_INTERVAL).await,
                Ok(progress) => return progress == Progress::Succeeded,
            }
        }
    }

    async fn until_first_packet(&self) -> Result<(), Error> {
        // Wait for the tap device. The forward captures new connections from this member's workloads, so it must not
        // exist while the disk is still being copied.
        let tap = loop {
            if let Some(tap) = self.tap().await {
                break tap;
            }
            sleep(POLL_INTERVAL).await;
        };
        retry_transient(|| self.write_forward()).await?;
        // Even an idle guest shows a packet, because QEMU announces its MAC address.
        while self.packets(&tap).await.unwrap_or(0) == 0 {
            sleep(PACKET_INTERVAL).await;
        }
        Ok(())
    }

    /// Returns the name of the machine's tap device, once that is on this member.
    async fn tap(&self) -> Option<String> {
        let request = instance::get(&self.cluster.project, &self.arrival.workload);
        let mut config = self.cluster.client.send(request).await.ok()?.config?;
        let tap = config.remove(&format!("volatile.{}.host_name", self.arrival.device))?;
        self.packets(&tap).await.map(|_| tap)
    }

    /// Returns how many packets the guest has sent on this member.
    async fn packets(&self, tap: &str) -> Option<u64> {
        let request = network::state(&self.cluster.project, tap);
        let state = self.cluster.client.send(request).await.ok()?;
        Some(state.counters.packets_received)
    }

    async fn write_forward(&self) -> Result<(), Error> {
        let Arrival {
            owner,
            listen,
            rules,
            ..
        } = &self.arrival;
        let share = Share {
            rules: rules.clone(),
            is_pending: false,
        };
        let put = marks::with_snat(marks::with_share(None, owner, &share).unwrap_or_default());
        let address = listen.address.to_string();
        let request = forward::create(&self.cluster.project, &listen.network, &address, &put);
        match self.cluster.client.send(on(request, &listen.member)).await {
            Err(error) if error.is_conflict() => Ok(()),
            created => Ok(created?),
        }
    }
}
