//! The observed state of the machine at a member's declared address, before or after it joins.

use std::collections::BTreeSet;

use super::Version;

/// The result of contacting the machine at the declared address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Candidate {
    /// The machine is unreachable. Holds the error message.
    Unreachable(String),
    /// The machine doesn't trust the provider, so only its certificate is visible.
    Untrusting {
        /// The SHA-256 of the machine's certificate.
        fingerprint: String,
    },
    /// The machine can't read its database. It is joining, is stuck in a join, was removed without noticing, or its
    /// cluster has no quorum.
    NoDatabase {
        /// The SHA-256 of the machine's certificate.
        fingerprint: String,
        /// The error that the machine returns.
        why: String,
    },
    /// The machine trusts the provider.
    Trusting(Box<Server>),
}

impl Candidate {
    /// Returns the fingerprint of the machine's certificate, unless the machine is unreachable.
    pub fn fingerprint(&self) -> Option<&str> {
        match self {
            Candidate::Unreachable(_) => None,
            Candidate::Untrusting { fingerprint } | Candidate::NoDatabase { fingerprint, .. } => {
                Some(fingerprint)
            }
            Candidate::Trusting(server) => Some(&server.fingerprint),
        }
    }
}

/// An Incus server, read directly and not through the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Server {
    /// The SHA-256 of the certificate that the server presents: its own, or the cluster's once it has joined.
    pub fingerprint: String,
    /// The member name in a cluster, otherwise the hostname.
    pub name: String,
    pub version: Version,
    pub system: System,
    pub clustered: bool,
    /// Whether a bootstrap or join operation is running on the server.
    pub busy: bool,
    /// `cluster.https_address`. If a standalone server has this key, an earlier join attempt or the user has set it.
    pub cluster_address: Option<String>,
    /// `core.https_address`.
    pub https_address: Option<String>,
    /// Whether `cluster.join_token_expiry` is set.
    pub has_token_expiry: bool,
    pub pools: BTreeSet<String>,
    /// The managed networks.
    pub networks: BTreeSet<String>,
    /// The custom volumes, as `pool/name`.
    pub volumes: BTreeSet<String>,
    pub instances: BTreeSet<String>,
}

/// The operating system of a server.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum System {
    /// An existing Linux installation.
    #[default]
    Other,
    IncusOs {
        /// Whether IncusOS has finished applying its seed.
        initialized: bool,
    },
}
