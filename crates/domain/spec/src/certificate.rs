//! A certificate with the fingerprint under which Incus lists it in the trust store.

use sha2::{Digest, Sha256};

use crate::value::certificate::{self, Error};
use crate::value::hex::hex;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    pub pem: String,
    /// The SHA-256 of the DER form, in lower-case hexadecimal.
    pub fingerprint: String,
}

impl Certificate {
    /// Parses exactly one PEM certificate. Refuses input that contains a private key, without quoting it.
    pub fn parse(text: &str) -> Result<Self, Error> {
        let der = certificate::parse_one(text)?;
        Ok(Self {
            pem: certificate::to_pem(&der),
            fingerprint: hex(&Sha256::digest(der)),
        })
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::testing::PEM;

    /// Computed with `openssl x509 -fingerprint -sha256`.
    const FINGERPRINT: &str = "3328f1e508a4375b7856a2d1ca7dbc21d1ae573d286307a0d1e28f4ffcc7989d";

    #[test]
    fn the_fingerprint_ignores_pem_formatting() {
        for text in [
            PEM.to_owned(),
            PEM.replace('\n', "\r\n"),
            format!("metrics\n{PEM}"),
        ] {
            let certificate = Certificate::parse(&text).expect("a certificate");
            assert_eq!(certificate.fingerprint, FINGERPRINT);
            assert_eq!(certificate.pem, PEM);
        }
    }

    #[test]
    fn invalid_certificates_report_the_reason() {
        let key = format!("{PEM}-----BEGIN EC PRIVATE KEY-----\nhunter2\n");
        let twice = format!("{PEM}{PEM}");
        let block =
            |body: &str| format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----");
        for (text, error) in [
            (String::new(), Error::Missing),
            ("hello".to_owned(), Error::Missing),
            (
                "-----BEGIN CERTIFICATE-----\nMAMC".to_owned(),
                Error::Damaged,
            ),
            (block("!"), Error::Damaged),
            (block("MAMCAQE="), Error::NotX509),
            (key, Error::PrivateKey),
            (twice, Error::Several(2)),
        ] {
            assert_eq!(Certificate::parse(&text), Err(error), "{text}");
        }
    }
}
