//! Lets an agent reach a TCP port that its NIC doesn't reach, through a proxy device on its own container.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use domain_fleet::observation::Workload;
use domain_spec::app::agent::TUNNEL_PREFIX as PREFIX;
use tokio::sync::{Mutex, Notify};

use crate::clock;
use crate::cluster::Cluster;
use crate::devices::agent;
use crate::error::Error;

/// The maximum number of proxy devices. Each device costs one process on the member that hosts the agent.
/// At the limit, a new device replaces the oldest one.
const MAX_DEVICES: u16 = 64;

/// The proxy devices of one agent.
#[derive(Debug, Default)]
pub struct Tunnels {
    open: Mutex<Open>,
    broken: Notify,
}

#[derive(Debug, Default)]
struct Open {
    /// For each target address, the proxy device that leads there: the device's number, and its listening socket.
    sockets: BTreeMap<SocketAddr, (u16, PathBuf)>,
    next: u16,
    /// Whether the agent's container is known to have no tunnel devices. Starts false, as devices survive a restart.
    has_none: bool,
}

impl Tunnels {
    /// Returns an abstract socket that leads to `target`. A socket with a path wouldn't work, because Incus 6.0 creates
    /// it on the member instead of in the container.
    pub(crate) async fn to(
        &self,
        cluster: &Cluster,
        own: &Workload,
        target: SocketAddr,
    ) -> Result<PathBuf, Error> {
        let mut open = self.open.lock().await;
        if let Some((_, socket)) = open.sockets.get(&target) {
            return Ok(socket.clone());
        }
        let number = open.next;
        open.sockets.retain(|_, (taken, _)| *taken != number);
        // Use a new socket name each time. If Incus is killed while it adds a device, the proxy process stays and keeps
        // its socket name in use.
        let name = format!("{PREFIX}{}", clock::writer());
        open.has_none = false;
        let (listen, connect) = (format!("unix:@{name}"), format!("tcp:{target}"));
        let device = [
            ("type", "proxy"),
            ("bind", "instance"),
            ("listen", &listen),
            ("connect", &connect),
        ];
        agent::add(cluster, own, &format!("{PREFIX}{number}"), &device)
            .await
            .inspect_err(|error| {
                if error.lacks_device_folder() {
                    self.broken.notify_one();
                }
            })?;
        open.next = (open.next + 1) % MAX_DEVICES;
        let socket = PathBuf::from(format!("\0{name}"));
        open.sockets.insert(target, (number, socket.clone()));
        Ok(socket)
    }

    /// Waits until the agent's container needs a restart, because Incus can no longer add a proxy device to it.
    pub async fn broken(&self) {
        self.broken.notified().await;
    }

    /// Removes all tunnel devices. Fails if Incus is busy with the container; the next call retries.
    pub async fn close(&self, cluster: &Cluster, own: &Workload) -> Result<(), Error> {
        let mut open = self.open.lock().await;
        if open.has_none {
            return Ok(());
        }
        *open = Open::default();
        agent::remove(cluster, own, |name| name.starts_with(PREFIX)).await?;
        open.has_none = true;
        Ok(())
    }
}
