//! Creates our bridges, one at a time in the whole cluster.
//!
//! A member holds a lock while it creates a network, and asks each other member, which takes its own lock. So two creates
//! through different members wait for each other until Incus restarts. An apply and the agent use different members.
//!
//! A process therefore defines its bridge as pending first, and continues only if no other bridge is unfinished after that.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_fleet::observation::Member;
use domain_spec::bridge_name::is_ours;
use incus::network;
use tokio::time::{Instant, sleep};

use super::{PROJECT, delete, get, name};
use crate::cluster::Cluster;
use crate::error::Error;
use crate::observe::networks;
use crate::service::owner;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A bridge that stays unfinished for this time was left by an interrupted create.
const CREATE_TIMEOUT: Duration = Duration::from_secs(30);

/// The unfinished bridges of other apps, each with the time at which this process has first seen it.
#[derive(Default)]
pub(in crate::service) struct UnfinishedBridges(BTreeMap<String, Instant>);

impl UnfinishedBridges {
    /// Returns the lowest name of a bridge besides `own` that a process may be creating now.
    async fn in_progress(&mut self, cluster: &Cluster, own: &str) -> Result<Option<String>, Error> {
        let mut networks = networks::of_project(cluster, PROJECT).await?;
        networks.retain(|one| {
            one.managed && one.status != "Created" && is_ours(&one.name) && one.name != own
        });
        let first_seen = |name: &str| self.0.get(name).copied().unwrap_or_else(Instant::now);
        self.0 = BTreeMap::from_iter(
            networks
                .iter()
                .map(|one| (one.name.clone(), first_seen(&one.name))),
        );
        let recent = self
            .0
            .iter()
            .find(|(_, since)| since.elapsed() < CREATE_TIMEOUT);
        Ok(recent.map(|(name, _)| name.clone()))
    }
}

/// Creates the bridge of `app` unless it exists. Incus refuses this while a member is offline.
pub async fn create(
    cluster: &Cluster,
    app: &str,
    config: &BTreeMap<String, String>,
    members: &[Member],
) -> Result<(), Error> {
    let mut others = cluster.reads.services.unfinished_bridges.lock().await;
    if get(cluster, app).await?.is_some() {
        return Ok(());
    }
    // An interrupted attempt may have left the bridge on some members.
    delete(cluster, app).await;
    let creating = async {
        define_pending(cluster, app, members, &mut others).await?;
        let description = format!("homelab app {}", owner(&cluster.project, app));
        let request = network::create_bridge(PROJECT, &name(cluster, app), &description, config);
        Ok(cluster.client.send(request).await?)
    };
    let created: Result<(), Error> = creating.await;
    if created.is_err() {
        delete(cluster, app).await;
    }
    created
}

/// Defines the bridge on each member, at a time when no other process creates one.
async fn define_pending(
    cluster: &Cluster,
    app: &str,
    members: &[Member],
    others: &mut UnfinishedBridges,
) -> Result<(), Error> {
    let name = name(cluster, app);
    loop {
        while others.in_progress(cluster, &name).await?.is_some() {
            sleep(POLL_INTERVAL).await;
        }
        for member in members {
            let request = network::create_bridge(PROJECT, &name, "", &BTreeMap::new());
            cluster.client.send(request.target(&member.name)).await?;
        }
        let Some(other) = others.in_progress(cluster, &name).await? else {
            return Ok(());
        };
        delete(cluster, app).await;
        // Both processes may have withdrawn. The lower name goes first.
        if other < name {
            sleep(4 * POLL_INTERVAL).await;
        }
    }
}
