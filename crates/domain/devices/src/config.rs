//! The settings of a device (a machine outside the cluster that runs apps with Podman): its config file, its paths, and
//! how it reaches the NATS server.

use core::time::Duration;
use std::path::PathBuf;

use domain_spec::app::health::milliseconds;
use domain_spec::app::secret::Secret;
use domain_spec::value::certificate;
use serde::{Deserialize, Serialize};

pub const CONFIG_FILE: &str = "/etc/homelab-device/config.json";

/// The program that the package installs. The updater always runs from it.
pub const INSTALLED_PROGRAM: &str = "/usr/bin/homelab-device";

/// The home of the agent's user, in which the agent leaves its requests to the updater.
pub const AGENT_FOLDER: &str = "/var/lib/homelab-device";
pub const REQUEST_FILE: &str = "upgrade.json";

/// Only root can write here. The service runs the link [`CURRENT_LINK`].
pub const UPDATER_FOLDER: &str = "/var/lib/homelab-device-updater";
pub const CURRENT_LINK: &str = "current";

pub const SERVICE: &str = "homelab-device.service";

/// The user that the module `nats` creates for operators.
pub const ADMIN: &str = "admin";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Server {
    pub url: String,
    /// In PEM form. If unset, the machine's trust store applies.
    pub ca_certificate: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    pub user: String,
    pub password: Secret,
}

/// The config file of a device. Unknown fields are ignored, because the updater may be older than the device's agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    pub name: String,
    pub server: Server,
    pub podman_socket: PathBuf,
    pub allow_exec: bool,
    /// The interval of the periodic reads from the server, and of the heartbeats.
    #[serde(with = "milliseconds")]
    pub resync_interval: Duration,
}

impl Login {
    /// Drops the line break that a file or `echo` adds to a password.
    pub fn new(user: &str, password: &str) -> Self {
        Self {
            user: user.to_owned(),
            password: Secret::new(domain_spec::value::line::trim(password)),
        }
    }

    pub fn of_device(device: &str, password: &str) -> Self {
        Self::new(&format!("device-{device}"), password)
    }
}

/// Validates the URL of a NATS server. The error omits the input, which may hold a password.
pub fn check_url(url: &str) -> Result<(), &'static str> {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || ".-:[]".contains(letter);
    let has_port = |rest: &str| match rest.rsplit_once(':') {
        Some((host, port)) if !rest.ends_with(']') => {
            !host.is_empty() && port.parse::<u16>().is_ok()
        }
        _ => !rest.is_empty(),
    };
    match url
        .strip_prefix("tls://")
        .or_else(|| url.strip_prefix("nats://"))
    {
        Some(rest) if rest.chars().all(is_plain) && has_port(rest) => Ok(()),
        _ => Err("Expected a URL such as \"tls://nats.example.net:4222\", without a login"),
    }
}

/// Returns the DER bytes of each certificate.
pub fn parse_authorities(pem: &str) -> Result<Vec<Vec<u8>>, String> {
    certificate::parse_all(pem).map_err(|error| format!("The text {error}"))
}
