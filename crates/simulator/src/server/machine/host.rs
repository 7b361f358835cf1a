//! The state that a machine keeps outside the Incus database: its OS, local settings and disk. The simulated IncusOS
//! responses are based on the IncusOS source code, and were not checked against a real machine.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::super::answer::{Answer, ApiError, HandlerResult};
use super::{Certificate, JoinStage};

/// The state of a machine. Tests may change any public field.
pub struct Host {
    pub system: System,
    pub version: &'static str,
    pub extensions: Vec<&'static str>,
    /// The certificate that the machine presents until it joins a cluster.
    pub certificate: Certificate,
    /// The member-specific server settings.
    pub config: BTreeMap<String, String>,
    /// The ZFS datasets that already hold data. A join fails if a storage pool's `source` is one of them.
    pub datasets: BTreeSet<String>,
    /// Whether the machine trusts all clients. Otherwise it trusts none.
    pub trusts_clients: bool,
    /// Whether the database is reachable.
    pub has_database: bool,
    /// Whether the daemon still holds the volume `logs` open, which lasts until the daemon restarts.
    pub holds_logs: bool,
    /// Whether requests for join tokens succeed.
    pub creates_tokens: bool,
    /// The stage at which joins fail, if any.
    pub join_fails_at: Option<JoinStage>,
    /// The requests that the simulator has no route for.
    pub unknown_requests: Vec<String>,
    pub(super) is_on: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum System {
    IncusOs {
        /// The name of the IncusOS application that provides Incus.
        application: &'static str,
        /// Whether IncusOS has finished applying its seed.
        initialized: bool,
    },
    /// A Linux other than IncusOS.
    Linux,
}

impl System {
    /// Returns IncusOS with the application `incus`.
    pub fn incusos(initialized: bool) -> Self {
        Self::IncusOs {
            application: "incus",
            initialized,
        }
    }
}

impl Host {
    pub(super) fn new(address: &str) -> Self {
        Self {
            system: System::incusos(true),
            version: "7.0.1",
            extensions: vec!["daemon_storage_logs", "instance_oci"],
            certificate: Certificate::generate(),
            config: [("core.https_address".to_owned(), address.to_owned())].into(),
            datasets: BTreeSet::new(),
            trusts_clients: true,
            has_database: true,
            holds_logs: false,
            creates_tokens: true,
            join_fails_at: None,
            unknown_requests: Vec::new(),
            is_on: true,
        }
    }

    /// Sets a server setting without validation.
    pub fn set(&mut self, key: &str, value: &str) {
        self.config.insert(key.to_owned(), value.to_owned());
    }

    /// Adds this machine's settings, certificate and version to the `GET /1.0` response.
    pub(in super::super) fn describe(&self, server: &mut Value, of_cluster: Option<&Certificate>) {
        for (key, value) in &self.config {
            server["config"][key] = json!(value);
        }
        server["api_extensions"] = json!(self.extensions);
        let certificate = of_cluster.unwrap_or(&self.certificate);
        let environment = &mut server["environment"];
        environment["certificate"] = json!(certificate.pem);
        environment["certificate_fingerprint"] = json!(certificate.fingerprint);
        environment["server_version"] = json!(self.version);
        if self.system != System::Linux {
            environment["os_name"] = json!("IncusOS");
        }
    }

    /// Handles `GET /os/1.0/applications/NAME`. Incus 7 forwards it to IncusOS; Incus 6.0 returns 404.
    pub(super) fn application(&self, name: &str) -> HandlerResult {
        match self.system {
            System::IncusOs {
                application,
                initialized,
            } if application == name => Ok(Answer::sync(
                &json!({ "config": {}, "state": { "is_primary": true, "initialized": initialized } }),
            )),
            System::Linux if !self.version.starts_with("6.0.") => {
                Err(ApiError::new(400, "System isn't running IncusOS"))
            }
            _ => Err(ApiError::new(404, "Not Found")),
        }
    }
}

/// Returns the `GET /1.0` response for an untrusted client.
pub(super) fn untrusted() -> Answer {
    Answer::sync(&json!({ "auth": "untrusted", "api_version": "1.0", "auth_methods": ["tls"] }))
}
