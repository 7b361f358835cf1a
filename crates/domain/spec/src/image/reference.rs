//! References to OCI images as Docker writes them: `postgres:17`, `ghcr.io/miniflux/miniflux:2.2.9`.

use core::str::FromStr;

use super::{Image, ImageReference, ImageServer, OciName, Protocol};
use crate::image::login::registry_of;

const DOCKER_HUB: &str = "https://docker.io";

/// An invalid image reference. The message omits the input, which may hold a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "Expected an image as Docker writes it, such as \"postgres:17\", \"ghcr.io/org/web:1.2\" or \"org/web@sha256:…\", with the \
     repository in lower case. Logins go into `registries` in the provider block"
)]
pub struct ParseReferenceError;

/// Parses a Docker-style reference. Unlike Docker, accepts `http://` before a registry that has no HTTPS.
impl FromStr for Image {
    type Err = ParseReferenceError;

    fn from_str(text: &str) -> Result<Self, ParseReferenceError> {
        let (scheme, rest) = match text.split_once("://") {
            Some((scheme, rest)) => (Some(scheme), rest),
            None => (None, text),
        };
        let is_host =
            |first: &str| scheme.is_some() || first.contains(['.', ':']) || first == "localhost";
        let (url, name) = match (rest.split_once('/'), scheme) {
            (Some((host, name)), _) if is_host(host) => {
                (format!("{}://{host}", scheme.unwrap_or("https")), name)
            }
            (_, None) => (DOCKER_HUB.to_owned(), rest),
            (_, Some(_)) => return Err(ParseReferenceError),
        };
        OciName::parse(name).ok_or(ParseReferenceError)?;
        let server = ImageServer::parse(Protocol::Oci, &url).map_err(|_| ParseReferenceError)?;
        Ok(Image {
            server: Some(server),
            ..Image::local(ImageReference::Alias(name.to_owned()))
        })
    }
}

impl Image {
    pub fn is_oci(&self) -> bool {
        let server = self.server.as_ref();
        server.is_some_and(|server| server.protocol == Protocol::Oci)
    }

    /// Returns the canonical name of an OCI image, in which the repository begins with the registry's URL.
    pub fn full_name(&self) -> Option<OciName> {
        let server = self.server.as_ref()?;
        let (registry, mut name) = (
            registry_of(server)?,
            OciName::parse(self.reference.as_str())?,
        );
        let (scheme, rest) = server.url.split_once("://")?;
        if let Some((_, folder)) = rest.split_once('/') {
            name.repository = format!("{folder}/{}", name.repository);
        }
        let is_official = DOCKER_HUB.strip_prefix("https://") == Some(&registry)
            && !name.repository.contains('/');
        let library = if is_official { "library/" } else { "" };
        name.repository = format!("{scheme}://{registry}/{library}{}", name.repository);
        Some(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn image(url: &str, alias: &str) -> Image {
        Image {
            server: ImageServer::parse(Protocol::Oci, url).ok(),
            ..Image::local(ImageReference::Alias(alias.to_owned()))
        }
    }

    #[test]
    fn references_are_read_as_docker_reads_them() {
        for (text, url, alias) in [
            ("postgres:17", DOCKER_HUB, "postgres:17"),
            ("prom/prometheus", DOCKER_HUB, "prom/prometheus"),
            ("ghcr.io/org/web:1.2", "https://ghcr.io", "org/web:1.2"),
            ("localhost/web", "https://localhost", "web"),
            ("nas:5000/web:1", "https://nas:5000", "web:1"),
            ("http://nas/web:1", "http://nas", "web:1"),
        ] {
            assert_eq!(text.parse(), Ok(image(url, alias)), "{text}");
        }
        for text in [
            "",
            "Postgres",
            "ghcr.io/",
            "http://web",
            "ftp://h/web",
            "me:secret@ghcr.io/web",
            "web 1",
        ] {
            assert_eq!(text.parse::<Image>(), Err(ParseReferenceError), "{text}");
        }
    }

    #[test]
    fn equivalent_references_name_the_same_image() {
        for (text, url, alias, is_same) in [
            ("postgres", DOCKER_HUB, "library/postgres:latest", true),
            (
                "docker.io/library/postgres:17",
                "https://registry-1.docker.io",
                "postgres:17",
                true,
            ),
            ("ghcr.io/org/web:1", "https://ghcr.io/org", "web:1", true),
            ("postgres:17", DOCKER_HUB, "postgres:18", false),
            ("ghcr.io/web", "https://ghcr.io", "library/web", false),
            ("nas:5000/web", "http://nas:5000", "web", false),
        ] {
            let reference: Image = text.parse().expect(text);
            assert_eq!(
                reference.has_same_name(&image(url, alias)),
                is_same,
                "{text}"
            );
        }
    }
}
