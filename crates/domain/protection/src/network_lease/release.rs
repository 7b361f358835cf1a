//! The UDP messages with which the user releases a member's network leases. A member normally needs a majority of the
//! agents to renew its leases. If most members are off, a release lets it renew them alone.
//!
//! Incus answers no request without a quorum. So `homelabctl` broadcasts on the LAN, and signs the agent's challenge
//! with a certificate that the cluster trusts.

use domain_fleet::unit::Unit;
use serde::{Deserialize, Serialize};

/// The UDP port of the broadcasts.
pub const PORT: u16 = 8443;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    pub fleet_project: String,
    pub member: String,
    /// `None` asks for a challenge.
    pub proof: Option<Proof>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    pub challenge: u64,
    /// The fingerprint of the user's certificate.
    pub fingerprint: String,
    /// The signature of [`Request::text_to_sign`].
    pub signature: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reply {
    Challenge(u64),
    /// The certificate has no full access to the cluster, or the signature is wrong.
    Untrusted,
    /// The units whose leases were released. Empty if no unit was waiting for voters.
    Released(Vec<Unit>),
}

impl Request {
    pub fn text_to_sign(&self, challenge: u64) -> String {
        format!(
            "homelab: release the leases of {:?} in {:?}, challenge {challenge}",
            self.member, self.fleet_project
        )
    }
}
