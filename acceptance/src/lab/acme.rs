//! Runs the ACME server Pebble for a lab, with a DNS server that resolves every name to one address. Pebble validates
//! each challenge on port 80 or 443 of that address, as a public CA does.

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
    _servers: [Server; 2],
}

impl Lab {
    /// Starts an ACME server that resolves every name to `address`.
    pub fn acme(&self, address: &str) -> Result<Acme> {
        let dns = format!("{ADDRESS}:{DNS_PORT}");
        let options = format!(
            "-dns01={dns} -defaultIPv4={address} -defaultIPv6= -doh= -http01= -https01= -tlsalpn01= \
             -management=127.0.0.1:8055"
        );
        let options: Vec<&str> = options.split(' ').collect();
        let names = self.serve("pebble-challtestsrv", &options, &[], DNS_PORT)?;

        let config = json!({ "pebble": {
            "listenAddress": format!("{ADDRESS}:{PORT}"),
            "managementListenAddress": format!("{ADDRESS}:{MANAGEMENT_PORT}"),
            "certificate": self.public("server.crt"),
            "privateKey": self.public("server.key"),
            "httpPort": 80,
            "tlsPort": 443,
        } });
        let file = self.public("pebble.json");
        fs::write(&file, config.to_string())?;
        let options = ["-config", &file.to_string_lossy(), "-dnsserver", &dns];
        // By default Pebble sleeps and refuses requests at random.
        let steady = [("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_WFE_NONCEREJECT", "0")];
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
            _servers: [names, pebble],
        })
    }
}
