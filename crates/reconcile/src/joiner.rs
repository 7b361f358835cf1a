//! Loads and validates the joiner certificate: the client certificate with which the agent joins machines to the
//! cluster.

use domain_spec::agent::AgentSettings;
use domain_spec::value::issue::{Issue, attribute};
use incus::{Identity, IdentityError};

use crate::cluster::Cluster;

/// Returns `None` if the agent app has no joiner certificate.
pub(crate) fn identity(settings: &AgentSettings) -> Result<Option<Identity>, IdentityError> {
    let certificate = settings
        .joiner
        .as_ref()
        .map(|joiner| joiner.certificate.as_str());
    Identity::from_pem(certificate, settings.joiner_key().map(|key| key.expose()))
}

/// Rejects a joiner key that doesn't match the certificate, or that is the provider's own key.
pub(crate) fn check(cluster: &Cluster, settings: &AgentSettings) -> Option<Issue> {
    let (summary, reason) = match identity(settings) {
        Ok(Some(joiner)) if cluster.client.has_key_of(&joiner) => (
            "The joiner key is the provider's own key",
            "That key controls every machine, so it must not be stored in the cluster.".to_owned(),
        ),
        Ok(_) => return None,
        Err(error) => (
            "The joiner key can't be used",
            format!("The reason: {error}."),
        ),
    };
    let detail = format!("{reason} Use `joiner.crt` and `joiner.key` from `homelabctl cert new`.");
    Some(Issue::new(attribute("joiner_key_wo"), summary, detail))
}
