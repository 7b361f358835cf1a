//! Opens connections to workloads and to ports of members. These are the crate's only connections besides the Incus
//! API.

use core::time::Duration;
use std::io::ErrorKind;
use std::net::SocketAddr;

use incus::error::TransportError;
use incus::service::{self, Answer, Via};

use crate::cluster::Cluster;
use crate::context::acting::Acting;

/// The connect timeout, long enough for one lost packet.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_millis(1500);

/// A port on which no host should listen. If it accepts a connection, a proxy or VPN is intercepting connections.
pub(crate) const UNASSIGNED_PORT: u16 = 4;

#[derive(Clone, Copy)]
pub(crate) enum Dialer<'a> {
    /// Connects from this computer.
    Direct,
    /// Connects through the agent's NIC. If that doesn't reach the target, the agent's member connects instead.
    Agent(&'a Cluster, &'a Acting),
}

impl Dialer<'_> {
    /// Opens a TCP connection and closes it.
    pub(crate) async fn connect(
        self,
        address: SocketAddr,
        limit: Duration,
    ) -> Result<(), TransportError> {
        self.connect_via(address, Via::Direct, limit).await
    }

    /// Like [`Dialer::connect`], but `via` says whether a proxy device listens at `address`.
    pub(crate) async fn connect_via(
        self,
        address: SocketAddr,
        via: Via,
        limit: Duration,
    ) -> Result<(), TransportError> {
        self.dial(address, via, |via| async move {
            service::connect(address, &via, limit).await
        })
        .await
    }

    /// Sends a GET over plain HTTP.
    pub(crate) async fn get(
        self,
        address: SocketAddr,
        path: &str,
        limit: Duration,
    ) -> Result<Answer, TransportError> {
        self.dial(address, Via::Direct, |via| async move {
            service::get(address, &via, path, limit).await
        })
        .await
    }

    async fn dial<T, F>(
        self,
        address: SocketAddr,
        via: Via,
        attempt: impl Fn(Via) -> F,
    ) -> Result<T, TransportError>
    where
        F: Future<Output = Result<T, TransportError>>,
    {
        let Self::Agent(cluster, agent) = self else {
            return attempt(via).await;
        };
        let (nic, machine) = (&agent.nic, address.ip());
        if nic.may_reach(machine).await {
            let error = match attempt(via).await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            if Box::pin(nic.is_conclusive(machine, &error)).await {
                return Err(error);
            }
            nic.record_unreached(machine).await;
        }
        let socket = agent.tunnels.to(cluster, &agent.own, address).await;
        let socket =
            socket.map_err(|error| TransportError::Connect(std::io::Error::other(error)))?;
        attempt(Via::Socket(socket)).await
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
