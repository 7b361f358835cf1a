//! Connections to workloads and to ports of members: everything that this crate opens beside the Incus API.

use core::time::Duration;
use std::io::ErrorKind;
use std::net::SocketAddr;

use incus::error::TransportError;
use incus::service::{self, Answer};

use crate::cluster::Cluster;

/// Opens a TCP connection and closes it.
pub(crate) async fn connect(
    _cluster: &Cluster,
    address: SocketAddr,
    limit: Duration,
) -> Result<(), TransportError> {
    service::connect(address, limit).await
}

/// Sends a GET over plain HTTP.
pub(crate) async fn get(
    _cluster: &Cluster,
    address: SocketAddr,
    path: &str,
    limit: Duration,
) -> Result<Answer, TransportError> {
    service::get(address, path, limit).await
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
