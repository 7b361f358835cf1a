//! The `homelab_keypair` ephemeral resource: generates a new WireGuard key or Incus client certificate each time it is
//! opened. It keeps nothing, so there is nothing to renew or close.

use core::time::Duration;

use async_trait::async_trait;
use incus::certificate::{self, CertificateSpec};
use jiff::Timestamp;
use tfplugin::{
    Attribute, Call, Diagnostic, Diagnostics, EphemeralResource, Opened, Schema, Value,
    validate_duration,
};

use crate::keys;

pub(crate) struct Keypair;

const WIREGUARD: &str = "wireguard";
const CLIENT_CERTIFICATE: &str = "client-certificate";

const DEFAULT_COMMON_NAME: &str = "homelab";
/// The maximum length of a common name in X.509 (`ub-common-name` in RFC 5280).
const LONGEST_COMMON_NAME: usize = 64;
/// The default `validity` is ten years, as in the Incus client, because nothing renews the certificate.
const DEFAULT_VALIDITY: Duration = Duration::from_secs(10 * 365 * 24 * 3600);
/// The minimum `validity`. With less, a certificate could expire before its first use.
const SHORTEST_VALIDITY: Duration = Duration::from_secs(60);

#[async_trait]
impl EphemeralResource for Keypair {
    fn schema(&self) -> Schema {
        Schema::new(
            0,
            "Generates a new key pair: a WireGuard key, or a client certificate for Incus.\n\nOpenTofu stores the keys \
             neither in the plan nor in the state, and each plan and each apply makes a new pair. So save both keys in \
             the same apply, in write-only attributes (their names end in `_wo`), for example of a secret store. To \
             get new keys later, raise the matching `_wo_version` attribute. OpenTofu \
             doesn't allow ephemeral values in ordinary attributes or in outputs of the root module.",
        )
        .attributes(inputs().into_iter().chain(outputs()))
    }

    fn validate(&self, config: &Value, diagnostics: &mut Diagnostics) {
        let kind = config.attr("kind").as_str();
        if let Some(kind) = kind
            && ![WIREGUARD, CLIENT_CERTIFICATE].contains(&kind)
        {
            diagnostics.push(
                Diagnostic::error("Unknown kind of key pair")
                    .detail(format!(
                        "The kind is {kind:?}. Expected \"{WIREGUARD}\" for a tunnel, or \"{CLIENT_CERTIFICATE}\" for the \
                         trust store of Incus."
                    ))
                    .at("kind"),
            );
        }
        if kind == Some(WIREGUARD) {
            diagnostics.extend(["common_name", "validity"].into_iter().filter_map(|name| {
                let detail = format!(
                    "The kind is \"{WIREGUARD}\", and {name} is set. Only certificates have this attribute. Remove \
                     {name}, or set kind = \"{CLIENT_CERTIFICATE}\"."
                );
                let summary = format!("A WireGuard key has no {name}");
                let diagnostic = Diagnostic::error(summary).detail(detail).at(name);
                let value = config.attr(name);
                // Report an attribute only if its value is known, as an unknown value may turn out to be null.
                (!value.is_null() && !value.is_unknown()).then_some(diagnostic)
            }));
        }
    }

    async fn open(&self, config: Value, _call: &Call) -> Opened {
        match generate_pair(config) {
            Ok(result) => Opened::new(result),
            Err(failure) => Opened::failed(
                Diagnostic::error("The key pair could not be generated").detail(format!(
                    "{failure}. Check the random number generator of this machine, and try again."
                )),
            ),
        }
    }
}

fn inputs() -> [Attribute; 3] {
    [
        Attribute::string("kind").required().describe(
            "`wireguard` for a WireGuard key, like `wg genkey`, or `client-certificate` for an ECDSA P-384 key with a \
             certificate, like `incus remote generate-certificate`.",
        ),
        Attribute::string("common_name")
            .optional()
            .validate(validate_common_name)
            .describe("The certificate's common name (CN); `homelab` if unset. Only for `client-certificate`."),
        Attribute::string("validity")
            .optional()
            .validate(validate_validity)
            .describe(
                "How long the certificate is valid, such as `720h`; ten years if unset. Only for `client-certificate`.",
            ),
    ]
}

fn outputs() -> [Attribute; 4] {
    [
        Attribute::string("private_key")
            .computed()
            .sensitive()
            .describe("The private key: base64 for WireGuard, PEM (PKCS #8) for a certificate."),
        Attribute::string("public_key")
            .computed()
            .describe("The public key: base64 for WireGuard, PEM for a certificate."),
        Attribute::string("certificate")
            .computed()
            .describe("The certificate in PEM form; null for WireGuard."),
        Attribute::string("fingerprint").computed().describe(
            "The certificate's SHA-256 fingerprint, as Incus lists it; null for WireGuard.",
        ),
    ]
}

fn validate_common_name(value: &Value) -> Result<(), Diagnostic> {
    let text = value.as_str().unwrap_or_default();
    let length = text.chars().count();
    if (1..=LONGEST_COMMON_NAME).contains(&length) && !text.chars().any(char::is_control) {
        return Ok(());
    }
    let shown: String = text.chars().take(LONGEST_COMMON_NAME).collect();
    Err(
        Diagnostic::error("The common name of a certificate is not valid").detail(format!(
            "The common name {shown:?} has {length} characters. Expected 1 to {LONGEST_COMMON_NAME}, without control \
             characters. Shorten or correct it, or leave it out."
        )),
    )
}

fn validate_validity(value: &Value) -> Result<(), Diagnostic> {
    validate_duration(value)?;
    let text = value.as_str().unwrap_or_default();
    match domain_spec::value::duration::parse(text) {
        Ok(validity) if validity >= SHORTEST_VALIDITY => Ok(()),
        Ok(_) => Err(
            Diagnostic::error("The validity of a certificate is too short").detail(format!(
                "The validity is {text:?}. Expected at least \"1m\". Set a longer one, or leave it out to get the \
                 default of ten years."
            )),
        ),
        Err(error) => Err(
            Diagnostic::error("The validity of a certificate is not valid").detail(format!(
                "The duration {text:?} {error}. Expected a duration such as \"720h\"."
            )),
        ),
    }
}

fn client_certificate(config: &Value) -> CertificateSpec {
    let validity = config.attr("validity").as_str();
    let validity = validity.and_then(|text| domain_spec::value::duration::parse(text).ok());
    let common_name = config.attr("common_name").as_str();
    CertificateSpec {
        common_name: common_name.unwrap_or(DEFAULT_COMMON_NAME).to_owned(),
        validity: validity.unwrap_or(DEFAULT_VALIDITY),
        now: Timestamp::now(),
    }
}

/// Generates a key pair and returns `config` with the computed attributes set.
fn generate_pair(config: Value) -> Result<Value, String> {
    let mut result = config;
    if result.attr("kind").as_str() == Some(WIREGUARD) {
        let pair = keys::wireguard().map_err(|failure| failure.to_string())?;
        result.set_attr("private_key", pair.private_key);
        result.set_attr("public_key", pair.public_key);
        result.set_attr("certificate", Value::Null);
        result.set_attr("fingerprint", Value::Null);
    } else {
        let pair = certificate::self_signed(&client_certificate(&result))
            .map_err(|failure| failure.to_string())?;
        result.set_attr("private_key", pair.private_key);
        result.set_attr("public_key", pair.public_key);
        result.set_attr("certificate", pair.certificate);
        result.set_attr("fingerprint", pair.fingerprint.to_string());
    }
    Ok(result)
}

#[cfg(test)]
mod tests;
