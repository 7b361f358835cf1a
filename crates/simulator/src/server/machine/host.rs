//! What a machine keeps outside of the database: its system, its own settings, its disk.
//!
//! The answers of IncusOS follow its sources, because no lab runs it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::super::answer::{Answer, Refusal, Told};
use super::{Certificate, JoinStage};

/// The state of a machine. Tests change it as they like.
pub struct Host {
    /// What Incus runs on.
    pub system: System,
    /// The version of Incus.
    pub version: &'static str,
    /// Its API extensions.
    pub extensions: Vec<&'static str>,
    /// The certificate that it shows until it is a member.
    pub certificate: Certificate,
    /// The server settings that differ between members.
    pub config: BTreeMap<String, String>,
    /// The datasets that are not empty.
    pub datasets: BTreeSet<String>,
    /// Whether it trusts all clients or none.
    pub trusts_clients: bool,
    /// Whether it reaches its database.
    pub has_database: bool,
    /// Whether the daemon still uses the volume `logs`, as it does until its next start.
    pub holds_logs: bool,
    /// Whether it can create join tokens.
    pub creates_tokens: bool,
    /// Where its joins fail.
    pub join_fails_at: Option<JoinStage>,
    /// The requests that the simulator could not answer.
    pub unknown_requests: Vec<String>,
    pub(super) is_on: bool,
}

/// What Incus runs on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum System {
    /// IncusOS.
    IncusOs {
        /// The name of its Incus application.
        application: &'static str,
        /// Whether it has applied all of its seed.
        initialized: bool,
    },
    /// Any other Linux.
    Linux,
}

impl System {
    /// IncusOS with the usual application.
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

    /// Sets a server setting without any check.
    pub fn set(&mut self, key: &str, value: &str) {
        self.config.insert(key.to_owned(), value.to_owned());
    }

    /// Adds what this machine says in the answer to `GET /1.0`.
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

    /// Incus 7 passes this request on to IncusOS. Incus 6.0 does not know it.
    pub(super) fn application(&self, name: &str) -> Told {
        match self.system {
            System::IncusOs {
                application,
                initialized,
            } if application == name => Ok(Answer::sync(
                &json!({ "config": {}, "state": { "is_primary": true, "initialized": initialized } }),
            )),
            System::Linux if !self.version.starts_with("6.0.") => {
                Err(Refusal::new(400, "System isn't running IncusOS"))
            }
            _ => Err(Refusal::new(404, "Not Found")),
        }
    }
}

/// The answer to `GET /1.0` for a client that the machine does not trust.
pub(super) fn untrusted() -> Answer {
    Answer::sync(&json!({ "auth": "untrusted", "api_version": "1.0", "auth_methods": ["tls"] }))
}
