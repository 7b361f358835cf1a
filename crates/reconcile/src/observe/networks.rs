//! Lists the networks. For each one, Incus searches all profiles for its users, and a fleet has hundreds of profiles.

use core::time::Duration;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use incus::network::{self, Network};
use tokio::sync::Mutex;

use crate::cluster::Cluster;
use crate::cluster::single_flight::SingleFlight;
use crate::error::Error;

/// A process without events sees an edit of a network after this time at the latest.
const MAX_AGE: Duration = Duration::from_secs(300);

#[derive(Default)]
pub(crate) struct Shared {
    list: SingleFlight<Listed>,
    names: Mutex<Vec<String>>,
    /// How often this process has noticed a change of the networks.
    changes: AtomicU64,
}

struct Listed {
    networks: Arc<Vec<Network>>,
    /// [`Shared::changes`] before the request.
    changes: u64,
}

impl Cluster {
    /// Makes the next read list the networks again, because an event has reported a change.
    pub fn forget_networks(&self) {
        self.reads.networks.changes.fetch_add(1, Ordering::SeqCst);
    }
}

/// Lists the project's networks. Returns an empty list if the project is missing, which a separate check reports.
pub(crate) async fn list(cluster: &Cluster) -> Result<Arc<Vec<Network>>, Error> {
    let shared = &cluster.reads.networks;
    let read = async {
        let changes = shared.changes.load(Ordering::SeqCst);
        let networks = match cluster.client.send(network::list(&cluster.project)).await {
            Err(error) if error.is_not_found() => Vec::new(),
            networks => networks?,
        };
        Ok::<_, Error>(Listed {
            networks: Arc::new(networks),
            changes,
        })
    };
    Ok(Arc::clone(&shared.list.read(read).await?.networks))
}

/// Returns the last [`list`], unless a network has come, gone or changed since. Each rollout begins with a new list.
pub(crate) async fn known(cluster: &Cluster) -> Result<Arc<Vec<Network>>, Error> {
    let shared = &cluster.reads.networks;
    let Some(last) = shared.list.last_within(MAX_AGE).await else {
        return list(cluster).await;
    };
    let mut names = cluster
        .client
        .send(network::names(&cluster.project))
        .await?;
    names.sort();
    if core::mem::replace(&mut *shared.names.lock().await, names.clone()) != names {
        cluster.forget_networks();
    }
    // A network gets its config only when it exists on all members.
    let is_complete = |one: &Network| !one.managed || one.status == "Created";
    if last.changes == shared.changes.load(Ordering::SeqCst)
        && last.networks.iter().all(is_complete)
    {
        return Ok(Arc::clone(&last.networks));
    }
    list(cluster).await
}
