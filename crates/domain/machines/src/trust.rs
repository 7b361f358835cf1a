//! Manages the client certificates that the cluster trusts, as a `homelab_trust` declares them.
//!
//! An apply first adds the declared certificates to the `TrustRecord`, then trusts them, and revokes the retired (no
//! longer declared) ones last. So it is safe to interrupt at any request: every key that worked before still works, or
//! its replacement does.

pub mod check;
pub mod declared;
pub mod outdated;
pub mod step;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::store::trust::TrustKind;
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

/// The certificates that the cluster trusts now. The provider saves this for the next plan.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedTrust {
    /// The trust store of Incus, by fingerprint.
    pub store: BTreeMap<String, StoreEntry>,
    /// For each reachable member with a fallback listener, the fingerprints that the listener trusts. IncusOS starts
    /// that listener if Incus fails.
    pub fallback: BTreeMap<String, BTreeSet<String>>,
    /// The members that are not online.
    pub offline: BTreeSet<String>,
    /// The members that may have missed a change of the trust store.
    #[serde(default)]
    pub outdated: BTreeSet<String>,
    /// The fingerprint of the certificate with which the provider connects.
    pub in_use: Option<String>,
    pub at: Moment,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreEntry {
    pub name: String,
    pub kind: TrustKind,
    pub is_restricted: bool,
}
