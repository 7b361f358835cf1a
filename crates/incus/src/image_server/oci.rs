//! A repository in a registry of OCI images: which digest a tag names, and how an image is configured.
//!
//! `oci/auth.rs` logs in if the registry asks for it, and `oci/config.rs` reads the configuration.

mod auth;
mod config;

use http::header::{ACCEPT, AUTHORIZATION, HeaderValue};
use http::{HeaderMap, Method, StatusCode};
use sha2::{Digest as _, Sha256};

use super::fetch::{Question, ask};
use super::{Credentials, Error};
use crate::envelope::Reply;
use crate::request::escape;

pub use config::Config;

/// What a name may stand for.
const MANIFESTS: &str = "application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, \
     application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.docker.distribution.manifest.v2+json";

/// Registries take manifests of up to 4 MiB, and Incus's `skopeo` reads configurations of that size.
const LARGEST_DOCUMENT: usize = 4 << 20;

/// A repository of a registry. It keeps its token for further requests.
pub struct Repository {
    server: String,
    name: String,
    credentials: Option<Credentials>,
    headers: HeaderMap,
}

impl Repository {
    /// A repository; nothing is sent yet.
    pub fn new(server: &str, repository: &str) -> Self {
        let (server, name) = address(server, repository);
        Self {
            server,
            name,
            credentials: None,
            headers: HeaderMap::from_iter([(ACCEPT, HeaderValue::from_static(MANIFESTS))]),
        }
    }

    /// The same with credentials, which it sends only when the registry asks for them.
    #[must_use]
    pub fn with_credentials(mut self, credentials: Option<Credentials>) -> Self {
        self.credentials = credentials;
        self
    }

    /// Checks that the registry lets this client read the image with this digest. A missing image is no error here.
    ///
    /// # Errors
    /// [`Error::WrongLogin`] or [`Error::Denied`], or if the registry does not answer.
    pub async fn check_access(&mut self, digest: &str) -> Result<(), Error> {
        let url = self.url("manifests", digest);
        let reply = self.send(Method::HEAD, &url).await?;
        match reply.status {
            StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED => Ok(()),
            _ => self.check(&reply, &url, &self.name),
        }
    }

    /// The digest that a tag names now, as `sha256:…`. This downloads the manifest only if the registry sends no digest.
    ///
    /// # Errors
    /// [`Error::NotFound`] if the registry has no such tag, [`Error::Login`] if it does not say.
    pub async fn digest(&mut self, tag: &str) -> Result<String, Error> {
        let url = self.url("manifests", &escape(tag));
        let mut reply = self.send(Method::HEAD, &url).await?;
        if reply.status.is_success()
            && let Some(digest) = told_digest(&reply)
        {
            return Ok(digest);
        }
        // A few registries tell the digest of what they send alone, or know no HEAD.
        if reply.status.is_success() || reply.status == StatusCode::METHOD_NOT_ALLOWED {
            reply = self.send(Method::GET, &url).await?;
        }
        self.check(&reply, &url, &format!("{}:{tag}", self.name))?;
        Ok(told_digest(&reply).unwrap_or_else(|| digest_of(&reply.body)))
    }

    fn url(&self, kind: &str, reference: &str) -> String {
        format!("{}/v2/{}/{kind}/{reference}", self.server, self.name)
    }

    /// Sends a request, and once more with authorization if the registry asks for it.
    async fn send(&mut self, method: Method, url: &str) -> Result<Reply, Error> {
        let mut question = Question {
            method,
            url,
            headers: self.headers.clone(),
            most: LARGEST_DOCUMENT,
        };
        let reply = ask(&question).await?;
        if reply.status != StatusCode::UNAUTHORIZED {
            return Ok(reply);
        }
        let Some(authorization) = self.authorization(&reply).await? else {
            return Ok(reply);
        };
        let is_password = authorization.as_bytes().starts_with(b"Basic ");
        self.headers.insert(AUTHORIZATION, authorization);
        question.headers = self.headers.clone();
        let reply = ask(&question).await?;
        if is_password && reply.status == StatusCode::UNAUTHORIZED {
            return Err(Error::WrongLogin);
        }
        Ok(reply)
    }

    /// Refuses an answer that is no complete document.
    fn check(&self, reply: &Reply, url: &str, wanted: &str) -> Result<(), Error> {
        match reply.status {
            StatusCode::NOT_FOUND => Err(Error::NotFound {
                wanted: format!("{wanted:?}"),
            }),
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
                let wanted = wanted.to_owned();
                Err(match self.credentials {
                    Some(_) => Error::Denied { wanted },
                    None => Error::Login { wanted },
                })
            }
            status if !status.is_success() => Err(Error::Refused {
                url: url.to_owned(),
                status: status.as_u16(),
            }),
            _ if reply.truncated => Err(Error::unusable(url, "it is larger than 4 MiB")),
            _ => Ok(()),
        }
    }
}

/// Where a registry answers, and what a repository is called there.
///
/// Docker Hub's API has another host name, and its official images are in an implicit folder. A path after the host is a part
/// of every repository.
fn address(server: &str, repository: &str) -> (String, String) {
    let (scheme, rest) = server.split_once("://").unwrap_or(("https", server));
    let (host, folder) = rest.split_once('/').unwrap_or((rest, ""));
    let repository = match folder {
        "" => repository.to_owned(),
        folder => format!("{folder}/{repository}"),
    };
    if !["docker.io", "index.docker.io"].contains(&host) {
        let repository = repository_to_pull(server, &repository);
        return (format!("{scheme}://{host}"), repository);
    }
    let hub = "https://registry-1.docker.io";
    (hub.to_owned(), repository_to_pull(hub, &repository))
}

/// The name under which Incus can pull a repository. It completes the names of Docker Hub's own images only if the server is
/// `docker.io`, and not if it is one of the hosts that answer for it.
pub fn repository_to_pull(server: &str, repository: &str) -> String {
    let hosts = [
        "https://registry-1.docker.io",
        "https://registry.hub.docker.com",
    ];
    match hosts.contains(&server) && !repository.contains('/') {
        true => format!("library/{repository}"),
        false => repository.to_owned(),
    }
}

fn told_digest(reply: &Reply) -> Option<String> {
    let digest = reply.headers.get("docker-content-digest")?.to_str().ok()?;
    is_digest(digest).then(|| digest.to_owned())
}

fn is_digest(text: &str) -> bool {
    let hexadecimal = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    text.strip_prefix("sha256:")
        .is_some_and(|digits| digits.len() == 64 && digits.bytes().all(hexadecimal))
}

fn digest_of(manifest: &[u8]) -> String {
    let digest = Sha256::digest(manifest);
    let digits: String = digest.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("sha256:{digits}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn docker_hub_is_not_where_its_name_says() {
        for (server, repository, expected) in [
            ("https://ghcr.io", "org/web", ("https://ghcr.io", "org/web")),
            ("http://h:5000", "web", ("http://h:5000", "web")),
            ("https://h/group/x", "web", ("https://h", "group/x/web")),
            (
                "https://docker.io",
                "nginx",
                ("https://registry-1.docker.io", "library/nginx"),
            ),
            (
                "https://registry-1.docker.io",
                "nginx",
                ("https://registry-1.docker.io", "library/nginx"),
            ),
            (
                "https://docker.io",
                "org/web",
                ("https://registry-1.docker.io", "org/web"),
            ),
        ] {
            let (found, name) = address(server, repository);
            assert_eq!((found.as_str(), name.as_str()), expected);
        }
    }

    /// What was looked up must be what the members pull.
    #[test]
    fn images_of_docker_hub_are_pulled_under_a_name_that_its_server_knows() {
        for (server, repository, expected) in [
            ("https://docker.io", "nginx", "nginx"),
            ("https://registry-1.docker.io", "nginx", "library/nginx"),
            ("https://registry.hub.docker.com", "nginx", "library/nginx"),
            ("https://registry-1.docker.io", "org/web", "org/web"),
            ("https://ghcr.io", "web", "web"),
        ] {
            assert_eq!(repository_to_pull(server, repository), expected, "{server}");
        }
    }
}
