//! Creates our bridges, one at a time in the whole cluster.
//!
//! A member holds a lock while it creates a network, and asks each other member, which takes its own lock. So two creates
//! through different members wait for each other until Incus restarts. An apply and the agent use different members.
//!
//! A process therefore defines its bridge as pending first, and continues only if no other bridge is unfinished after that.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::Member;
use domain_spec::bridge_name::is_ours;
use incus::network;
use tokio::time::{Instant, sleep};

use super::{PROJECT, delete, get, name};
use crate::cluster::Cluster;
use crate::error::Error;
use crate::service::owner;
use crate::store;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A bridge that stays unfinished for this long counts as left over from an interrupted create.
const CREATE_TIMEOUT: Duration = Duration::from_secs(30);

/// What this process knows about the bridges that no published app has yet.
#[derive(Default)]
pub(in crate::service) struct UnfinishedBridges {
    /// The unfinished bridges, each with the time at which this process first saw it.
    unfinished: BTreeMap<String, Instant>,
    /// The bridges known to be finished. They are not read again, because Incus searches all profiles to show a
    /// network.
    finished: BTreeSet<String>,
}

impl UnfinishedBridges {
    /// Returns the lowest name among the bridges other than `own` that some process may be creating now.
    async fn in_progress(&mut self, cluster: &Cluster, own: &str) -> Result<Option<String>, Error> {
        let names = cluster.client.send(network::names(PROJECT)).await?;
        self.finished.retain(|name| names.contains(name));
        let fleet = store::known_fleet(cluster).await?;
        let published = fleet.own_bridges(&cluster.project);
        let mut unfinished = BTreeMap::new();
        for name in names {
            let is_finished = published.contains(&name) || self.finished.contains(&name);
            if !is_ours(&name) || name == own || is_finished {
                continue;
            }
            match cluster.client.send(network::get(PROJECT, &name)).await {
                Ok(one) if one.managed && one.status != "Created" => {
                    let since = self.unfinished.get(&name).copied();
                    unfinished.insert(name, since.unwrap_or_else(Instant::now));
                }
                Ok(_) => drop(self.finished.insert(name)),
                Err(error) if error.is_not_found() => {}
                Err(error) => return Err(error.into()),
            }
        }
        self.unfinished = unfinished;
        let recent = self
            .unfinished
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
    let mut others = cluster
        .shared::<crate::service::Shared>()
        .unfinished_bridges
        .lock()
        .await;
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
        // Both processes may have backed off. The one with the lower bridge name retries first.
        if other < name {
            sleep(4 * POLL_INTERVAL).await;
        }
    }
}
