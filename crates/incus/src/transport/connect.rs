//! Connects to an endpoint over a unix socket or TLS. Ignores the proxy variables of the environment.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::{ServerName, UnixTime};
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::endpoint::Endpoint;
use crate::error::TransportError;
use crate::timeout::timeout;
use crate::tls;
use crate::trust::{Peer, TrustState};

/// The connect timeout. A live server accepts a connection in milliseconds, even when its database hangs.
const CONNECT_LIMIT: Duration = Duration::from_secs(5);

/// The pause between TCP keepalive probes. A relay that has restarted answers a probe with a reset, so a request that
/// waits for its response fails long before its timeout.
const KEEPALIVE: Duration = Duration::from_secs(15);

/// A bidirectional byte stream.
pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// An open stream and, over TLS, the server's certificate.
pub(super) struct Stream {
    pub(super) io: Box<dyn Duplex>,
    pub(super) peer: Option<Peer>,
}

pub(super) async fn connect(
    endpoint: &Endpoint,
    trusted: &Arc<TrustState>,
) -> Result<Stream, TransportError> {
    let connecting = async {
        match endpoint {
            Endpoint::Unix(path) => Ok(Stream {
                io: to_socket(path).await?,
                peer: None,
            }),
            Endpoint::Https { host, port } => over_tls(endpoint, (host, *port), trusted).await,
        }
    };
    timeout(CONNECT_LIMIT, connecting)
        .await
        .unwrap_or(Err(TransportError::ConnectTimeout(CONNECT_LIMIT)))
}

#[cfg(unix)]
pub(crate) async fn to_socket(path: &Path) -> Result<Box<dyn Duplex>, TransportError> {
    let stream = tokio::net::UnixStream::connect(path).await;
    Ok(Box::new(stream.map_err(TransportError::Connect)?))
}

#[cfg(not(unix))]
pub(crate) async fn to_socket(_path: &Path) -> Result<Box<dyn Duplex>, TransportError> {
    Err(TransportError::Connect(io::Error::other(
        "Windows has no Incus socket; use an https endpoint",
    )))
}

async fn over_tls(
    endpoint: &Endpoint,
    (host, port): (&str, u16),
    trusted: &Arc<TrustState>,
) -> Result<Stream, TransportError> {
    // Check the client certificate's dates here. The server would only report "untrusted", without the reason.
    if let Some(identity) = &trusted.identity
        && let Some(lapse) = identity.validity_error()
    {
        let certificate = identity.fingerprint();
        return Err(TransportError::ClientCertificate { certificate, lapse });
    }
    let name = ServerName::try_from(host.to_owned())
        .map_err(|error| TransportError::Connect(io::Error::other(error)))?;
    let configuration = tls::configuration(endpoint, trusted)
        .map_err(|error| TransportError::Handshake(io::Error::other(error)))?;
    let stream = TcpStream::connect((host, port))
        .await
        .map_err(TransportError::Connect)?;
    set_options(&stream).map_err(TransportError::Connect)?;
    let stream = TlsConnector::from(Arc::new(configuration))
        .connect(name, stream)
        .await
        .map_err(|error| match tls::distrust(&error) {
            Some(distrust) => TransportError::Distrusted(Box::new(distrust)),
            None => TransportError::Handshake(error),
        })?;
    let certificates = stream.get_ref().1.peer_certificates();
    let peer = certificates.and_then(<[_]>::split_first);
    Ok(Stream {
        peer: peer.map(|(own, others)| tls::peer(endpoint, own, others, UnixTime::now())),
        io: Box::new(stream),
    })
}

fn set_options(stream: &TcpStream) -> io::Result<()> {
    // Disable Nagle's algorithm, because requests are small and each waits for its response.
    stream.set_nodelay(true)?;
    let keepalive = TcpKeepalive::new()
        .with_time(KEEPALIVE)
        .with_interval(KEEPALIVE);
    SockRef::from(stream).set_tcp_keepalive(&keepalive)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_silent_connection_is_probed() -> io::Result<()> {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
        let stream = TcpStream::connect(listener.local_addr()?).await?;
        set_options(&stream)?;
        assert!(SockRef::from(&stream).keepalive()?);
        Ok(())
    }
}
