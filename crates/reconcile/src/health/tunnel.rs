//! Connections to workloads and to ports of members: everything that this crate opens beside the Incus API.

use core::time::Duration;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::PathBuf;

use incus::error::TransportError;
use incus::service::{self, Answer};

use crate::cluster::Cluster;

/// Opens a TCP connection and closes it.
pub(crate) async fn connect(
    cluster: &Cluster,
    address: SocketAddr,
    limit: Duration,
) -> Result<(), TransportError> {
    service::connect(address, tunnel(cluster, address).await?.as_deref(), limit).await
}

/// Sends a GET over plain HTTP.
pub(crate) async fn get(
    cluster: &Cluster,
    address: SocketAddr,
    path: &str,
    limit: Duration,
) -> Result<Answer, TransportError> {
    let local = tunnel(cluster, address).await?;
    service::get(address, local.as_deref(), path, limit).await
}

/// The local end of the agent's way to an address. All other programs connect directly.
async fn tunnel(cluster: &Cluster, address: SocketAddr) -> Result<Option<PathBuf>, TransportError> {
    let Some(acting) = &cluster.acting else {
        return Ok(None);
    };
    let local = acting.tunnels.to(cluster, &acting.own, address).await;
    local
        .map(Some)
        .map_err(|error| TransportError::Connect(std::io::Error::other(error)))
}

/// Whether no machine answered, not even with a refusal.
pub(crate) fn leads_nowhere(error: &TransportError) -> bool {
    match error {
        TransportError::ConnectTimeout(_) => true,
        TransportError::Connect(cause) => matches!(
            cause.kind(),
            ErrorKind::NetworkUnreachable | ErrorKind::HostUnreachable
        ),
        _ => false,
    }
}
