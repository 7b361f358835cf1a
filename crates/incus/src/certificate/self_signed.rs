//! Generates self-signed client certificates.

use core::time::Duration;
use std::time::SystemTime;

use jiff::Timestamp;
use rcgen::{
    CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P384_SHA384,
};

use super::Fingerprint;

/// How far a certificate is backdated, so that a machine whose clock lags still accepts the certificate.
const CLOCK_SKEW: Duration = Duration::from_secs(3600);

/// The parameters of a new certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateSpec {
    /// The subject's common name (CN), at most 64 characters (RFC 5280). Incus does not display it.
    pub common_name: String,
    /// How long after `now` the certificate expires.
    pub validity: Duration,
    /// The current time. The certificate is valid from one hour before `now`, to allow for clock skew.
    pub now: Timestamp,
}

/// A certificate and its key pair. It has no `Debug`, so that no log or panic can print the private key.
pub struct GeneratedCertificate {
    /// The private key in PEM (PKCS #8).
    pub private_key: String,
    /// The public key in PEM.
    pub public_key: String,
    /// The certificate, in PEM.
    pub certificate: String,
    pub fingerprint: Fingerprint,
}

/// Why generating a certificate failed. It omits the underlying error, which could quote the private key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SelfSignedError {
    /// Key generation failed, for example because no random numbers were available.
    #[error("The key could not be generated")]
    Key,
    /// The name or the validity can't be encoded in a certificate.
    #[error("The certificate could not be signed")]
    Certificate,
}

/// Generates a new key and a client certificate like `incus remote generate-certificate` does, with ECDSA on P-384.
pub fn self_signed(wanted: &CertificateSpec) -> Result<GeneratedCertificate, SelfSignedError> {
    let key = KeyPair::generate_for(&PKCS_ECDSA_P384_SHA384).map_err(|_| SelfSignedError::Key)?;
    let now = SystemTime::try_from(wanted.now).map_err(|_| SelfSignedError::Certificate)?;
    let begins = now.checked_sub(CLOCK_SKEW);
    let ends = now.checked_add(wanted.validity);
    let mut parameters = CertificateParams::default();
    parameters.not_before = begins.ok_or(SelfSignedError::Certificate)?.into();
    parameters.not_after = ends.ok_or(SelfSignedError::Certificate)?.into();
    parameters.distinguished_name = DistinguishedName::new();
    parameters
        .distinguished_name
        .push(DnType::CommonName, &wanted.common_name);
    parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    let certificate = parameters
        .self_signed(&key)
        .map_err(|_| SelfSignedError::Certificate)?;
    Ok(GeneratedCertificate {
        private_key: key.serialize_pem(),
        public_key: key.public_key_pem(),
        certificate: certificate.pem(),
        fingerprint: Fingerprint::of_der(certificate.der()),
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use rustls::pki_types::pem::PemObject;
    use rustls::pki_types::{CertificateDer, UnixTime};

    use super::super::validity_error;
    use super::*;
    use crate::Identity;

    /// 2026-01-01T00:00:00Z, in seconds since 1970.
    const NOW: u64 = 1_767_225_600;

    fn made(validity: u64) -> Result<GeneratedCertificate, SelfSignedError> {
        self_signed(&CertificateSpec {
            common_name: "Käthe's laptop".into(),
            validity: Duration::from_secs(validity),
            now: Timestamp::UNIX_EPOCH + Duration::from_secs(NOW),
        })
    }

    /// The certificate matches the key, contains the name, and loads as a client identity.
    #[test]
    fn a_new_pair_loads_as_a_client_identity() {
        let pair = made(7200).expect("a pair");
        assert!(pair.private_key.starts_with("-----BEGIN PRIVATE KEY-----"));
        assert!(pair.public_key.starts_with("-----BEGIN PUBLIC KEY-----"));
        assert_eq!(Fingerprint::of_pem(&pair.certificate), Ok(pair.fingerprint));
        let identity = Identity::from_pem(Some(&pair.certificate), Some(&pair.private_key));
        let identity = identity.expect("the key fits").expect("an identity");
        assert_eq!(identity.fingerprint(), pair.fingerprint);
        let der = CertificateDer::from_pem_slice(pair.certificate.as_bytes()).expect("PEM");
        let name = "Käthe's laptop".as_bytes();
        assert!(der.windows(name.len()).any(|window| window == name));
    }

    #[test]
    fn a_certificate_is_valid_from_an_hour_ago_until_it_expires() {
        let pair = made(7200).expect("a pair");
        let der = CertificateDer::from_pem_slice(pair.certificate.as_bytes()).expect("PEM");
        let at = |seconds| {
            let now = UnixTime::since_unix_epoch(Duration::from_secs(seconds));
            validity_error(&der, now).map(|lapse| lapse.to_string())
        };
        let begins = "is not valid before 2025-12-31T23:00:00Z";
        assert_eq!(at(NOW - 3601).as_deref(), Some(begins));
        assert_eq!(at(NOW - 3600), None);
        assert_eq!(at(NOW + 7200), None);
        let ended = "expired on 2026-01-01T02:00:00Z";
        assert_eq!(at(NOW + 7201).as_deref(), Some(ended));
    }

    #[test]
    fn no_two_pairs_are_alike() {
        let keys: BTreeSet<String> = (0..4)
            .filter_map(|_| made(60).ok())
            .flat_map(|pair| [pair.private_key, pair.public_key])
            .collect();
        assert_eq!(keys.len(), 8);
    }

    #[test]
    fn rejects_a_validity_that_overflows() {
        assert_eq!(made(u64::MAX).err(), Some(SelfSignedError::Certificate));
    }
}
