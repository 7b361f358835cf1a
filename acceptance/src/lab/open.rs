//! Prepares a fresh daemon for joining, as its operator or an IncusOS seed would: it listens on the network and trusts
//! a client.

use anyhow::{Context, Result};
use serde_json::json;

use super::{Incus, Member};
use crate::pair::ClientCertificate;

impl Member {
    /// Makes the daemon listen on the member's address and trust the certificate `operator`. On Incus 7.0 this uses a
    /// preseed, as IncusOS does. On 6.0 it sends API requests, because a 6.0 preseed can't hold certificates.
    pub fn open_to(&self, operator: &ClientCertificate) -> Result<()> {
        let address = format!("{}:8443", self.address());
        let config = json!({ "core.https_address": address });
        let opening = || format!("opening {} to its operator", self.name());
        match self.incus() {
            Incus::V7 | Incus::Os | Incus::Vms => self.preseed(&json!({
                "config": config,
                "certificates": [{ "name": "operator", "type": "client", "certificate": operator.certificate }],
            })),
            Incus::V6 => {
                let observer = self.observer();
                let body = json!({ "config": config });
                let told = observer.request("PATCH", "/1.0", Some(&body));
                told.and_then(|_| operator.add_to(&observer))
            }
        }
        .with_context(opening)
    }
}
