//! Runs the ACME server Pebble for a lab, with a DNS server that resolves every name to one address. Pebble validates
//! each challenge on port 80 or 443 of that address, as a public CA does. For the DNS challenge, it asks the DNS
//! server Knot, which takes updates as in RFC 2136.

use std::fs;
use std::path::PathBuf;

use anyhow::Result;
use serde_json::json;

use super::Lab;
use super::mirror::Server;
use super::registry::ADDRESS;
use crate::process::{run, tool};

const PORT: u16 = 14000;
const MANAGEMENT_PORT: u16 = 15000;
const DNS_PORT: u16 = 8053;

/// Pebble and its DNS server. Dropping this stops both.
#[derive(Debug)]
pub struct Acme {
    /// The URL of the ACME directory.
    pub directory: String,
    /// The root certificate that verifies Pebble's own HTTPS endpoint.
    pub server_root: PathBuf,
    /// The root certificate that verifies the certificates that Pebble issues.
    pub issuer_root: PathBuf,
    _pebble: Server,
    names: Option<Server>,
}

impl Acme {
    /// The key for updates of the zone `example.org`, with the name `lab` and the algorithm HMAC-SHA256.
    pub const UPDATE_KEY: &str = "bGFiLWtleS1mb3ItdXBkYXRlcy1vZi10aGUtem9uZSE=";

    /// Returns the address and the port of the DNS server.
    pub fn name_server() -> String {
        format!("{ADDRESS}:{DNS_PORT}")
    }

    pub fn stop_name_server(&mut self) {
        self.names = None;
    }
}

impl Lab {
    /// Starts an ACME server that resolves every name to `address`.
    pub fn acme(&self, address: &str) -> Result<Acme> {
        let dns = Acme::name_server();
        let options = format!(
            "-dns01={dns} -defaultIPv4={address} -defaultIPv6= -doh= -http01= -https01= -tlsalpn01= \
             -management=127.0.0.1:8055"
        );
        let options: Vec<&str> = options.split(' ').collect();
        let names = self.serve("pebble-challtestsrv", &options, &[], DNS_PORT)?;
        self.pebble(names, 90)
    }

    /// Starts an ACME server for the DNS challenge in the zone `example.org`. Its certificates last for `days`.
    pub fn acme_with_zone(&self, days: u64) -> Result<Acme> {
        let folder = self.public("knot");
        fs::create_dir_all(&folder)?;
        let zone = format!("@ 60 SOA ns admin 1 60 60 600 1\n@ 60 NS ns\nns 60 A {ADDRESS}\n");
        fs::write(folder.join("example.org.zone"), zone)?;
        let (at, key) = (folder.display(), Acme::UPDATE_KEY);
        let config = format!(
            "server:\n  rundir: {at}\n  listen: {ADDRESS}@{DNS_PORT}\ndatabase:\n  storage: {at}\n\
             key:\n  - id: lab\n    algorithm: hmac-sha256\n    secret: {key}\n\
             acl:\n  - id: update\n    key: lab\n    action: update\n\
             zone:\n  - domain: example.org\n    storage: {at}\n    acl: update\n"
        );
        let file = folder.join("knot.conf");
        fs::write(&file, config)?;
        let names = self.serve("knotd", &["-c", &file.to_string_lossy()], &[], DNS_PORT)?;
        self.pebble(names, days)
    }

    fn pebble(&self, names: Server, days: u64) -> Result<Acme> {
        let dns = Acme::name_server();
        let config = json!({ "pebble": {
            "listenAddress": format!("{ADDRESS}:{PORT}"),
            "managementListenAddress": format!("{ADDRESS}:{MANAGEMENT_PORT}"),
            "certificate": self.public("server.crt"),
            "privateKey": self.public("server.key"),
            "httpPort": 80,
            "tlsPort": 443,
            "certificateValidityPeriod": days * 24 * 3600,
        } });
        let file = self.public("pebble.json");
        fs::write(&file, config.to_string())?;
        let options = ["-config", &file.to_string_lossy(), "-dnsserver", &dns];
        // By default Pebble sleeps, refuses requests and skips challenges at random.
        let steady = [
            ("PEBBLE_AUTHZREUSE", "0"),
            ("PEBBLE_VA_NOSLEEP", "1"),
            ("PEBBLE_WFE_NONCEREJECT", "0"),
        ];
        let pebble = self.serve("pebble", &options, &steady, PORT)?;

        let issuer_root = self.public("pebble.crt");
        let url = format!("https://{ADDRESS}:{MANAGEMENT_PORT}/roots/0");
        let mut curl = tool("sh", &[]);
        curl.arg(self.enter_script())
            .args(["curl", "-fsS", "--noproxy", "*", &url])
            .args(["--retry", "5", "--retry-connrefused", "--cacert"])
            .arg(self.public("ca.crt"));
        fs::write(&issuer_root, run(&mut curl)?)?;
        Ok(Acme {
            directory: format!("https://{ADDRESS}:{PORT}/dir"),
            server_root: self.public("ca.crt"),
            issuer_root,
            _pebble: pebble,
            names: Some(names),
        })
    }
}
