//! Generates client certificates for operators and metrics collectors.

use anyhow::Result;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rcgen::{CertificateParams, KeyPair, date_time_ymd};
use serde_json::json;

use crate::observer::Observer;

/// A self-signed certificate and its private key.
pub struct ClientCertificate {
    /// The certificate, in PEM form.
    pub certificate: String,
    /// The private key, in PEM form.
    pub key: String,
    der: String,
}

impl ClientCertificate {
    /// Generates a pair that is valid from 2020 until the start of the year `until`.
    pub fn new(until: i32) -> Result<ClientCertificate> {
        let mut params = CertificateParams::new(vec!["operator".to_owned()])?;
        params.not_before = date_time_ymd(2020, 1, 1);
        params.not_after = date_time_ymd(until, 1, 1);
        let key = KeyPair::generate()?;
        let made = params.self_signed(&key)?;
        Ok(ClientCertificate {
            certificate: made.pem(),
            key: key.serialize_pem(),
            der: STANDARD.encode(made.der()),
        })
    }

    /// Adds the certificate to a server's trust store as a client.
    pub fn add_to(&self, observer: &Observer) -> Result<()> {
        self.add_as(observer, "client", "operator")
    }

    /// Adds the certificate to a server's trust store with the type `kind`.
    pub fn add_as(&self, observer: &Observer, kind: &str, name: &str) -> Result<()> {
        let body = json!({ "type": kind, "name": name, "certificate": self.der });
        let added = observer.request("POST", "/1.0/certificates", Some(&body));
        added.map(drop)
    }
}

/// Omits the private key.
impl std::fmt::Debug for ClientCertificate {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Pair")
    }
}
