//! Speaks TLS and HTTP on the connections that the caller has accepted, and limits what visitors can use.

mod routes;

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::io;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use http::{HeaderValue, StatusCode};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader,
};
use tokio::net::UnixStream;
use tokio::task::AbortHandle;
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::Call;
use crate::server::{MAX_HEADER_BYTES, REQUEST_TIMEOUT, lock, sender};

const MAX_CONNECTIONS: usize = 100;

/// The age at which the front asks for a new certificate.
const CERTIFICATE_AGE: Duration = Duration::from_secs(24 * 60 * 60);

const USE_HTTPS: &str = "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\n\r\nThe console needs TLS. Begin the address with https://.\n";

/// The web server of the console. Its clones share the limits.
#[derive(Clone)]
pub struct Front(Arc<Shared>);

struct Shared {
    /// The socket of the gate.
    gate: PathBuf,
    hosts: Mutex<Vec<String>>,
    /// By the member's address.
    acceptors: Mutex<BTreeMap<IpAddr, (Instant, TlsAcceptor)>>,
    /// Oldest first.
    connections: Mutex<VecDeque<(AbortHandle, Arc<Visitor>)>>,
}

#[derive(Default)]
struct Visitor {
    address: OnceLock<IpAddr>,
    /// Whether the gate has accepted a key on this connection.
    has_key: AtomicBool,
}

impl Front {
    pub fn new(gate: PathBuf) -> Self {
        Self(Arc::new(Shared {
            gate,
            hosts: Mutex::default(),
            acceptors: Mutex::default(),
            connections: Mutex::default(),
        }))
    }

    /// Sets the host names that a request may have, besides addresses.
    pub fn set_hosts(&self, hosts: Vec<String>) {
        let mut known = lock(&self.0.hosts);
        if *known != hosts {
            *known = hosts;
            lock(&self.0.acceptors).clear();
        }
    }

    /// Serves one connection in a new task. The connection begins with the line of the PROXY protocol.
    pub fn serve(&self, connection: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) {
        let mut connections = lock(&self.0.connections);
        connections.retain(|(task, _)| !task.is_finished());
        if connections.len() >= MAX_CONNECTIONS {
            let index = least_needed(&Vec::from_iter(connections.iter().map(|(_, one)| &**one)));
            connections.remove(index).inspect(|(task, _)| task.abort());
        }
        let visitor = Arc::<Visitor>::default();
        let task = tokio::spawn(self.clone().answer(Arc::clone(&visitor), connection));
        connections.push_back((task.abort_handle(), visitor));
    }

    /// An error concerns only this visitor. Logging it would let visitors fill the log.
    async fn answer(
        self,
        visitor: Arc<Visitor>,
        stream: impl AsyncRead + AsyncWrite + Unpin,
    ) -> Option<()> {
        let mut stream = BufReader::new(stream);
        let [sender, member] = sender::read(&mut stream).await?;
        visitor.address.get_or_init(|| sender);
        let handshake = async {
            // An HTTP method begins with a letter, and a TLS record doesn't.
            if (stream.fill_buf().await?.first()).is_some_and(u8::is_ascii_uppercase) {
                stream.write_all(USE_HTTPS.as_bytes()).await?;
                return Err(io::ErrorKind::InvalidData.into());
            }
            self.acceptor(member).await?.accept(stream).await
        };
        let stream = timeout(REQUEST_TIMEOUT, handshake).await.ok()?.ok()?;
        let service = service_fn(|request| {
            let (front, visitor) = (self.clone(), Arc::clone(&visitor));
            async move { Ok::<_, Infallible>(front.respond(request, &visitor).await) }
        });
        let mut builder = http1::Builder::new();
        builder
            .max_buf_size(MAX_HEADER_BYTES)
            .timer(TokioTimer::new())
            .header_read_timeout(REQUEST_TIMEOUT);
        builder
            .serve_connection(TokioIo::new(stream), service)
            .await
            .ok()
    }

    async fn acceptor(&self, address: IpAddr) -> io::Result<TlsAcceptor> {
        if let Some((since, acceptor)) = lock(&self.0.acceptors).get(&address)
            && since.elapsed() < CERTIFICATE_AGE
        {
            return Ok(acceptor.clone());
        }
        let (mut text, (_, _, mut body)) =
            (String::new(), self.call(&Call::Certificate(address)).await?);
        body.read_to_string(&mut text).await?;
        let [certificate, key]: [String; 2] = serde_json::from_str(&text)?;
        let certificate =
            CertificateDer::from_pem_slice(certificate.as_bytes()).map_err(io::Error::other)?;
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(io::Error::other)?;
        let builder = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
        let builder = builder.with_safe_default_protocol_versions();
        let builder = builder.map_err(io::Error::other)?.with_no_client_auth();
        let config = builder
            .with_single_cert(vec![certificate], key)
            .map_err(io::Error::other)?;
        let acceptor = TlsAcceptor::from(Arc::new(config));
        lock(&self.0.acceptors).insert(address, (Instant::now(), acceptor.clone()));
        Ok(acceptor)
    }

    /// Returns the status, the type and the body of the gate's answer. Dropping the body tells the gate that the browser
    /// has left.
    async fn call(
        &self,
        call: &Call,
    ) -> io::Result<(StatusCode, HeaderValue, BufReader<UnixStream>)> {
        let mut stream = BufReader::new(UnixStream::connect(&self.0.gate).await?);
        stream
            .write_all((serde_json::to_string(call)? + "\n").as_bytes())
            .await?;
        let mut head = String::new();
        stream.read_line(&mut head).await?;
        let parse = || {
            let (status, content_type) = head.trim_end().split_once(' ')?;
            status.parse().ok().zip(content_type.parse().ok())
        };
        let (status, content_type) = parse().ok_or(io::ErrorKind::UnexpectedEof)?;
        Ok((status, content_type, stream))
    }
}

/// Returns the index of the connection to close: the oldest one without a key, of the sender that has most of them. So a
/// flood closes neither a log nor the sign-in of another sender.
fn least_needed(visitors: &[&Visitor]) -> usize {
    let mut without_key = BTreeMap::<_, Vec<usize>>::new();
    for (index, visitor) in visitors.iter().enumerate() {
        if !visitor.has_key.load(Ordering::Relaxed) {
            without_key
                .entry(visitor.address.get())
                .or_default()
                .push(index);
        }
    }
    let most = without_key.into_values().max_by_key(Vec::len);
    most.map_or(0, |indexes| indexes[0])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_closes_only_its_own_connections() {
        let visitors =
            [(9, true), (1, false), (9, false), (2, true), (9, false)].map(|(host, has_key)| {
                Visitor {
                    address: IpAddr::from([10, 0, 0, host]).into(),
                    has_key: has_key.into(),
                }
            });
        assert_eq!(least_needed(&visitors.each_ref()), 2);
        assert_eq!(least_needed(&[&visitors[0], &visitors[3]]), 0);
    }
}
