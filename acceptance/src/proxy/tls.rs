//! Terminates TLS in the proxy: it acts as the daemon towards clients, and as a client towards the daemon. It accepts
//! any certificate, because a lab's network is isolated and only the product's own checks are under test.

mod verifier;

use std::fs;
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::{Context, Result};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, Connection, ServerConfig, ServerConnection};

use super::owner;
use super::stream::Connected;
use crate::pair::ClientCertificate;
use crate::process::in_network;
use verifier::AcceptAnyCertificate;

/// The side of the proxy that acts as a daemon.
#[derive(Clone, Debug)]
pub(super) struct Server {
    daemon: PathBuf,
    network: PathBuf,
}

impl Server {
    /// `daemon` is the daemon's folder, and `network` is the namespace in which the proxy listens.
    pub(super) fn of(daemon: &Path, network: &Path) -> Server {
        Server {
            daemon: daemon.to_owned(),
            network: network.to_owned(),
        }
    }

    /// Accepts a connection with the daemon's current certificate, which is the cluster certificate once one exists.
    pub(super) fn accept(&self, stream: TcpStream) -> io::Result<Tls> {
        let kind = ["cluster", "server"].into_iter().find(|kind| {
            let key = self.daemon.join(format!("{kind}.key"));
            key.exists()
        });
        let read = |suffix| {
            fs::read(
                self.daemon
                    .join(format!("{}.{suffix}", kind.unwrap_or("server"))),
            )
        };
        let (certificates, key) =
            identity(&read("crt")?, &read("key")?).map_err(io::Error::other)?;
        let config = ServerConfig::builder_with_provider(Arc::new(default_provider()))
            .with_safe_default_protocol_versions()
            .map_err(io::Error::other)?
            .with_client_cert_verifier(Arc::new(AcceptAnyCertificate))
            .with_single_cert(certificates, key)
            .map_err(io::Error::other)?;
        let connection = ServerConnection::new(Arc::new(config)).map_err(io::Error::other)?;
        Tls::shake_hands(stream, connection.into(), Some(self.network.clone()))
    }
}

/// The side of the proxy that acts as a client.
#[derive(Clone, Debug)]
pub(super) struct Client(Arc<ClientConfig>);

impl Client {
    /// Creates a client that authenticates as `operator`.
    pub(super) fn new(operator: &ClientCertificate) -> Result<Client> {
        let (certificates, key) =
            identity(operator.certificate.as_bytes(), operator.key.as_bytes())?;
        let config = ClientConfig::builder_with_provider(Arc::new(default_provider()))
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(AcceptAnyCertificate))
            .with_client_auth_cert(certificates, key)?;
        Ok(Client(Arc::new(config)))
    }

    pub(super) fn connect(&self, stream: TcpStream) -> io::Result<Tls> {
        let name = ServerName::IpAddress(stream.peer_addr()?.ip().into());
        let connection =
            ClientConnection::new(Arc::clone(&self.0), name).map_err(io::Error::other)?;
        Tls::shake_hands(stream, connection.into(), None)
    }
}

fn identity(
    certificate: &[u8],
    key: &[u8],
) -> Result<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>)> {
    let certificates = CertificateDer::pem_slice_iter(certificate).collect::<Result<Vec<_>, _>>();
    let key = PrivateKeyDer::from_pem_slice(key).context("reading a key")?;
    Ok((certificates.context("reading a certificate")?, key))
}

/// A TLS connection. A blocked read holds no lock, so another thread can write meanwhile.
pub(super) struct Tls {
    stream: TcpStream,
    connection: Mutex<Connection>,
    /// The network namespace of the process that connected to the proxy. `None` for a connection to the daemon.
    network: Option<PathBuf>,
}

impl Tls {
    fn shake_hands(
        stream: TcpStream,
        mut connection: Connection,
        network: Option<PathBuf>,
    ) -> io::Result<Tls> {
        while connection.is_handshaking() {
            connection.complete_io(&mut &stream)?;
        }
        Ok(Tls {
            stream,
            connection: Mutex::new(connection),
            network,
        })
    }

    fn connection(&self) -> MutexGuard<'_, Connection> {
        self.connection
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes the pending TLS records to the socket.
    fn flush(&self, connection: &mut Connection) -> io::Result<()> {
        while connection.wants_write() {
            connection.write_tls(&mut &self.stream)?;
        }
        Ok(())
    }
}

impl Connected for Tls {
    fn receive(&self, into: &mut [u8]) -> io::Result<usize> {
        let mut sealed = [0; 16 * 1024];
        loop {
            match self.connection().reader().read(into) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                // Treat a close without `close_notify` as a normal end of the stream.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(0),
                other => return other,
            }
            let length = (&self.stream).read(&mut sealed)?;
            let mut piece = &sealed[..length];
            let mut connection = self.connection();
            loop {
                connection.read_tls(&mut piece)?;
                connection.process_new_packets().map_err(io::Error::other)?;
                if piece.is_empty() {
                    break;
                }
            }
            self.flush(&mut connection)?;
        }
    }

    fn send(&self, bytes: &[u8]) -> io::Result<()> {
        let mut connection = self.connection();
        // rustls buffers a limited amount, so write and flush in pieces.
        let mut left = bytes;
        while !left.is_empty() {
            let taken = connection.writer().write(left)?;
            left = &left[taken..];
            self.flush(&mut connection)?;
        }
        Ok(())
    }

    fn end(&self) {
        let _ = self.stream.shutdown(Shutdown::Both);
    }

    fn owner(&self) -> io::Result<u32> {
        let client = self.stream.peer_addr()?;
        let network = self
            .network
            .as_deref()
            .unwrap_or(Path::new("/proc/self/ns/net"));
        in_network(network, || Ok(owner::of(client)?)).map_err(io::Error::other)
    }
}
