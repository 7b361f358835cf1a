//! The proxy's listeners. Each one accepts clients and opens a connection to Incus for them.

use std::io;
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;

use anyhow::{Context, Result};

use super::Shared;
use super::connection::Connection;
use super::tls::{Client, Server};
use crate::lab::{Lab, Member};
use crate::pair::ClientCertificate;
use crate::process::in_network;

/// The HTTPS port of Incus.
const PORT: u16 = 8443;

/// An address on which the proxy listens.
#[derive(Debug)]
pub(super) enum ProxyListener {
    Unix(PathBuf),
    /// A TCP address in a network namespace.
    Https {
        network: PathBuf,
        at: SocketAddr,
    },
}

impl ProxyListener {
    pub(super) fn unix(shared: &Arc<Shared>, socket: &Path, incus: &Path) -> Result<ProxyListener> {
        let listener = UnixListener::bind(socket)
            .with_context(|| format!("listening on {}", socket.display()))?;
        let incus = incus.to_owned();
        let connect = move |client: UnixStream| {
            Ok(Connection {
                member: String::new(),
                incus: Arc::new(UnixStream::connect(&incus)?),
                client: Arc::new(client),
            })
        };
        let shared = Arc::clone(shared);
        thread::spawn(move || accept(listener.incoming(), &shared, connect));
        Ok(ProxyListener::Unix(socket.to_owned()))
    }

    pub(super) fn https(
        shared: &Arc<Shared>,
        lab: &Lab,
        member: &Member,
        operator: &ClientCertificate,
    ) -> Result<ProxyListener> {
        let network = Path::new("/run/netns").join(lab.operator()?);
        let address: IpAddr = member.address().parse().context("an address")?;
        let at = SocketAddr::new(address, PORT);
        let listener = in_network(&network, || Ok(TcpListener::bind(at)?));
        let listener = listener.with_context(|| format!("listening for {}", member.name()))?;
        let server = Server::of(member.directory(), &network);
        let client = Client::new(operator)?;
        let (beside, name) = (member.network(), member.name().to_owned());
        let connect = move |accepted: TcpStream| {
            // Connect from the member's network namespace: only there does the address `at` reach the real Incus.
            let plain = in_network(&beside, || Ok(TcpStream::connect(at)?));
            Ok(Connection {
                member: name.clone(),
                incus: Arc::new(client.connect(plain.map_err(io::Error::other)?)?),
                client: Arc::new(server.accept(accepted)?),
            })
        };
        let shared = Arc::clone(shared);
        thread::spawn(move || accept(listener.incoming(), &shared, connect));
        Ok(ProxyListener::Https { network, at })
    }

    pub(super) fn endpoint(&self) -> String {
        match self {
            ProxyListener::Unix(socket) => format!("unix://{}", socket.display()),
            ProxyListener::Https { at, .. } => format!("https://{at}"),
        }
    }

    /// Connects once to wake the listener thread, so that it can exit.
    pub(super) fn wake(&self) {
        match self {
            ProxyListener::Unix(socket) => {
                let _ = UnixStream::connect(socket);
                let _ = std::fs::remove_file(socket);
            }
            ProxyListener::Https { network, at } => {
                let _ = in_network(network, || Ok(TcpStream::connect(at)?));
            }
        }
    }
}

/// Serves each client on its own thread, until the proxy is dropped.
fn accept<S: Send + 'static>(
    clients: impl Iterator<Item = io::Result<S>>,
    shared: &Arc<Shared>,
    connect: impl Fn(S) -> io::Result<Connection> + Clone + Send + 'static,
) {
    for client in clients.filter_map(Result::ok) {
        if shared.ended.load(Ordering::Relaxed) {
            return;
        }
        let (shared, connect) = (Arc::clone(shared), connect.clone());
        thread::spawn(move || connect(client).and_then(|connection| connection.serve(&shared)));
    }
}
