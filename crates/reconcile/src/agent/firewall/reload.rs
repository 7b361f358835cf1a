//! Reloads the firewall rules on an agent's member after another program has flushed nftables. Each step is idempotent.

use core::time::Duration;
use std::collections::BTreeSet;

use domain_automation::agent::firewall::reload::{agent_hook, bridge_changes, nic_change};
use domain_fleet::observation::Workload;
use domain_fleet::store::history::{Author, EventKind, of_member};
use incus::instance::Instance;
use incus::network;
use tokio_util::sync::CancellationToken;

use super::{PROJECT, is_bridge};
use crate::clock;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::deadline::Deadline;
use crate::error::{Error, ignore_not_found};
use crate::network_lease::patch;
use crate::networking::{docker, hooks};
use crate::observe::facts::server_info;
use crate::service::on;
use crate::store::history;

/// Sets the start hook with which the agent's next start loads the isolation rules of `bridges`. Returns whether the
/// hook has changed.
pub async fn set_hook(
    cluster: &Cluster,
    own: &Workload,
    bridges: &BTreeSet<String>,
) -> Result<bool, Error> {
    let ports = server_info(cluster).await?.api_ports;
    patch(cluster, &own.name, |instance| {
        agent_hook(
            &instance.expanded_config.clone().unwrap_or_default(),
            bridges,
            &ports,
        )
    })
    .await
}

/// Reloads the nftables tables for private networks, unpublished ports and hairpin connections.
pub async fn tables(cluster: &Cluster, own: &Workload) -> Result<(), Error> {
    hooks::reload(&context(cluster), &own.member).await
}

/// Opens Docker's firewall for `networks` and for our own bridges. Returns whether the member has Docker.
pub async fn open_docker(
    cluster: &Cluster,
    own: &Workload,
    networks: &BTreeSet<String>,
) -> Result<bool, Error> {
    docker::open(&context(cluster), &own.member, networks).await
}

fn context(cluster: &Cluster) -> Context {
    let deadline = Deadline::new(CancellationToken::new(), Duration::from_secs(300));
    Context::new(cluster, &deadline)
}

/// Makes Incus reload the firewall rules of the member's bridges, and the NIC filters of `workloads`.
///
/// The bridge `probed` is reloaded last, and only if everything else has succeeded. So the agent's probe of that bridge
/// keeps failing until the repair is complete.
pub async fn incus_rules(
    cluster: &Cluster,
    own: &Workload,
    probed: &str,
    workloads: &[String],
) -> Result<(), Error> {
    let mut result = Ok(());
    for bridge in cluster.client.send(network::list(PROJECT)).await? {
        if is_bridge(&bridge) && bridge.name != probed {
            result = result.and(ignore_not_found(
                reload_bridge(cluster, &own.member, &bridge.name).await,
            ));
        }
    }
    for workload in workloads {
        result = result.and(ignore_not_found(reload_filters(cluster, workload).await));
    }
    result?;
    reload_bridge(cluster, &own.member, probed).await
}

async fn reload_bridge(
    cluster: &Cluster,
    member: &Option<String>,
    name: &str,
) -> Result<(), Error> {
    let bridge = cluster
        .client
        .send(on(network::get(PROJECT, name), member))
        .await?;
    let changes = bridge_changes(&bridge.config).ok_or_else(|| {
        Error::refused(format!(
            "the bridge {name} has both BGP next hops, so only a restart of Incus loads its rules"
        ))
    })?;
    for change in changes {
        let request = network::patch(PROJECT, name, &bridge.description, &change);
        cluster.client.send(on(request, member)).await?;
    }
    Ok(())
}

async fn reload_filters(cluster: &Cluster, workload: &str) -> Result<(), Error> {
    let respell =
        |instance: &Instance| Ok(nic_change(&instance.devices.clone().unwrap_or_default()));
    if patch(cluster, workload, respell).await? {
        patch(cluster, workload, respell).await?;
    }
    Ok(())
}

/// Records the repair in the event history, so that the user can see it after the problem is gone.
pub async fn record(cluster: &Cluster, own: &Workload, text: &str) {
    let author = Author {
        name: own.name.clone(),
        at: clock::now(),
    };
    let subject = own
        .member
        .as_deref()
        .map_or_else(|| "server".to_owned(), of_member);
    let event = author.event(EventKind::Restart, subject, text);
    history::add(cluster, event.because("a program has flushed nftables")).await;
}
