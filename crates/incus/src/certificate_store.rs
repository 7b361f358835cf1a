//! The trust store of a server or a cluster: `/1.0/certificates`.
//! When a server joins a cluster, the cluster's trust store replaces the server's trust store.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde::Deserialize;
use serde_json::json;

use crate::certificate::{Fingerprint, NoCertificate};
use crate::envelope;
use crate::lenient::null_as_empty;
use crate::request::{Request, path};

/// An entry of the trust store.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct TrustedCertificate {
    /// For a server certificate, the member name under which the server joined or tried to join.
    pub name: String,
    /// `client`, `server` or `metrics`.
    pub r#type: String,
    /// Whether the client is restricted to `projects`.
    pub restricted: bool,
    #[serde(deserialize_with = "null_as_empty")]
    pub projects: Vec<String>,
    /// The certificate, in PEM.
    pub certificate: String,
    /// The SHA-256 fingerprint in hexadecimal.
    pub fingerprint: String,
    pub description: String,
}

/// The access that a trusted certificate gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Full access.
    Client,
    /// Access to the metrics only.
    Metrics,
}

/// Lists the trusted certificates.
pub fn list() -> Request<Vec<TrustedCertificate>> {
    let doing = "listing the trusted certificates";
    Request::get(path(&["certificates"]), doing, envelope::list).recursive()
}

/// Adds a PEM certificate to the trust store. Incus reports a conflict if it is already trusted.
pub fn create(name: &str, kind: Kind, pem: &str) -> Result<Request<()>, NoCertificate> {
    let der = CertificateDer::from_pem_slice(pem.as_bytes()).map_err(|_| NoCertificate)?;
    let doing = format!("trusting certificate {name}");
    let kind = match kind {
        Kind::Client => "client",
        Kind::Metrics => "metrics",
    };
    let request = Request::post(path(&["certificates"]), doing, envelope::nothing);
    Ok(request.json(json!({
        "name": name,
        "type": kind,
        // Send base64 of the DER encoding, which all versions accept. Incus 6.0.4 rejects PEM.
        "certificate": STANDARD.encode(der),
    })))
}

/// Saves a trusted certificate unchanged. Each member that is online then loads the trust store again.
pub fn touch(fingerprint: &Fingerprint) -> Request<()> {
    let target = path(&["certificates", &fingerprint.to_string()]);
    Request::patch(target, "reloading the trust store", envelope::nothing).json(json!({}))
}

/// Removes a certificate from the trust store.
pub fn delete(fingerprint: &Fingerprint) -> Request<()> {
    let fingerprint = fingerprint.to_string();
    let doing = format!("removing certificate {fingerprint} from the trust store");
    Request::delete(
        path(&["certificates", &fingerprint]),
        doing,
        envelope::nothing,
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::envelope::tests::reply;
    use crate::request::Body;

    #[test]
    fn trusted_certificates_are_read() {
        assert_eq!(list().to_string(), "GET /1.0/certificates?recursion=1");
        let body = r#"{"type":"sync","metadata":[{"name":"m2","type":"server","restricted":false,
            "projects":null,"certificate":"PEM","fingerprint":"ab"}]}"#;
        let trusted = (list().read)(&reply(200, body)).expect("certificates");
        assert_eq!(
            (trusted[0].name.as_str(), trusted[0].r#type.as_str()),
            ("m2", "server")
        );
        let fingerprint = Fingerprint::of_der(b"abc");
        assert_eq!(
            delete(&fingerprint).to_string(),
            format!("DELETE /1.0/certificates/{fingerprint}")
        );
    }

    #[test]
    fn a_certificate_travels_as_base64_of_its_der_form() {
        let key = rcgen::KeyPair::generate().expect("a key");
        let names = rcgen::CertificateParams::new(["m2".to_owned()]).expect("names");
        let certificate = names.self_signed(&key).expect("a certificate");
        for (kind, written) in [(Kind::Metrics, "metrics"), (Kind::Client, "client")] {
            let request = create("m2-metrics", kind, &certificate.pem()).expect("a request");
            assert_eq!(request.to_string(), "POST /1.0/certificates");
            let body = json!({
                "name": "m2-metrics",
                "type": written,
                "certificate": STANDARD.encode(certificate.der()),
            });
            assert_eq!(request.body(), &Body::Json(body));
        }
        let none = create("x", Kind::Metrics, "hello");
        assert_eq!(none.expect_err("no certificate"), NoCertificate);
    }
}
