//! Debian's NATS server on a lab's LAN, and a client that speaks its protocol by hand.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use serde_json::{Value, json};

use super::mirror::Server;
use super::registry::ADDRESS;
use super::{Incus, Lab, enter};
use crate::{http, process};

const PORT: u16 = 4222;

/// Puts the files where the module `nats` has them.
const START: &str = r#"
mkdir -p /etc/nats /data "$1/nats"
cp "$1/server.crt" "$1/server.key" /etc/nats
mount --bind "$1/nats" /data
exec nats-server --config "$1/nats.conf"
"#;

/// The running server. Dropping this kills it, and keeps its data.
#[derive(Debug)]
pub struct Nats {
    _server: Server,
    network: PathBuf,
    authority: PathBuf,
}

pub struct NatsClient {
    stream: BufReader<StreamOwned<ClientConnection, TcpStream>>,
    inbox: String,
}

pub struct Message {
    pub subject: String,
    pub reply: Option<String>,
    headers: String,
    pub payload: Vec<u8>,
}

impl Lab {
    /// The folder with the data of the NATS server.
    pub fn nats_data(&self) -> PathBuf {
        self.public("nats")
    }

    /// Starts the server with a configuration of the module `nats`, and with the variables that it refers to.
    pub fn nats(&self, config: &str, variables: &[(String, String)]) -> Result<Nats> {
        std::fs::write(self.public("nats.conf"), config)?;
        let place = self.helpers_place()?;
        let mut command = enter::enter(place, Incus::V7.rootfs());
        command
            .args(["sh", "-ec", START, "sh"])
            .arg(self.public(""))
            .envs(variables.iter().cloned());
        Ok(Nats {
            _server: self.serve_by("nats", &mut command, PORT)?,
            network: Path::new("/run/netns").join(&place.namespace),
            authority: self.public("ca.crt"),
        })
    }
}

impl Nats {
    pub fn url() -> String {
        format!("tls://{ADDRESS}:{PORT}")
    }

    pub fn connect(&self, user: &str, password: &str) -> Result<NatsClient> {
        let tcp = process::in_network(&self.network, || Ok(TcpStream::connect((ADDRESS, PORT))?))?;
        tcp.set_read_timeout(Some(Duration::from_secs(60)))?;
        tcp.set_nodelay(true)?;
        // The server sends nothing after this line until TLS has begun.
        BufReader::new(&tcp).read_line(&mut String::new())?;
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(&self.authority)?)?;
        let builder = ClientConfig::builder_with_provider(Arc::new(
            rustls::crypto::aws_lc_rs::default_provider(),
        ));
        let config = builder
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        // The device `pi` may answer here, as the server does.
        let inbox = format!("_INBOX.{user}.{}.from.pi", tcp.local_addr()?.port());
        let stream = StreamOwned::new(
            ClientConnection::new(Arc::new(config), ADDRESS.try_into()?)?,
            tcp,
        );
        let mut client = NatsClient {
            stream: BufReader::new(stream),
            inbox,
        };
        let login = json!({ "user": user, "pass": password, "verbose": false, "headers": true, "no_responders": true, "protocol": 1 });
        client.send(format!("CONNECT {login}\r\n").as_bytes())?;
        client.subscribe(&client.inbox.clone())?;
        Ok(client)
    }

    /// Returns how many messages the server has got from a user's connections.
    pub fn messages_from(&self, user: &str) -> Result<u64> {
        let (_, body) = process::in_network(&self.network, || {
            Ok(http::ask(
                TcpStream::connect("127.0.0.1:8222")?,
                ("GET", &format!("/connz?user={user}")),
                &[],
                &[],
            )?)
        })?;
        let answer: Value = serde_json::from_slice(&body)?;
        answer["connections"][0]["in_msgs"]
            .as_u64()
            .with_context(|| format!("{user} is not connected"))
    }
}

impl NatsClient {
    fn send(&mut self, bytes: &[u8]) -> Result<()> {
        Ok(self.stream.get_mut().write_all(bytes)?)
    }

    pub fn subscribe(&mut self, subject: &str) -> Result<()> {
        self.send(format!("SUB {subject} {subject}\r\n").as_bytes())
    }

    /// `reply` may be empty.
    pub fn publish(&mut self, subject: &str, reply: &str, payload: &str) -> Result<()> {
        self.send(format!("PUB {subject} {reply} {}\r\n{payload}\r\n", payload.len()).as_bytes())
    }

    pub fn request(&mut self, subject: &str, payload: &str) -> Result<Message> {
        self.publish(subject, &self.inbox.clone(), payload)?;
        self.receive()
    }

    /// Returns the next message. An error of the server, such as a missing right, is an error here.
    pub fn receive(&mut self) -> Result<Message> {
        loop {
            let mut line = String::new();
            self.stream.read_line(&mut line)?;
            let (subject, reply, headers, total) = match Vec::from_iter(line.split_whitespace())[..]
            {
                ["MSG", subject, _, ref reply @ .., total] => (
                    subject,
                    reply.first().map(|one| (*one).to_owned()),
                    0,
                    total.parse::<usize>()?,
                ),
                ["HMSG", subject, _, ref reply @ .., headers, total] => (
                    subject,
                    reply.first().map(|one| (*one).to_owned()),
                    headers.parse()?,
                    total.parse()?,
                ),
                ["PING"] => {
                    self.send(b"PONG\r\n")?;
                    continue;
                }
                ["INFO", ..] => continue,
                _ => bail!("NATS says {line:?}"),
            };
            let mut bytes = vec![0; total + "\r\n".len()];
            self.stream.read_exact(&mut bytes)?;
            let (payload, headers) = (
                bytes[headers..total].to_vec(),
                String::from_utf8_lossy(&bytes[..headers]).into_owned(),
            );
            return Ok(Message {
                subject: subject.to_owned(),
                reply,
                headers,
                payload,
            });
        }
    }
}

impl Message {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }

    /// Returns null for a message without JSON, such as the answer for a missing key.
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.payload).unwrap_or_default()
    }
}
