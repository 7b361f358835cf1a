//! Computes the fingerprints of certificates and reads their validity dates.
//! Incus's certificates are self-signed, so the fingerprint identifies a server or a client.

mod self_signed;

use std::fmt;
use std::time::Duration;

use jiff::Timestamp;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, SubjectPublicKeyInfoDer, UnixTime};
use sha2::{Digest, Sha256};
use x509_cert::certificate::{CertificateInner, Raw};
use x509_cert::der::{Decode as _, Encode as _};

pub use self_signed::{CertificateSpec, GeneratedCertificate, SelfSignedError, self_signed};

/// The SHA-256 of a certificate's DER encoding.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Fingerprint([u8; 32]);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{text}` is not a fingerprint: a SHA-256 is 64 hexadecimal digits")]
pub struct FingerprintError {
    text: String,
}

/// The error for a text that contains no PEM certificate.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the text contains no PEM certificate")]
pub struct NoCertificate;

/// The reason why a certificate is not valid at the current time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ValidityError {
    Expired {
        since: Timestamp,
    },
    /// The validity starts in the future, or this machine's clock is wrong.
    NotYetValid {
        from: Timestamp,
    },
}

impl Fingerprint {
    /// Parses 64 hexadecimal digits in upper or lower case, with or without colons between the bytes.
    pub fn parse(text: &str) -> Result<Self, FingerprintError> {
        let refuse = || FingerprintError {
            // Quote only the beginning, because the user may have pasted something long.
            text: text.chars().take(80).collect(),
        };
        let digits: Vec<u8> = match text.split(':').collect::<Vec<_>>() {
            bytes if bytes.len() == 32 && bytes.iter().all(|byte| byte.len() == 2) => {
                bytes.concat().into_bytes()
            }
            _ => text.as_bytes().to_vec(),
        };
        if digits.len() != 64 {
            return Err(refuse());
        }
        let mut bytes = [0; 32];
        for (byte, pair) in bytes.iter_mut().zip(digits.chunks(2)) {
            let digit = |index: usize| char::from(pair[index]).to_digit(16);
            let (Some(high), Some(low)) = (digit(0), digit(1)) else {
                return Err(refuse());
            };
            *byte = (high << 4 | low) as u8;
        }
        Ok(Self(bytes))
    }

    /// Returns the fingerprint of a DER certificate.
    pub fn of_der(der: &[u8]) -> Self {
        Self(Sha256::digest(der).into())
    }

    /// Returns the fingerprint of the first certificate in a PEM text.
    pub fn of_pem(pem: &str) -> Result<Self, NoCertificate> {
        let certificate =
            CertificateDer::from_pem_slice(pem.as_bytes()).map_err(|_| NoCertificate)?;
        Ok(Self::of_der(&certificate))
    }
}

/// Returns the public key of a certificate of any X.509 version. webpki parses only version 3, but Incus also accepts
/// version 1, which `openssl x509 -req` creates.
pub(crate) fn public_key(
    certificate: &CertificateDer<'_>,
) -> Option<SubjectPublicKeyInfoDer<'static>> {
    let certificate = CertificateInner::<Raw>::from_der(certificate).ok()?;
    let key = certificate.tbs_certificate().subject_public_key_info();
    key.to_der().ok().map(Into::into)
}

/// Checks the validity dates. Returns `None` if the certificate is valid at `now`, or if it can't be parsed.
pub(crate) fn validity_error(
    certificate: &CertificateDer<'_>,
    now: UnixTime,
) -> Option<ValidityError> {
    let certificate = CertificateInner::<Raw>::from_der(certificate).ok()?;
    let validity = certificate.tbs_certificate().validity();
    let (from, to) = (&validity.not_before, &validity.not_after);
    let now = Duration::from_secs(now.as_secs());
    if now > to.to_unix_duration() {
        return Some(ValidityError::Expired {
            since: timestamp(to.to_unix_duration()),
        });
    }
    (now < from.to_unix_duration()).then(|| ValidityError::NotYetValid {
        from: timestamp(from.to_unix_duration()),
    })
}

fn timestamp(time: Duration) -> Timestamp {
    let seconds = i64::try_from(time.as_secs()).unwrap_or(i64::MAX);
    Timestamp::from_second(seconds).unwrap_or(Timestamp::MAX)
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for ValidityError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Expired { since } => write!(f, "expired on {since}"),
            Self::NotYetValid { from } => write!(f, "is not valid before {from}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEX: &str = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

    #[test]
    fn fingerprints_are_sha256_however_they_are_written() {
        let fingerprint = Fingerprint::of_der(b"abc");
        assert_eq!(fingerprint.to_string(), HEX);
        let pairs: Vec<String> = HEX
            .as_bytes()
            .chunks(2)
            .map(|pair| String::from_utf8_lossy(pair).to_uppercase())
            .collect();
        for text in [HEX.to_owned(), HEX.to_uppercase(), pairs.join(":")] {
            assert_eq!(Fingerprint::parse(&text), Ok(fingerprint), "{text}");
        }
    }

    #[test]
    fn rejects_malformed_fingerprints() {
        let multibyte = "ü".repeat(32);
        let long = format!("{HEX}0");
        let short = &HEX[..63];
        let signed = format!("+{}", &HEX[1..]);
        let colons = format!("{}:", &HEX[..63]);
        for text in ["", "ab", short, &long, &multibyte, &signed, &colons] {
            assert!(Fingerprint::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_text_without_certificate_has_no_fingerprint() {
        for text in ["", "hello", "-----BEGIN CERTIFICATE-----\nAAAA"] {
            assert_eq!(Fingerprint::of_pem(text), Err(NoCertificate), "{text}");
        }
    }

    #[test]
    fn the_dates_of_a_certificate_are_read() {
        let key = rcgen::KeyPair::generate().expect("a key");
        let mut parameters = rcgen::CertificateParams::new(["m1".to_owned()]).expect("names");
        parameters.not_before = rcgen::date_time_ymd(2020, 1, 1);
        parameters.not_after = rcgen::date_time_ymd(2030, 1, 1);
        let certificate = parameters.self_signed(&key).expect("a certificate");
        let at = |text: &str| {
            let time: Timestamp = text.parse().expect("a time");
            let seconds = u64::try_from(time.as_second()).expect("after 1970");
            let now = UnixTime::since_unix_epoch(std::time::Duration::from_secs(seconds));
            validity_error(certificate.der(), now).map(|lapse| lapse.to_string())
        };
        assert_eq!(at("2025-01-01T00:00:00Z"), None);
        assert_eq!(
            at("2019-01-01T00:00:00Z").as_deref(),
            Some("is not valid before 2020-01-01T00:00:00Z")
        );
        assert_eq!(
            at("2031-01-01T00:00:00Z").as_deref(),
            Some("expired on 2030-01-01T00:00:00Z")
        );
        assert_eq!(
            validity_error(&CertificateDer::from(vec![0x30, 1]), UnixTime::now()),
            None
        );
    }
}
