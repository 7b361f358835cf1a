//! Signs a text with a client certificate, for a receiver that has the trust store but can't ask Incus.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::SignatureScheme;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, UnixTime};
use x509_cert::certificate::{CertificateInner, Raw};
use x509_cert::der::Decode as _;

use crate::certificate::validity_error;
use crate::certificate_store::TrustedCertificate;
use crate::identity::Identity;
use crate::tls::crypto;

const SCHEMES: [SignatureScheme; 5] = [
    SignatureScheme::ECDSA_NISTP256_SHA256,
    SignatureScheme::ECDSA_NISTP384_SHA384,
    SignatureScheme::ECDSA_NISTP521_SHA512,
    SignatureScheme::ED25519,
    SignatureScheme::RSA_PSS_SHA256,
];

impl Identity {
    /// Returns the signature in base64; `None` if the key can't sign.
    pub fn sign(&self, text: &str) -> Option<String> {
        let signer = self.certified.key.choose_scheme(&SCHEMES)?;
        Some(STANDARD.encode(signer.sign(text.as_bytes()).ok()?))
    }
}

impl TrustedCertificate {
    /// Whether this is a valid certificate with full access, and its key has signed `text`.
    pub fn authorizes(&self, text: &str, signature: &str) -> bool {
        self.r#type == "client" && !self.restricted && self.verify(text, signature).is_some()
    }

    fn verify(&self, text: &str, signature: &str) -> Option<()> {
        let der = CertificateDer::from_pem_slice(self.certificate.as_bytes()).ok()?;
        let certificate = CertificateInner::<Raw>::from_der(&der).ok()?;
        let key = certificate.tbs_certificate().subject_public_key_info();
        let key = key.subject_public_key.as_bytes()?;
        let signature = STANDARD.decode(signature).ok()?;
        let all = crypto().signature_verification_algorithms.mapping.iter();
        let mut algorithms = all
            .filter(|(scheme, _)| SCHEMES.contains(scheme))
            .flat_map(|(_, algorithms)| *algorithms);
        let is_signed = algorithms.any(|one| {
            one.verify_signature(key, text.as_bytes(), &signature)
                .is_ok()
        });
        (is_signed && validity_error(&der, UnixTime::now()).is_none()).then_some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pair(algorithm: &'static rcgen::SignatureAlgorithm) -> (Identity, TrustedCertificate) {
        let key = rcgen::KeyPair::generate_for(algorithm).expect("a key");
        let made = rcgen::CertificateParams::default().self_signed(&key);
        let certificate = made.expect("a certificate").pem();
        let identity = Identity::from_pem(Some(&certificate), Some(&key.serialize_pem()));
        let trusted = TrustedCertificate {
            r#type: "client".to_owned(),
            certificate,
            ..TrustedCertificate::default()
        };
        (identity.expect("a pair").expect("a pair"), trusted)
    }

    #[test]
    fn only_the_key_of_an_unrestricted_client_authorizes_its_text() {
        for algorithm in [
            &rcgen::PKCS_ECDSA_P256_SHA256,
            &rcgen::PKCS_ECDSA_P384_SHA384,
            &rcgen::PKCS_ED25519,
            &rcgen::PKCS_RSA_SHA256,
        ] {
            let ((identity, trusted), (_, other)) = (pair(algorithm), pair(algorithm));
            let signature = identity.sign("text").expect("a signature");
            assert!(trusted.authorizes("text", &signature), "{algorithm:?}");
            assert!(!trusted.authorizes("other text", &signature));
            let restricted = TrustedCertificate {
                restricted: true,
                ..trusted.clone()
            };
            let metrics = TrustedCertificate {
                r#type: "metrics".to_owned(),
                ..trusted
            };
            for refused in [other, restricted, metrics] {
                assert!(!refused.authorizes("text", &signature));
            }
        }
    }
}
