//! Loads and validates the client certificate and its private key from PEM.
//! Errors never quote the input, because even the certificate's text may contain a key by mistake.

use std::fmt;
use std::sync::Arc;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::sign::CertifiedKey;

use crate::certificate::{Fingerprint, ValidityError, public_key, validity_error};
use crate::tls::crypto;

/// A client certificate with its private key. `Debug` prints the certificate's fingerprint.
#[derive(Clone)]
pub struct Identity {
    pub(crate) certified: Arc<CertifiedKey>,
    certificate: CertificateDer<'static>,
}

/// An invalid client certificate or key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum IdentityError {
    #[error("the client certificate {certificate} was given without its private key")]
    KeyMissing { certificate: Fingerprint },
    #[error("a client key was given without its certificate")]
    CertificateMissing,
    #[error(
        "the client certificate's text contains a private key; pass that key separately, as the client key"
    )]
    KeyInCertificate,
    #[error("the client certificate is not a certificate in PEM form")]
    UnreadableCertificate,
    #[error("the client key is encrypted; only a key that needs no password can be used")]
    EncryptedKey,
    #[error("the client key is not a private key in PEM form")]
    UnreadableKey,
    #[error("the client key has an unsupported type; use an ECDSA, Ed25519 or RSA key")]
    UnusableKey,
    #[error("the client key does not fit the client certificate {certificate}")]
    KeyDoesNotFit { certificate: Fingerprint },
}

impl Identity {
    /// Parses a certificate and its key. Returns `None` if both are absent, and fails if only one is.
    pub fn from_pem(
        certificate: Option<&str>,
        key: Option<&str>,
    ) -> Result<Option<Self>, IdentityError> {
        let (certificate, key) = match (certificate, key) {
            (None, None) => return Ok(None),
            (None, Some(_)) => return Err(IdentityError::CertificateMissing),
            (Some(certificate), key) => (chain(certificate)?, key),
        };
        let fingerprint = Fingerprint::of_der(&certificate[0]);
        let key = private_key(key.ok_or(IdentityError::KeyMissing {
            certificate: fingerprint,
        })?)?;
        let first = certificate[0].clone();
        let expected = public_key(&first).ok_or(IdentityError::UnreadableCertificate)?;
        let key = crypto().key_provider.load_private_key(key);
        let key = key.map_err(|_| IdentityError::UnusableKey)?;
        // Check by hand that the key matches the certificate. `CertifiedKey::from_der` rejects X.509 version 1.
        if key.public_key().is_some_and(|public| public != expected) {
            return Err(IdentityError::KeyDoesNotFit {
                certificate: fingerprint,
            });
        }
        Ok(Some(Self {
            certified: Arc::new(CertifiedKey::new(certificate, key)),
            certificate: first,
        }))
    }

    pub(crate) fn has_key_of(&self, other: &Self) -> bool {
        public_key(&self.certificate) == public_key(&other.certificate)
    }

    pub fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of_der(&self.certificate)
    }

    /// Returns an error if the certificate has expired or is not valid yet.
    pub fn validity_error(&self) -> Option<ValidityError> {
        validity_error(&self.certificate, UnixTime::now())
    }
}

/// Parses a PEM certificate chain of at least one certificate.
fn chain(text: &str) -> Result<Vec<CertificateDer<'static>>, IdentityError> {
    // OpenTofu prints the certificate in plans, so its text must not contain a key.
    if text.contains("PRIVATE KEY-----") {
        return Err(IdentityError::KeyInCertificate);
    }
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(strip_bom(text)).collect();
    match chain {
        Ok(chain) if !chain.is_empty() => Ok(chain),
        // Drop the PEM parser's error, because it quotes the input.
        Ok(_) | Err(_) => Err(IdentityError::UnreadableCertificate),
    }
}

fn private_key(text: &str) -> Result<PrivateKeyDer<'static>, IdentityError> {
    if text.contains("BEGIN ENCRYPTED PRIVATE KEY") || text.contains("Proc-Type: 4,ENCRYPTED") {
        return Err(IdentityError::EncryptedKey);
    }
    PrivateKeyDer::from_pem_slice(strip_bom(text)).map_err(|_| IdentityError::UnreadableKey)
}

/// Strips a byte order mark, which some editors add and the PEM parser does not accept.
fn strip_bom(text: &str) -> &[u8] {
    text.trim_start_matches('\u{feff}').as_bytes()
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the client certificate {}", self.fingerprint())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pair() -> (String, String) {
        let made = rcgen::generate_simple_self_signed(["me".to_owned()]).expect("a certificate");
        (made.cert.pem(), made.signing_key.serialize_pem())
    }

    #[test]
    fn loads_an_identity_and_accepts_its_absence() {
        assert!(matches!(Identity::from_pem(None, None), Ok(None)));
        let (certificate, key) = pair();
        let identity = Identity::from_pem(Some(&certificate), Some(&key));
        let identity = identity.expect("an identity").expect("an identity");
        let fingerprint = Fingerprint::of_pem(&certificate).expect("a certificate");
        assert_eq!(identity.fingerprint(), fingerprint);
        assert_eq!(identity.validity_error(), None);
        assert_eq!(
            format!("{identity:?}"),
            format!("the client certificate {fingerprint}")
        );
    }

    #[test]
    fn errors_name_the_problem_and_never_quote_the_key() {
        let (certificate, key) = pair();
        let (_, other) = pair();
        let certificate_of = Fingerprint::of_pem(&certificate).expect("a certificate");
        let combined = format!("{certificate}{key}");
        let encrypted = key.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
        let cut = &key[..key.len() / 2];
        let hollow = "-----BEGIN PRIVATE KEY-----\nMAAA\n-----END PRIVATE KEY-----\n";
        let nonsense = "-----BEGIN CERTIFICATE-----\nMAAA\n-----END CERTIFICATE-----\n";
        let c = Some(certificate.as_str());
        for (certificate, key, expected) in [
            (
                c,
                None,
                IdentityError::KeyMissing {
                    certificate: certificate_of,
                },
            ),
            (None, Some(key.as_str()), IdentityError::CertificateMissing),
            (Some(&combined), Some(&key), IdentityError::KeyInCertificate),
            (Some(&key), Some(&key), IdentityError::KeyInCertificate),
            (
                Some("hello"),
                Some(&key),
                IdentityError::UnreadableCertificate,
            ),
            (
                Some(nonsense),
                Some(&key),
                IdentityError::UnreadableCertificate,
            ),
            (c, Some(&encrypted), IdentityError::EncryptedKey),
            (c, Some(cut), IdentityError::UnreadableKey),
            (c, c, IdentityError::UnreadableKey),
            (c, Some(hollow), IdentityError::UnusableKey),
            (
                c,
                Some(&other),
                IdentityError::KeyDoesNotFit {
                    certificate: certificate_of,
                },
            ),
        ] {
            let error = Identity::from_pem(certificate, key).expect_err("something is wrong");
            assert_eq!(error, expected);
            let told = format!("{error} {error:?}");
            let lines = combined.lines().chain(other.lines());
            for secret in lines.filter(|line| line.len() > 20 && !line.starts_with("---")) {
                assert!(!told.contains(secret), "{told}");
            }
        }
    }
}
