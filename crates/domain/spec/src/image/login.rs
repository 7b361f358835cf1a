//! The logins for OCI registries from the provider block.
//! Each revision of an app stores the logins that the agent needs to pull the app's images. The logins are not part
//! of the spec, so a new password starts no rollout.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use crate::app::AppSpec;
use crate::app::secret::Secret;
use crate::image::{ImageServer, Protocol};

/// The canonical name of Docker Hub, and its other host names.
const DOCKER_HUB: &str = "docker.io";
const DOCKER_HUB_HOSTS: [&str; 3] = [
    "index.docker.io",
    "registry-1.docker.io",
    "registry.hub.docker.com",
];

/// The login for one registry. The user name is a secret too, because some registries expect a token there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    pub username: Secret,
    /// The password or access token.
    pub password: Secret,
}

/// Logins, keyed by the name that [`registry`] returns.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Logins(pub BTreeMap<String, Login>);

/// Returns the canonical name of a registry written as `host` or `host:port`; `None` for any other text.
pub fn registry(written: &str) -> Option<String> {
    let server = ImageServer::parse(Protocol::Oci, &format!("https://{written}")).ok()?;
    registry_of(&server).filter(|_| !written.contains('/'))
}

/// Returns the canonical registry name of an image server; `None` if it is not an OCI registry.
pub fn registry_of(server: &ImageServer) -> Option<String> {
    let (_, rest) = server.url.split_once("://")?;
    let host = rest.split('/').next()?;
    let host = host.strip_suffix(":443").unwrap_or(host);
    let host = if DOCKER_HUB_HOSTS.contains(&host) {
        DOCKER_HUB
    } else {
        host
    };
    (server.protocol == Protocol::Oci).then(|| host.to_owned())
}

impl Logins {
    pub fn get(&self, server: &ImageServer) -> Option<&Login> {
        self.0.get(&registry_of(server)?)
    }

    /// Returns the logins that the images of these specs need.
    pub fn needed_by<'a>(&self, specs: impl IntoIterator<Item = &'a AppSpec>) -> Self {
        let needed = specs.into_iter().filter_map(|spec| {
            let server = spec.image.server.as_ref()?;
            Some((registry_of(server)?, self.get(server)?.clone()))
        });
        Self(needed.collect())
    }

    /// Returns the registry of the spec's image if `self` and `stored` have different logins for that registry.
    pub fn changed_for(&self, spec: &AppSpec, stored: Option<&Self>) -> Option<String> {
        let server = spec.image.server.as_ref()?;
        let stored = stored.and_then(|stored| stored.get(server));
        registry_of(server).filter(|_| self.get(server) != stored)
    }

    /// Serialises the logins for the fleet project, with passwords in plain text; `None` if there are no logins.
    pub fn to_stored(&self) -> Option<String> {
        let exposed = self.0.iter().map(|(registry, login)| {
            let (username, password) = (login.username.expose(), login.password.expose());
            (
                registry.clone(),
                json!({ "username": username, "password": password }),
            )
        });
        let logins: Map<String, Value> = exposed.collect();
        (!logins.is_empty()).then(|| Value::Object(logins).to_string())
    }

    /// Parses stored logins. Treats an unreadable login as missing, so that the next apply stores it again.
    pub fn from_stored(text: &str) -> Self {
        let stored: Map<String, Value> = serde_json::from_str(text).unwrap_or_default();
        let logins = stored.into_iter().filter_map(|(registry, login)| {
            let secret = |key: &str| login.get(key)?.as_str().map(Secret::new);
            let (username, password) = (secret("username")?, secret("password")?);
            Some((registry, Login { username, password }))
        });
        Self(logins.collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::app::{AppType, Replicas};
    use crate::image::{Image, ImageReference};

    fn logins(passwords: &[(&str, &str)]) -> Logins {
        let login = |(registry, password): &(&str, &str)| {
            let (username, password) = (Secret::new("me"), Secret::new(*password));
            ((*registry).to_owned(), Login { username, password })
        };
        Logins(passwords.iter().map(login).collect())
    }

    fn app(protocol: Protocol, url: &str) -> AppSpec {
        let mut image = Image::local(ImageReference::Alias("web:1".to_owned()));
        image.server = ImageServer::parse(protocol, url).ok();
        AppSpec::new("web", AppType::GenericStateless, Replicas::Count(1), image)
    }

    #[test]
    fn a_registry_is_a_host_with_an_optional_port() {
        for (written, expected) in [
            ("GHCR.io", Some("ghcr.io")),
            ("ghcr.io:443", Some("ghcr.io")),
            ("10.0.0.5:5000", Some("10.0.0.5:5000")),
            ("index.docker.io", Some("docker.io")),
            ("https://ghcr.io", None),
            ("ghcr.io/org", None),
            ("me:secret@ghcr.io", None),
            ("", None),
        ] {
            assert_eq!(registry(written).as_deref(), expected, "{written}");
        }
    }

    #[test]
    fn an_app_needs_only_the_login_of_its_own_registry() {
        let all = logins(&[("docker.io", "a"), ("r.lan", "b")]);
        for (protocol, url, expected) in [
            (
                Protocol::Oci,
                "https://registry-1.docker.io",
                &[("docker.io", "a")][..],
            ),
            (Protocol::Oci, "https://r.lan/group", &[("r.lan", "b")]),
            (Protocol::Oci, "https://r.lan:5000", &[]),
            (Protocol::Oci, "https://r.lan.example", &[]),
            (Protocol::Simplestreams, "https://r.lan", &[]),
        ] {
            assert_eq!(
                all.needed_by([&app(protocol, url)]),
                logins(expected),
                "{url}"
            );
        }
    }

    #[test]
    fn a_new_changed_or_removed_login_differs_from_the_stored_one() {
        let spec = app(Protocol::Oci, "https://r.lan");
        let (old, new) = (logins(&[("r.lan", "a")]), logins(&[("r.lan", "b")]));
        let unrelated = logins(&[("ghcr.io", "c")]);
        for (given, stored, has_changed) in [
            (&old, Some(&old), false),
            (&new, Some(&old), true),
            (&new, None, true),
            (&unrelated, Some(&old), true),
            (&unrelated, None, false),
        ] {
            assert_eq!(given.changed_for(&spec, stored).is_some(), has_changed);
        }
    }

    #[test]
    fn logins_round_trip_and_are_not_printed() {
        let given = logins(&[("r.lan", "hunter2\"")]);
        let stored = given.to_stored().expect("one login");
        assert_eq!(Logins::from_stored(&stored), given);
        assert!(!format!("{given:?}").contains("hunter2"));
        assert_eq!(Logins::from_stored("[").to_stored(), None);
    }
}
