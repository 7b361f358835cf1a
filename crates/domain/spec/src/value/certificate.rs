//! Parses PEM certificates and normalises their formatting, so that one certificate always renders the same seed file.
//! Expiry is not checked, because this crate has no clock.

use core::net::Ipv4Addr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

use crate::value::moment::Moment;

const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
const END: &str = "-----END CERTIFICATE-----";

/// The reason why PEM input is refused. Each message completes the sentence "The text …".
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("holds a private key, which must stay with its owner (it is not repeated here)")]
    PrivateKey,
    #[error("holds no certificate in PEM form")]
    Missing,
    #[error("holds {0} certificates")]
    Several(usize),
    #[error("holds another PEM block beside a certificate")]
    OtherBlock,
    /// The body is not base64, or a BEGIN or END line is missing.
    #[error("holds a certificate whose PEM form is damaged")]
    Damaged,
    #[error("holds a PEM block CERTIFICATE that is not an X.509 certificate")]
    NotX509,
}

/// Parses exactly one PEM certificate and returns its DER bytes.
pub fn parse_one(text: &str) -> Result<Vec<u8>, Error> {
    let mut all = parse_all(text)?;
    match (all.len(), all.pop()) {
        (1, Some(der)) => Ok(der),
        (count, _) => Err(Error::Several(count)),
    }
}

/// Parses one or more PEM certificates and returns their DER bytes. Ignores text outside the PEM blocks.
pub fn parse_all(text: &str) -> Result<Vec<Vec<u8>>, Error> {
    if is_private_key(text) {
        return Err(Error::PrivateKey);
    }
    let mut certificates = Vec::new();
    let mut rest = text;
    while let Some(start) = rest.find("-----BEGIN ") {
        let (remarks, block) = rest.split_at(start);
        if remarks.contains("-----") {
            return Err(Error::Damaged);
        }
        let body = block.strip_prefix(BEGIN).ok_or(Error::OtherBlock)?;
        let (body, behind) = body.split_once(END).ok_or(Error::Damaged)?;
        // Accepts any line ending, and lines that an editor has joined.
        let body: String = body.split_whitespace().collect();
        let der = STANDARD.decode(body).map_err(|_| Error::Damaged)?;
        Certificate::from_der(&der).map_err(|_| Error::NotX509)?;
        certificates.push(der);
        rest = behind;
    }
    if rest.contains("-----") {
        return Err(Error::Damaged);
    }
    if certificates.is_empty() {
        return Err(Error::Missing);
    }
    Ok(certificates)
}

/// Returns the TLS server name that a client must use to verify this certificate at `address`. Returns `None` if the
/// certificate covers the IP address itself, has no DNS name or can't be parsed.
pub fn tls_server_name(text: &str, address: Ipv4Addr) -> Option<String> {
    let der = parse_all(text).ok()?.into_iter().next()?;
    let certificate = Certificate::from_der(&der).ok()?;
    let found = certificate
        .tbs_certificate()
        .get_extension::<SubjectAltName>();
    let (_, SubjectAltName(names)) = found.ok()??;
    let is_address = |name: &GeneralName| matches!(name, GeneralName::IpAddress(bytes) if bytes.as_bytes() == address.octets());
    if names.iter().any(is_address) {
        return None;
    }
    names.iter().find_map(|name| match name {
        // Any subdomain matches a wildcard name, so turn `*.example.net` into `any.example.net`.
        GeneralName::DnsName(name) => Some(name.as_str().replace("*.", "any.")),
        _ => None,
    })
}

/// Returns the end of the validity of the first certificate in `text`.
pub fn expiry(text: &str) -> Option<Moment> {
    let certificate = Certificate::from_der(parse_all(text).ok()?.first()?).ok()?;
    Some(
        Moment(0).plus(
            certificate
                .tbs_certificate()
                .validity()
                .not_after
                .to_unix_duration(),
        ),
    )
}

/// Returns the earliest start of validity among the certificates in `text`, as the time since 1970.
pub fn not_before(text: &str) -> Option<core::time::Duration> {
    let certificates = parse_all(text)
        .ok()?
        .into_iter()
        .filter_map(|der| Certificate::from_der(&der).ok());
    certificates
        .map(|one| {
            one.tbs_certificate()
                .validity()
                .not_before
                .to_unix_duration()
        })
        .min()
}

/// Encodes a DER certificate as PEM, with lines of 64 characters.
pub(crate) fn to_pem(der: &[u8]) -> String {
    let body = STANDARD.encode(der);
    let mut text = format!("{BEGIN}\n");
    for (position, character) in body.chars().enumerate() {
        if position > 0 && position % 64 == 0 {
            text.push('\n');
        }
        text.push(character);
    }
    text + "\n" + END + "\n"
}

/// Reformats PEM text if a BEGIN marker shares its line with other text, because Go's PEM parser rejects that.
pub fn reformat_if_needed(text: &str) -> String {
    let Ok(certificates) = parse_all(text) else {
        return text.to_owned();
    };
    let beginnings = text.split('\n').filter(|line| line.trim_end() == BEGIN);
    if beginnings.count() == certificates.len() {
        text.to_owned()
    } else {
        certificates.iter().map(|der| to_pem(der)).collect()
    }
}

/// Whether two PEM texts contain the same certificate, ignoring formatting.
pub fn is_same(one_text: &str, other_text: &str) -> bool {
    matches!((parse_one(one_text), parse_one(other_text)), (Ok(one), Ok(other)) if one == other)
}

/// Returns the certificate in canonical PEM form. Returns invalid input unchanged, for validation to report.
pub fn normalised(text: &str) -> String {
    parse_one(text).map_or_else(|_| text.to_owned(), |der| to_pem(&der))
}

/// Whether a text holds a private key in PEM form.
pub fn is_private_key(text: &str) -> bool {
    text.contains("PRIVATE KEY")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Issued for 127.0.0.1 and m1.
    const OF_INCUS: &str = "MIIBgzCCASqgAwIBAgIUMMu7LcK/TvodeHyo0MHcmbri5TQwCgYIKoZIzj0EAwIwDDEKMAgGA1UEAwwBeDAgFw0yNjExMzAyMDUwMzBaGA8yMTI2MTEwNjIwNTAzMFowDDEKMAgGA1UEAwwBeDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABI7/vFWr/Lp2HGwHIbYLhY3s3f47GDXevfnHsoY0qS2QSUB6SW/HT4CVd3BqXLbxUY5E2e3cc3YPrKvRNUGbLTyjaDBmMB0GA1UdDgQWBBQGXiD2P9Jmsgk66Z/4w+/TOYfvmzAfBgNVHSMEGDAWgBQGXiD2P9Jmsgk66Z/4w+/TOYfvmzAPBgNVHRMBAf8EBTADAQH/MBMGA1UdEQQMMAqHBH8AAAGCAm0xMAoGCCqGSM49BAMCA0cAMEQCIAnaeAKucymSS7IIxS5p3RjYTla8xQ/eMZcnrOKQSKo2AiA6HYIDG8zmhYy+x5Cdz5jXWl5VXVOLeINjvYGYaDhW0w==";
    /// Issued for *.example.net and x.
    const OF_A_SITE: &str = "MIIBjDCCATKgAwIBAgIUbN/L3zJ2U5RORbi70brM6SPnnlUwCgYIKoZIzj0EAwIwDDEKMAgGA1UEAwwBeDAgFw0yNjExMzAyMDUwMzBaGA8yMTI2MTEwNjIwNTAzMFowDDEKMAgGA1UEAwwBeDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABIISfBM/uRVpr8Pp2OJqcPatbGklHiu/8NCGELw83mjdsBOjP/ieku713yiQSpyG6qngkBq9EaIIOh0sVYve0ySjcDBuMB0GA1UdDgQWBBRch0iNIomCg7tIgN3tYYhY8ujFVjAfBgNVHSMEGDAWgBRch0iNIomCg7tIgN3tYYhY8ujFVjAPBgNVHRMBAf8EBTADAQH/MBsGA1UdEQQUMBKCDSouZXhhbXBsZS5uZXSCAXgwCgYIKoZIzj0EAwIDSAAwRQIgRwwslYpvN31nW5jM2S6yqqpc9A4UwuHn//QhIKi3E4UCIQDBTjQKdo4qxqZ/cKQ+KJoCNz23OLH6G+syD6z9ClgroQ==";
    /// Has no subject alternative names.
    const OF_NOBODY: &str = "MIIBbzCCARWgAwIBAgIUcj8vTDQoCtWezBSE1zftiJBs2+owCgYIKoZIzj0EAwIwDDEKMAgGA1UEAwwBeDAgFw0yNjExMzAyMDUwMzBaGA8yMTI2MTEwNjIwNTAzMFowDDEKMAgGA1UEAwwBeDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABNJYGS33cAt+TLTz/O9DlTt3wLwGWnI3VwAH6/ue46X/1lV5W9oO570FgcUTuOpk1p3LyAviZDdlX20jVC7kHfGjUzBRMB0GA1UdDgQWBBQZwHtF72sB3aYTR1z+NcXf+6faWTAfBgNVHSMEGDAWgBQZwHtF72sB3aYTR1z+NcXf+6faWTAPBgNVHRMBAf8EBTADAQH/MAoGCCqGSM49BAMCA0gAMEUCIQDzNuFs42lPWO/AyV2zh19WnB0d14bYikpWrYR0pgAWuwIgQghRsPqhiCf2hS0d/FubVMjJVzQAg0g0iaKNoBJMis4=";

    /// Covers the formats that editors, `openssl x509 -text` and Windows produce.
    #[test]
    fn a_certificate_is_read_however_its_file_was_saved() {
        let der = STANDARD.decode(OF_INCUS).expect("base64");
        let plain = to_pem(&der);
        for text in [
            plain.clone(),
            plain.replace('\n', "\r\n"),
            plain.replace('\n', "\r"),
            plain.replace('\n', " "),
            format!("\u{feff}{plain}"),
            format!("Certificate:\n    Data:\n        Version: 3 (0x2)\n{plain}\n\n"),
            plain.trim_end().to_owned(),
            plain.replace('\n', "\n  "),
        ] {
            assert_eq!(normalised(&text), plain, "{text:?}");
            assert!(is_same(&text, &plain));
            let readable = reformat_if_needed(&text);
            assert!(readable.lines().any(|line| line == BEGIN), "{readable:?}");
        }
        for (text, error) in [
            (plain.replace(END, ""), Error::Damaged),
            (plain.replace(BEGIN, ""), Error::Damaged),
            (plain.replace(" CERT", " TRUSTED CERT"), Error::OtherBlock),
        ] {
            assert_eq!(parse_one(&text), Err(error), "{text}");
        }
    }

    /// A client that connects to an IP address which the certificate doesn't cover must verify a DNS name instead.
    #[test]
    fn finds_the_tls_server_name_of_a_certificate() {
        for (body, expected) in [
            (OF_INCUS, None),
            (OF_A_SITE, Some("any.example.net")),
            (OF_NOBODY, None),
            ("MAMC", None),
        ] {
            let text = format!("{BEGIN}\n{body}\n{END}\n");
            let name = tls_server_name(&text, Ipv4Addr::LOCALHOST);
            assert_eq!(name.as_deref(), expected);
        }
        let text = format!("{BEGIN}\n{OF_INCUS}\n{END}\n");
        let name = tls_server_name(&text, Ipv4Addr::new(10, 0, 0, 1));
        assert_eq!(name.as_deref(), Some("m1"));
    }
}
