//! Validates `server_fingerprint` and `metrics_certificate`. The messages never quote the input, because the user may
//! have pasted a private key.

use domain_spec::certificate::Certificate;
use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, attribute};

use super::{Optional, optional};

pub(super) fn read_fingerprint(given: &Given<String>, issues: &mut Vec<Issue>) -> Optional<String> {
    optional(given, |text| {
        let digits: String = text.chars().filter(|one| *one != ':').collect();
        let is_one = digits.len() == 64 && digits.chars().all(|one| one.is_ascii_hexdigit());
        if !is_one {
            issues.push(Issue::new(
                attribute("server_fingerprint"),
                "The fingerprint of a machine is not valid",
                format!(
                    "The fingerprint has {} characters. Expected the SHA-256 of the certificate that the machine shows \
                     before it joins: 64 hexadecimal digits, with or without colons between the bytes.",
                    text.chars().count()
                ),
            ));
        }
        is_one.then(|| digits.to_lowercase())
    })
}

pub(super) fn read_certificate(
    given: &Given<String>,
    issues: &mut Vec<Issue>,
) -> Optional<Certificate> {
    optional(given, |text| {
        let refuse = |error: domain_spec::value::certificate::Error| {
            let remedy = match error {
                domain_spec::value::certificate::Error::PrivateKey => {
                    " Remove the private key from the text. Only your metrics collector needs the key."
                }
                _ => "",
            };
            Issue::new(
                attribute("metrics_certificate"),
                "The metrics certificate of a member is not valid",
                format!(
                    "The text {error}. Expected one public certificate in PEM form, such as \
                     homelab_seed.NAME.metrics_certificate.{remedy}"
                ),
            )
        };
        Certificate::parse(text)
            .map_err(|error| issues.push(refuse(error)))
            .ok()
    })
}
