//! A client for one repository of an OCI registry. It resolves tags to digests and reads image configurations.

mod auth;
mod config;
mod tags;

use http::header::{ACCEPT, AUTHORIZATION, HeaderValue};
use http::{HeaderMap, Method, StatusCode};
use sha2::{Digest as _, Sha256};

use super::fetch::{FetchRequest, fetch_url};
use super::{Credentials, Error};
use crate::envelope::Reply;
use crate::request::escape;

pub use config::Config;

/// The `Accept` header: the media types of indexes and manifests.
const MANIFESTS: &str = "application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, \
     application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.docker.distribution.manifest.v2+json";

/// The size limit of a manifest or an image configuration. Registries and `skopeo`, which Incus runs, also allow 4 MiB.
const LARGEST_DOCUMENT: usize = 4 << 20;

/// A repository of a registry. It caches its token for later requests.
pub struct Repository {
    server: String,
    name: String,
    credentials: Option<Credentials>,
    headers: HeaderMap,
}

impl Repository {
    /// Creates the client without sending a request.
    pub fn new(server: &str, repository: &str) -> Self {
        let (server, name) = address(server, repository);
        Self {
            server,
            name,
            credentials: None,
            headers: HeaderMap::from_iter([(ACCEPT, HeaderValue::from_static(MANIFESTS))]),
        }
    }

    /// Sets the credentials. They are sent only after the registry has asked for them.
    #[must_use]
    pub fn with_credentials(mut self, credentials: Option<Credentials>) -> Self {
        self.credentials = credentials;
        self
    }

    /// Checks that this client may read the image with this digest. A missing image is not an error.
    ///
    /// # Errors
    /// [`Error::WrongLogin`] or [`Error::Denied`] if the registry refuses access.
    pub async fn check_access(&mut self, digest: &str) -> Result<(), Error> {
        let url = self.url("manifests", digest);
        let reply = self.send(Method::HEAD, &url).await?;
        match reply.status {
            StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED => Ok(()),
            _ => self.check(&reply, &url, &self.name),
        }
    }

    /// Resolves a tag to its current digest, `sha256:…`. Downloads the manifest only if a HEAD request returns no
    /// digest.
    ///
    /// # Errors
    /// [`Error::NotFound`] if the registry has no such tag, or [`Error::Login`] if it requires a login.
    pub async fn digest(&mut self, tag: &str) -> Result<String, Error> {
        let url = self.url("manifests", &escape(tag));
        let mut reply = self.send(Method::HEAD, &url).await?;
        if reply.status.is_success()
            && let Some(digest) = digest_header(&reply)
        {
            return Ok(digest);
        }
        // Fall back to GET, because a few registries don't support HEAD or omit the digest there.
        if reply.status.is_success() || reply.status == StatusCode::METHOD_NOT_ALLOWED {
            reply = self.send(Method::GET, &url).await?;
        }
        self.check(&reply, &url, &format!("{}:{tag}", self.name))?;
        Ok(digest_header(&reply).unwrap_or_else(|| digest_of(&reply.body)))
    }

    fn url(&self, kind: &str, reference: &str) -> String {
        format!("{}/v2/{}/{kind}/{reference}", self.server, self.name)
    }

    /// Sends a request. After a 401, authenticates and retries once.
    async fn send(&mut self, method: Method, url: &str) -> Result<Reply, Error> {
        let mut question = FetchRequest {
            body: bytes::Bytes::new(),
            method,
            url,
            headers: self.headers.clone(),
            max_size: LARGEST_DOCUMENT,
        };
        let reply = fetch_url(&question).await?;
        if reply.status != StatusCode::UNAUTHORIZED {
            return Ok(reply);
        }
        let Some(authorization) = self.authorization(&reply).await? else {
            return Ok(reply);
        };
        let is_password = authorization.as_bytes().starts_with(b"Basic ");
        self.headers.insert(AUTHORIZATION, authorization);
        question.headers = self.headers.clone();
        let reply = fetch_url(&question).await?;
        if is_password && reply.status == StatusCode::UNAUTHORIZED {
            return Err(Error::WrongLogin);
        }
        Ok(reply)
    }

    /// Fails if the response has an error status or a truncated body.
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

/// Returns the base URL of the registry's API and the full name of the repository.
///
/// For `docker.io`, the API is at `registry-1.docker.io`, and `nginx` becomes `library/nginx`. If `server` has a path,
/// as in `https://host/team`, then `web` becomes `team/web`.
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

/// Returns the repository name that Incus needs for a pull. Docker Hub's official images need the prefix `library/`.
/// Incus adds the prefix only for `docker.io`, so this function adds it for Docker Hub's other host names.
pub fn repository_to_pull(server: &str, repository: &str) -> String {
    let hosts = [
        "https://registry-1.docker.io",
        "https://registry.hub.docker.com",
    ];
    if hosts.contains(&server) && !repository.contains('/') {
        format!("library/{repository}")
    } else {
        repository.to_owned()
    }
}

fn digest_header(reply: &Reply) -> Option<String> {
    let digest = reply.headers.get("docker-content-digest")?.to_str().ok()?;
    is_digest(digest).then(|| digest.to_owned())
}

fn is_digest(text: &str) -> bool {
    let hexadecimal = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    text.strip_prefix("sha256:")
        .is_some_and(|digits| digits.len() == 64 && digits.bytes().all(hexadecimal))
}

fn digest_of(manifest: &[u8]) -> String {
    let digits = base16ct::lower::encode_string(&Sha256::digest(manifest));
    format!("sha256:{digits}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn maps_docker_hub_to_its_api_host() {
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

    /// The repository name for the pull, such as `library/nginx`, must match the name used to resolve the tag.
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
