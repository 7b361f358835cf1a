//! Runs ntfy on a lab's LAN, over HTTPS and under a name, as a public receiver of notifications would be.

use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use serde_json::Value;

use super::mirror::{NTFY_HOST, Server};
use super::registry::ADDRESS;
use super::{Lab, enter};
use crate::tofu::repository;
use crate::{http, process};

/// Tests read the messages on the first port. The second one has TLS.
const PORTS: [u16; 2] = [2586, 2587];

/// The running server. Dropping this kills it, and keeps its messages.
#[derive(Debug)]
pub struct Ntfy {
    _server: Server,
    network: PathBuf,
}

impl Ntfy {
    pub fn program() -> PathBuf {
        repository().join("target/tools/bin/ntfy")
    }

    pub fn url(topic: &str) -> String {
        format!("https://{NTFY_HOST}:{}/{topic}", PORTS[1])
    }

    /// Returns the messages of a topic, oldest first.
    pub fn messages(&self, topic: &str) -> Result<Vec<Value>> {
        let path = format!("/{topic}/json?poll=1");
        let (head, body) = process::in_network(&self.network, || {
            Ok(http::ask(
                TcpStream::connect((ADDRESS, PORTS[0]))?,
                ("GET", &path),
                &[],
                &[],
            )?)
        })?;
        ensure!(head.status() == 200, "ntfy has answered {}", head.status());
        Ok(serde_json::Deserializer::from_slice(&body)
            .into_iter()
            .collect::<Result<_, _>>()?)
    }
}

impl Lab {
    /// Returns the certificate of the authority that has signed those of the helper servers.
    pub fn authority(&self) -> Result<String> {
        Ok(fs::read_to_string(self.public("ca.crt"))?)
    }

    pub fn ntfy(&self) -> Result<Ntfy> {
        let place = self.helpers_place()?;
        let mut command = enter::enter(place, None);
        command
            .arg(Ntfy::program())
            .args(["serve", "--visitor-request-limit-exempt-hosts=10.99.0.0/24"]);
        command.args([
            format!("--listen-http={ADDRESS}:{}", PORTS[0]),
            format!("--listen-https={ADDRESS}:{}", PORTS[1]),
        ]);
        for (flag, file) in [
            ("--cert-file", "server.crt"),
            ("--key-file", "server.key"),
            ("--cache-file", "ntfy.db"),
        ] {
            command.arg(flag).arg(self.public(file));
        }
        Ok(Ntfy {
            _server: self.serve_by("ntfy", &mut command, PORTS[1])?,
            network: Path::new("/run/netns").join(&place.namespace),
        })
    }
}
