//! Builds a [`Cluster`] from the provider block: the Incus endpoints, the client certificate and the accepted server
//! certificates. Attributes override environment variables, and both override the settings of a remote.

pub(crate) mod nats_block;
pub(crate) mod registries;

use std::ffi::OsString;

use domain_spec::value::given::Given;
use incus::{Client, ClientPaths, Endpoint, Fingerprint, Identity, Limits, Remote, Trust};
use reconcile::cluster::{Cluster, Settings};
use reconcile::image;
use tfplugin::{Diagnostic, Diagnostics, Path, Value};

use crate::diagnose;
use crate::given::{given, list, text};

/// A function that reads an environment variable.
pub(crate) type EnvLookup<'a> = &'a dyn Fn(&str) -> Option<OsString>;

/// The settings from the provider block and the environment.
pub(crate) struct Connection {
    endpoints: Given<Vec<Given<String>>>,
    remote: Given<String>,
    client_certificate: Given<String>,
    client_key: Given<String>,
    server_fingerprints: Given<Vec<Given<String>>>,
    registries: Value,
    settings: Settings,
}

impl Connection {
    /// Reads the provider block. Unset attributes fall back to environment variables.
    pub(crate) fn read(config: &Value, variable: EnvLookup<'_>) -> Self {
        // If the block sets `endpoints` or `remote`, ignore both `HOMELAB_ENDPOINTS` and `HOMELAB_REMOTE`.
        let is_place = |name: &str| matches!(name, "endpoints" | "remote");
        let place_chosen = ["endpoints", "remote"]
            .iter()
            .any(|name| !config.attr(name).is_null());
        let elsewhere = |name: &str| {
            if is_place(name) && place_chosen {
                Given::Absent
            } else {
                from_environment(name, variable)
            }
        };
        let text = |name: &str| text(config.attr(name)).or(|| elsewhere(name));
        let texts = |name: &str| {
            given(config.attr(name), list).or(|| elsewhere(name).map(|line| split(&line)))
        };
        Self {
            endpoints: texts("endpoints"),
            remote: text("remote"),
            client_certificate: text("client_certificate"),
            client_key: text("client_key"),
            server_fingerprints: texts("server_fingerprints"),
            registries: config.attr("registries").clone(),
            settings: Settings::read(|name| text(name).known().cloned()),
        }
    }

    /// Validates all known settings. Opens no file and no connection.
    pub(crate) fn check(&self) -> Diagnostics {
        let (_, mut diagnostics) = registries::read(&self.registries);
        let endpoints = parse_list("endpoints", &self.endpoints, endpoint, &mut diagnostics);
        parse_list(
            "server_fingerprints",
            &self.server_fingerprints,
            fingerprint,
            &mut diagnostics,
        );
        if self.endpoints.known().is_some() && self.remote.known().is_some() {
            diagnostics.push(
                Diagnostic::error("Endpoints and a remote are both given")
                    .detail("Set only one of `endpoints` and `remote`. Check `HOMELAB_ENDPOINTS` and `HOMELAB_REMOTE`, \
                        too.")
                    .at("remote"),
            );
        }
        let over_network = |endpoint: &Endpoint| matches!(endpoint, Endpoint::Https { .. });
        let shown = !self.client_certificate.is_unknown() && !self.client_key.is_unknown();
        match self.identity() {
            Err(diagnostic) => diagnostics.push(diagnostic),
            Ok(None) if shown && endpoints.iter().any(over_network) => diagnostics.push(
                Diagnostic::error("An https endpoint needs a client certificate")
                    .detail(
                        "Set `client_certificate` and `client_key`. `incus remote generate-certificate` creates both \
                         in `~/.config/incus`. Then run `incus config trust add-certificate client.crt` on a member. \
                         If you run OpenTofu on a member, use `unix:///var/lib/incus/unix.socket` instead, which needs \
                         no certificate.",
                    )
                    .at("endpoints"),
            ),
            Ok(_) => {}
        }
        diagnostics
    }

    /// Builds the cluster client, which connects on first use. The block must be fully known and validated.
    ///
    /// # Errors
    /// If the remote can't be loaded or the endpoint list is empty.
    pub(crate) fn cluster(&self, variable: EnvLookup<'_>) -> Result<Cluster, Diagnostic> {
        let identity = self.identity()?;
        let remote = match self.remote.known() {
            Some(name) => Some(find_remote(name, identity.clone(), variable)?),
            None => None,
        };
        let mut ignored = Diagnostics::new();
        let mut written = parse_list("endpoints", &self.endpoints, endpoint, &mut ignored);
        let fingerprints = &self.server_fingerprints;
        let mut trust = Trust {
            identity,
            server_fingerprints: parse_list("", fingerprints, fingerprint, &mut ignored),
            expected: None,
        };
        if let Some(remote) = remote {
            written.extend(remote.endpoints);
            trust.identity = remote.trust.identity;
            trust.expected = remote.trust.expected;
        } else if self.endpoints.is_set() && written.is_empty() {
            // Don't fall back to the local Incus: it may be a different server than the user meant.
            return Err(Diagnostic::error("The list of endpoints is empty").detail(
                "Add an address, or remove `endpoints` to use the Incus on this machine.",
            ));
        }
        if written.is_empty() {
            written = Endpoint::of_this_machine(variable);
        }
        let client = Client::with_trust(written, Limits::default(), trust);
        let (logins, _) = registries::read(&self.registries);
        Ok(Cluster::new(client, self.settings.clone())
            .with_logins(logins)
            .with_image_cache(image::cache_folder())
            .with_agent_images(image::agent_images()))
    }

    /// Parses the client certificate and key. Returns `None` if both are unset or either is unknown.
    fn identity(&self) -> Result<Option<Identity>, Diagnostic> {
        if self.client_certificate.is_unknown() || self.client_key.is_unknown() {
            return Ok(None);
        }
        let (certificate, key) = (self.client_certificate.known(), self.client_key.known());
        let identity = Identity::from_pem(certificate.map(String::as_str), key.map(String::as_str));
        identity.map_err(|error| diagnose::identity(&error))
    }
}

/// Parses the elements of a list, and reports each invalid element at its index.
fn parse_list<T>(
    name: &str,
    list: &Given<Vec<Given<String>>>,
    parse: fn(&str) -> Result<T, Diagnostic>,
    diagnostics: &mut Diagnostics,
) -> Vec<T> {
    let mut all = Vec::new();
    for (index, element) in list.known().into_iter().flatten().enumerate() {
        let at = Path::new(name).index(i64::try_from(index).unwrap_or(i64::MAX));
        match element.known().map(|text| parse(text)) {
            Some(Ok(one)) => all.push(one),
            Some(Err(mut diagnostic)) => {
                // Say which element is invalid. OpenTofu can't point to it if it came from an environment variable.
                diagnostic.detail =
                    format!("Entry {} of `{name}`: {}", index + 1, diagnostic.detail);
                diagnostics.push(diagnostic.at(at));
            }
            None if element.is_unknown() => {}
            // Reject a null element. Skipping a null fingerprint could make the client accept any server.
            None => diagnostics.push(
                Diagnostic::error(format!("An element of {name} is null"))
                    .detail("Give the element a value, or remove it from the list.")
                    .at(at),
            ),
        }
    }
    all
}

fn endpoint(text: &str) -> Result<Endpoint, Diagnostic> {
    Endpoint::parse(text)
        .map_err(|error| Diagnostic::error("An endpoint is not valid").detail(format!("{error}.")))
}

fn fingerprint(text: &str) -> Result<Fingerprint, Diagnostic> {
    Fingerprint::parse(text).map_err(|error| {
        Diagnostic::error("A server fingerprint is not valid").detail(format!(
            "{error}. Run `incus info | grep certificate_fingerprint` on a member to see the fingerprint."
        ))
    })
}

fn find_remote(
    name: &str,
    given: Option<Identity>,
    variable: EnvLookup<'_>,
) -> Result<Remote, Diagnostic> {
    let Some(folders) = ClientPaths::of(variable) else {
        return Err(
            Diagnostic::error(format!("The remote {name:?} cannot be looked up")).detail(
                "The configuration of your Incus client was not found, because neither INCUS_CONF nor HOME is set. Set one of \
                 them, or use `endpoints`.",
            ),
        );
    };
    folders
        .remote(name, given)
        .map_err(|error| diagnose::remote(name, &error))
}

/// Reads the `HOMELAB_*` variable of an attribute. An empty variable counts as unset.
pub(crate) fn from_environment(attribute: &str, variable: EnvLookup<'_>) -> Given<String> {
    let value = variable(&format!("HOMELAB_{}", attribute.to_uppercase()));
    match value.and_then(|value| value.into_string().ok()) {
        Some(value) if !value.is_empty() => Given::Known(value),
        _ => Given::Absent,
    }
}

fn split(line: &str) -> Vec<Given<String>> {
    let parts = line
        .split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty());
    parts.map(|part| Given::Known(part.to_owned())).collect()
}

#[cfg(test)]
mod tests;
