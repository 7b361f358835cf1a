//! Opens connections to workloads and to ports of members. These are the crate's only connections besides the Incus
//! API.

use core::time::Duration;
use std::io::ErrorKind;
use std::net::SocketAddr;

use incus::error::TransportError;
use incus::service::{self, Answer, Via};

use crate::agent::Acting;
use crate::cluster::Cluster;

#[derive(Clone, Copy)]
pub(crate) enum Dialer<'a> {
    /// Connects from this computer.
    Direct,
    /// Connects through the cluster member that hosts the agent, because the agent has no route to the target.
    Tunnel(&'a Cluster, &'a Acting),
}

impl Dialer<'_> {
    /// Opens a TCP connection and closes it.
    pub(crate) async fn connect(
        self,
        address: SocketAddr,
        limit: Duration,
    ) -> Result<(), TransportError> {
        service::connect(address, &self.via(address).await?, limit).await
    }

    /// Sends a GET over plain HTTP.
    pub(crate) async fn get(
        self,
        address: SocketAddr,
        path: &str,
        limit: Duration,
    ) -> Result<Answer, TransportError> {
        service::get(address, &self.via(address).await?, path, limit).await
    }

    async fn via(self, address: SocketAddr) -> Result<Via, TransportError> {
        let Self::Tunnel(cluster, agent) = self else {
            return Ok(Via::Direct);
        };
        let socket = agent.tunnels.to(cluster, &agent.own, address).await;
        socket
            .map(Via::Socket)
            .map_err(|error| TransportError::Connect(std::io::Error::other(error)))
    }
}

/// Whether the connection timed out or had no route. A refused connection doesn't count.
pub(crate) fn is_unreachable(error: &TransportError) -> bool {
    match error {
        TransportError::ConnectTimeout(_) => true,
        TransportError::Connect(cause) => matches!(
            cause.kind(),
            ErrorKind::NetworkUnreachable | ErrorKind::HostUnreachable
        ),
        _ => false,
    }
}
