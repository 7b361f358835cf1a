//! The datagrams with which a person releases the leases of a member whose voters are off.
//!
//! Incus answers nothing without a quorum. So `homelabctl` broadcasts on the LAN, and signs a challenge of the agent with a
//! certificate that the cluster trusts.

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
    /// The fingerprint of the person's certificate.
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
    /// Empty if no unit waits for voters.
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
