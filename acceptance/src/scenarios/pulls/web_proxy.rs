//! A test HTTP proxy with a password, for `HTTPS_PROXY`. It forwards only to the lab's registry. The registry speaks
//! plain HTTP, so the proxy terminates the TLS of a tunnel itself.

use std::io::{BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};

use crate::http::{self, Head};
use crate::process::in_network;

/// A running proxy. Dropping this stops it.
pub(super) struct WebProxy {
    pub(super) address: SocketAddr,
    /// The certificate that the proxy presents for the registry, in PEM form.
    pub(super) certificate: String,
    shared: Arc<Shared>,
}

struct Shared {
    registry: SocketAddr,
    authorization: String,
    tls: Arc<ServerConfig>,
    requests: Mutex<Vec<String>>,
    is_stopped: AtomicBool,
}

impl WebProxy {
    /// Listens on the loopback of a network namespace. `login` is `user:password`.
    pub(super) fn start(namespace: &str, registry: SocketAddr, login: &str) -> Result<WebProxy> {
        let network = Path::new("/run/netns").join(namespace);
        let listener = in_network(&network, || Ok(TcpListener::bind("127.0.0.1:0")?))?;
        listener.set_nonblocking(true)?;
        let pair = rcgen::generate_simple_self_signed([registry.ip().to_string()])?;
        let key = PrivatePkcs8KeyDer::from(pair.signing_key.serialize_der());
        let tls = ServerConfig::builder_with_provider(Arc::new(default_provider()))
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(vec![pair.cert.der().clone()], key.into())?;
        let shared = Arc::new(Shared {
            registry,
            authorization: format!("Basic {}", STANDARD.encode(login)),
            tls: Arc::new(tls),
            requests: Mutex::default(),
            is_stopped: AtomicBool::new(false),
        });
        let proxy = WebProxy {
            address: listener.local_addr()?,
            certificate: pair.cert.pem(),
            shared: Arc::clone(&shared),
        };
        thread::spawn(move || {
            while !shared.is_stopped.load(Ordering::Relaxed) {
                let Ok((client, _)) = listener.accept() else {
                    thread::sleep(Duration::from_millis(10));
                    continue;
                };
                if let Err(error) = in_network(&network, || shared.serve(client)) {
                    shared.note(format!("failed: {error:#}"));
                }
            }
        });
        Ok(proxy)
    }

    /// Returns the requests forwarded since the last call, as `METHOD target`.
    pub(super) fn take_requests(&self) -> Vec<String> {
        let requests = self.shared.requests.lock();
        std::mem::take(&mut requests.unwrap_or_else(PoisonError::into_inner))
    }
}

impl Drop for WebProxy {
    fn drop(&mut self) {
        self.shared.is_stopped.store(true, Ordering::Relaxed);
    }
}

impl Shared {
    fn serve(&self, mut client: TcpStream) -> Result<()> {
        client.set_read_timeout(Some(Duration::from_secs(30)))?;
        let head = read_head(&mut client)?;
        if head.header("proxy-authorization") != Some(&self.authorization) {
            let refusal = "HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n";
            return Ok(client.write_all(refusal.as_bytes())?);
        }
        self.note(format!("{} {}", head.method(), head.target()));
        if head.method() != "CONNECT" {
            let path = head
                .target()
                .strip_prefix(&format!("http://{}", self.registry));
            return self.forward(&head, path.context("not for the registry")?, client);
        }
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
        let mut client = StreamOwned::new(ServerConnection::new(Arc::clone(&self.tls))?, client);
        let head = read_head(&mut client)?;
        let has_leaked = head.header("proxy-authorization").is_some();
        ensure!(!has_leaked, "the registry got the password of the proxy");
        self.forward(&head, head.target(), client)
    }

    fn forward(&self, head: &Head, path: &str, mut client: impl Write) -> Result<()> {
        let accept = [("Accept", head.header("accept").unwrap_or("*/*"))];
        let registry = TcpStream::connect(self.registry)?;
        let (answer, content) = http::ask(registry, (head.method(), path), &accept, &[])?;
        client.write_all(&[answer.raw(), &content].concat())?;
        Ok(client.flush()?)
    }

    fn note(&self, request: String) {
        let requests = self.requests.lock();
        requests
            .unwrap_or_else(PoisonError::into_inner)
            .push(request);
    }
}

/// Reads a request head. A temporary buffer is safe, because the client sends no body and waits for the response.
fn read_head(client: impl Read) -> Result<Head> {
    Head::read(&mut BufReader::new(client))?.context("no request came")
}
