//! The record of the certificates that a `homelab_trust` manages.

use core::fmt;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::store::record::{IfUnreadable, Record, UnknownFields};

#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum TrustKind {
    Client,
    /// A cluster member.
    Server,
    Metrics,
}

impl TrustKind {
    /// Parses the `type` of an entry.
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "client" => Some(Self::Client),
            "server" => Some(Self::Server),
            "metrics" => Some(Self::Metrics),
            _ => None,
        }
    }
}

/// The certificates of a declaration, by their SHA-256 fingerprint.
pub type Certificates = BTreeMap<String, Managed>;

/// What a certificate is for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Purpose {
    BreakGlass,
    /// Only machines that have not joined yet trust this certificate. It is recorded so that a later apply can revoke
    /// it.
    Joiner,
    Client(String),
    Metrics(String),
}

impl Purpose {
    /// Returns the name and the type of its entry in the trust store; `None` if the cluster must not get one.
    pub fn entry(&self) -> Option<(&str, TrustKind)> {
        match self {
            Purpose::BreakGlass => Some(("break-glass", TrustKind::Client)),
            Purpose::Joiner => None,
            Purpose::Client(name) => Some((name, TrustKind::Client)),
            Purpose::Metrics(name) => Some((name, TrustKind::Metrics)),
        }
    }

    /// Whether install seeds contain such a certificate. A machine installed from an old seed can reintroduce it at any
    /// time.
    fn is_in_seeds(&self) -> bool {
        matches!(self, Purpose::BreakGlass | Purpose::Joiner)
    }
}

impl fmt::Display for Purpose {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Purpose::BreakGlass => write!(formatter, "break-glass certificate"),
            Purpose::Joiner => write!(formatter, "joiner certificate"),
            Purpose::Client(name) => write!(formatter, "client certificate {name}"),
            Purpose::Metrics(name) => write!(formatter, "metrics certificate {name}"),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Managed {
    pub purpose: Purpose,
    pub pem: String,
}

/// The certificates that the provider manages. It removes no others.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrustRecord {
    /// The random id of the configuration that has the resource.
    pub owner: String,
    /// Whether an apply has finished. Until then, any create may take the record over.
    pub is_created: bool,
    pub declared: Certificates,
    /// The certificates of earlier declarations that may still be trusted somewhere.
    pub retired: Certificates,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for TrustRecord {
    const PROFILE: &'static str = "trust";
    const KEY: &'static str = "user.homelab-ops.trust";
    /// If the record is unreadable, `homelab_trust` also refuses to change anything.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Report;
    type Subject = ();
}

impl TrustRecord {
    /// Returns the record for a new declaration. Certificates that are no longer declared move to `retired`.
    #[must_use]
    pub fn declaring(&self, declared: &Certificates) -> Self {
        let mut retired = self.retired.clone();
        retired.extend(self.declared.clone());
        retired.retain(|fingerprint, _| !declared.contains_key(fingerprint));
        Self {
            declared: declared.clone(),
            retired,
            ..self.clone()
        }
    }

    /// Returns the record after an apply has executed its steps. `kept` lists the retired certificates that stay.
    #[must_use]
    pub fn finished(mut self, kept: &BTreeSet<&str>) -> Self {
        self.retired.retain(|fingerprint, one| {
            one.purpose.is_in_seeds() || kept.contains(fingerprint.as_str())
        });
        self.is_created = true;
        self
    }

    /// Returns the fingerprint of the declared break-glass certificate.
    pub fn break_glass(&self) -> Option<&str> {
        let mut all = self.declared.iter();
        let found = all.find(|(_, one)| one.purpose == Purpose::BreakGlass);
        found.map(|(fingerprint, _)| fingerprint.as_str())
    }
}

/// The members that were offline during a change of the trust store.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct OutdatedMembers(pub BTreeSet<String>);

impl Record for OutdatedMembers {
    const PROFILE: &'static str = "trust-outdated";
    const KEY: &'static str = "user.homelab-ops.trust-outdated";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Report;
    type Subject = ();
}
