//! Diagnostics about the connection to a cluster: the client certificate, the remote and the server's certificate.

use std::error::Error as _;

use incus::error::TransportError;
use incus::{Error, IdentityError, Notice, RemoteError, TrustError};
use tfplugin::Diagnostic;

use super::{capitalised, with_causes};

/// Reports an unusable client certificate or key. The message never includes their content.
pub(crate) fn identity(error: &IdentityError) -> Diagnostic {
    let (attribute, expected) = match error {
        IdentityError::KeyMissing { .. } => {
            ("client_key", "Set `client_key` or `HOMELAB_CLIENT_KEY`.")
        }
        IdentityError::CertificateMissing => (
            "client_certificate",
            "Set `client_certificate` or `HOMELAB_CLIENT_CERTIFICATE`.",
        ),
        IdentityError::KeyInCertificate => (
            "client_certificate",
            "Remove the private key from this attribute, which OpenTofu prints in plans. If a plan has shown the key \
             already, create a new key.",
        ),
        IdentityError::UnreadableCertificate => (
            "client_certificate",
            "Use the content of a file that contains `-----BEGIN CERTIFICATE-----`, such as `file(\"client.crt\")`.",
        ),
        IdentityError::KeyDoesNotFit { .. } => (
            "client_key",
            "Use the private key that the certificate was created with.",
        ),
        _ => (
            "client_key",
            "Use the content of a file that contains `-----BEGIN PRIVATE KEY-----` or `-----BEGIN EC PRIVATE KEY-----`, such as \
             `file(\"client.key\")`.",
        ),
    };
    Diagnostic::error("The client certificate and its key cannot be used")
        .detail(format!(
            "{} {expected}",
            with_causes(capitalised(&error.to_string()), None)
        ))
        .at(attribute)
}

/// Reports that the `remote` of the provider block is unusable.
pub(crate) fn remote(name: &str, error: &RemoteError) -> Diagnostic {
    let expected = match error {
        RemoteError::Unknown { .. } => {
            "Run `incus remote list` to see the remotes, or `incus remote add NAME ADDRESS` to add one."
        }
        RemoteError::ImageServer { .. } | RemoteError::LogIn { .. } => {
            "Use a remote that you added with a certificate (`incus remote add NAME ADDRESS`), or set `endpoints`, \
             `client_certificate` and `client_key`."
        }
        RemoteError::NoCertificate { .. } => {
            "Run `incus remote generate-certificate` to create one."
        }
        _ => {
            "Remove the remote and add it again (`incus remote add NAME ADDRESS`), or use `endpoints`."
        }
    };
    Diagnostic::error(format!(
        "The remote {name:?} of the provider cannot be used"
    ))
    .detail(format!(
        "{} {expected}",
        with_causes(capitalised(&error.to_string()), error.source())
    ))
}

/// Warns about the certificate of a server that the provider accepted.
pub(crate) fn notice(notice: &Notice) -> Diagnostic {
    match notice {
        Notice::TrustedOnFirstUse {
            endpoint,
            fingerprint,
        } => Diagnostic::warning(format!("{endpoint} was trusted on first use")).detail(format!(
            "The provider connected to this server for the first time. Its certificate has the fingerprint \
             {fingerprint}. Compare it with the output of `incus info | grep certificate_fingerprint` on a member. \
             IncusOS shows it on its screen at each start of Incus, as `Application TLS certificate fingerprint`. To \
             accept only this certificate from now on, add the fingerprint to the provider's `server_fingerprints`."
        )),
        Notice::Lapsed {
            endpoint, lapse, ..
        } => Diagnostic::warning(format!("The certificate of {endpoint} {lapse}")).detail(
            "The provider accepts the certificate because `server_fingerprints` lists it. To renew it, create a new \
             certificate, add the new fingerprint to that list, then run `incus cluster update-certificate`.",
        ),
        other => Diagnostic::warning(capitalised(&other.to_string())),
    }
}

/// Reports that the state has resources of one provider block on two different clusters.
pub(crate) fn two_clusters(error: &Error) -> Diagnostic {
    Diagnostic::error("The provider's settings name two clusters").detail(format!(
        "{} All resources of a provider block must be on one cluster. If you renewed the cluster's certificate or \
         replaced the cluster, add the new fingerprint to `server_fingerprints`. If you pointed `remote` at another \
         cluster, change `remote` back. Resources on another cluster need a provider block of their own.",
        with_causes(capitalised(&error.to_string()), error.source())
    ))
}

/// Returns advice for a request that failed because of the connection or the client certificate.
pub(super) fn hint(error: &Error) -> Option<String> {
    if is_restricted(error) {
        return Some(RESTRICTED.to_owned());
    }
    if !error.is_unreachable() {
        return None;
    }
    let attempts = match error {
        Error::Unreachable { attempts, .. } => attempts.as_slice(),
        _ => &[],
    };
    let advice = attempts.iter().find_map(|attempt| advice(&attempt.cause));
    let advice = advice.unwrap_or(
        "Check that Incus runs and that its address is right. The provider uses `endpoints` or `remote` of the provider block, \
         then `HOMELAB_ENDPOINTS` or `HOMELAB_REMOTE`, then the Incus on this machine.",
    );
    Some(format!("{advice} Nothing in the state was changed."))
}

const RESTRICTED: &str = "Incus trusts your client certificate for some projects only: it is restricted. The provider needs the \
     whole cluster, because it chooses members and keeps its records in a project of its own. Run `incus config trust list` on a \
     member to find the certificate, then `incus config trust edit FINGERPRINT`, and set `restricted: false`.";

/// Whether Incus refused a request because the client certificate is restricted to some projects.
fn is_restricted(error: &Error) -> bool {
    let (Error::Refused { code, message, .. } | Error::OperationFailed { code, message, .. }) =
        error
    else {
        return false;
    };
    let refusals = [
        "Certificate is restricted",
        "does not have permission for project",
        "does not have permissions for project",
    ];
    // Incus 6.0 refuses list requests with 500 instead of 403.
    matches!(code, 403 | 500) && refusals.iter().any(|part| message.contains(part))
}

fn advice(cause: &TransportError) -> Option<&'static str> {
    match cause {
        TransportError::Distrusted(distrust) => Some(match **distrust {
            TrustError::NotPinned { .. } => {
                "If this is your server and its certificate is new, add its fingerprint to `server_fingerprints`."
            }
            TrustError::Lapsed { .. } => {
                "Renew the certificate with `incus cluster update-certificate`, or add its fingerprint to \
                 `server_fingerprints` to accept it."
            }
            _ => {
                "The provider only uses the cluster that the state records, because all apps would look deleted on any \
                 other cluster. If you renewed the cluster's certificate or replaced the cluster, add the new \
                 fingerprint to `server_fingerprints`."
            }
        }),
        TransportError::Untrusted { .. } => Some(
            "On a member, run `incus config trust add-certificate client.crt`. If you did that already, compare \
             `client_certificate` with the output of `incus config trust list`. If you are replacing a certificate in \
             `homelab_trust`, connect with the previous one until an apply has trusted the new one.",
        ),
        TransportError::ClientCertificate { .. } => Some(
            "Create a new certificate and key, add the certificate with `incus config trust add-certificate client.crt`, and \
             set `client_certificate` and `client_key`.",
        ),
        TransportError::NotIncus { .. } | TransportError::Handshake(_) => {
            Some("Check the address and the port. Incus listens on port 8443 by default.")
        }
        TransportError::NoDatabase {
            clustered: true, ..
        } => Some(
            "The cluster has lost its quorum, or is choosing a new database leader. Try again in a minute. If it still fails, \
             start the members that are down. If they are dead for good, see the guide \"Making and keeping a cluster\".",
        ),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use incus::error::Attempt;
    use incus::{Endpoint, Fingerprint};

    use super::*;

    fn unreachable(cause: TransportError) -> Error {
        Error::Unreachable {
            doing: "listing the cluster's members".to_owned(),
            attempts: vec![Attempt {
                endpoint: Endpoint::parse("https://m1").expect("an endpoint"),
                cause,
            }],
        }
    }

    #[test]
    fn hint_for_restricted_certificate_names_trust_edit() {
        for (code, message) in [
            (403, "Certificate is restricted"),
            (403, "User does not have permission for project \"homelab\""),
            (
                500,
                "User does not have permissions for project \"homelab\"",
            ),
        ] {
            let error = Error::Refused {
                doing: "creating project homelab".to_owned(),
                endpoint: Endpoint::parse("https://m1").expect("an endpoint"),
                code,
                message: message.to_owned(),
            };
            let hint = hint(&error).expect("a hint");
            assert!(hint.contains("restricted") && hint.contains("incus config trust edit"));
        }
    }

    #[test]
    fn hint_for_non_incus_server_suggests_checking_the_address() {
        let hint = hint(&unreachable(TransportError::NotIncus { status: 200 }));
        assert!(hint.expect("a hint").contains("address and the port"));
    }

    /// When the cluster has lost its quorum, the hint must not suggest checking the endpoint.
    #[test]
    fn hint_distinguishes_lost_quorum_from_wrong_endpoint() {
        for (clustered, part) in [(true, "start the members"), (false, "`endpoints`")] {
            let server = Fingerprint::parse(&"ab".repeat(32)).expect("a fingerprint");
            let late = TransportError::AnswerTimeout(core::time::Duration::from_secs(45));
            let cause = TransportError::NoDatabase {
                server: Box::new(server),
                clustered,
                cause: Box::new(late),
            };
            let hint = hint(&unreachable(cause)).expect("a hint");
            assert!(hint.contains(part), "{clustered}: {hint}");
        }
    }
}
