//! How an agent without a network card reaches a TCP port: a proxy device on its own container lets its member connect.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};

use domain::observation::Workload;
use incus::instance::{self, Instance};
use tokio::sync::Mutex;

use crate::cluster::Cluster;
use crate::error::Error;

/// The names of the devices begin with this.
const PREFIX: &str = "homelab-tunnel-";

/// The first port on the container's loopback interface.
const FIRST_PORT: u16 = 20_000;

/// Each device is a process on the member. Beyond so many, a new one replaces the oldest.
const MOST: u16 = 64;

/// The proxy devices of one agent.
#[derive(Debug, Default)]
pub struct Tunnels(Mutex<Open>);

#[derive(Debug, Default)]
struct Open {
    ports: BTreeMap<SocketAddr, u16>,
    next: u16,
    /// False at first, because the container keeps its devices when it restarts.
    has_none: bool,
}

impl Tunnels {
    /// The local address that leads to `target`.
    pub(crate) async fn to(
        &self,
        cluster: &Cluster,
        own: &Workload,
        target: SocketAddr,
    ) -> Result<SocketAddr, Error> {
        let mut open = self.0.lock().await;
        if let Some(port) = open.ports.get(&target) {
            return Ok((Ipv4Addr::LOCALHOST, *port).into());
        }
        let local = SocketAddr::from((Ipv4Addr::LOCALHOST, FIRST_PORT + open.next));
        open.ports.retain(|_, port| *port != local.port());
        open.has_none = false;
        let (listen, connect) = (format!("tcp:{local}"), format!("tcp:{target}"));
        let device = [
            ("type", "proxy"),
            ("bind", "instance"),
            ("listen", &listen),
            ("connect", &connect),
        ];
        let device = device.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let devices = [(format!("{PREFIX}{}", open.next), device.into())].into();
        let own = Instance {
            name: own.name.clone(),
            description: own.description.clone(),
            ..Instance::default()
        };
        cluster
            .client
            .send(instance::patch_devices(
                &cluster.project,
                &own,
                &devices,
                &BTreeMap::new(),
            ))
            .await?;
        open.next = (open.next + 1) % MOST;
        open.ports.insert(target, local.port());
        Ok(local)
    }

    /// Removes all devices.
    ///
    /// # Errors
    /// If Incus does not answer or is busy with the container. The next call tries again.
    pub async fn close(&self, cluster: &Cluster, own: &Workload) -> Result<(), Error> {
        let mut open = self.0.lock().await;
        if open.has_none {
            return Ok(());
        }
        *open = Open::default();
        let whole = cluster
            .client
            .send(instance::get_whole(&cluster.project, &own.name))
            .await?;
        let names = whole
            .instance
            .devices
            .iter()
            .flatten()
            .map(|(name, _)| name.as_str());
        let tunnels: Vec<&str> = names.filter(|name| name.starts_with(PREFIX)).collect();
        if !tunnels.is_empty() {
            cluster
                .client
                .finish(instance::remove_devices(&cluster.project, &whole, &tunnels))
                .await?;
        }
        open.has_none = true;
        Ok(())
    }
}
