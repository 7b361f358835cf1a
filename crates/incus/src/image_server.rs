//! Resolves an image name to a digest or a fingerprint, without downloading the image.
//! Supports OCI registries, simplestreams servers and public Incus servers. Only registries get credentials.
//! [`Download`] reads a disk image from a web server.

mod credentials;
mod download;
pub(crate) mod fetch;

pub mod oci;
pub mod public;
pub mod simplestreams;

use crate::error::TransportError;

pub use credentials::Credentials;
pub use download::Download;

/// The name of an image on a simplestreams or Incus server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Name<'a> {
    /// An alias, which may point to another image later.
    Alias(&'a str),
    /// A fingerprint or a prefix of one.
    Fingerprint(&'a str),
}

impl Name<'_> {
    fn written(&self) -> &str {
        match self {
            Name::Alias(text) | Name::Fingerprint(text) => text,
        }
    }
}

/// The image to look up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ImageQuery<'a> {
    pub name: Name<'a>,
    /// Whether the image is for virtual machines rather than containers.
    pub is_vm: bool,
    /// The kernel's name of the architecture, such as `x86_64`.
    pub architecture: &'a str,
}

impl ImageQuery<'_> {
    /// Describes the image for error messages.
    fn describe(&self) -> String {
        let kind = if self.is_vm {
            "virtual machines"
        } else {
            "containers"
        };
        let name = self.name.written();
        format!("{name:?} for {kind} on {}", self.architecture)
    }
}

/// The failure of an image lookup. No variant contains a token that a server has sent.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The connection to the server failed.
    #[error("requesting {url}")]
    Unreachable {
        url: String,
        #[source]
        cause: TransportError,
    },
    #[error("there is no image {wanted}")]
    NotFound { wanted: String },
    /// The fingerprint prefix matches more than one image.
    #[error("more than one image matches {wanted}")]
    Ambiguous { wanted: String },
    /// The registry requires a login. Registries answer this way both for private and for missing images.
    #[error("the registry requires a login for {wanted}, or does not have that image")]
    Login { wanted: String },
    /// The registry does not accept the credentials.
    #[error("the registry has refused the user name or the password")]
    WrongLogin,
    /// The registry accepts the credentials but denies access to the image.
    #[error("the login has no access to {wanted}, or the registry does not have that image")]
    Denied { wanted: String },
    #[error("{url} answered with status {status}")]
    Refused { url: String, status: u16 },
    /// The response does not match the protocol.
    #[error("the response from {url} is invalid: {what}")]
    Unusable { url: String, what: String },
    /// The server redirects too often, to an invalid address, or from HTTPS to HTTP.
    #[error("{url} redirects to an address that the provider doesn't follow")]
    Redirected { url: String },
    /// The proxy from the environment did not forward the request.
    #[error("requesting {url}")]
    Proxy {
        url: String,
        #[source]
        cause: ProxyError,
    },
}

/// The failure of a proxy. Messages name the variable, such as `HTTPS_PROXY`, because its value may contain a password.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ProxyError {
    /// The environment variable holds an unsupported proxy address, such as `socks5://…`.
    #[error("{variable} is not the address of an http:// or https:// proxy")]
    Invalid { variable: String },
    #[error("connecting to the proxy of {variable}")]
    Unreachable {
        variable: String,
        #[source]
        cause: TransportError,
    },
    #[error("the proxy of {variable} answered with {status}")]
    Refused {
        variable: String,
        status: http::StatusCode,
    },
}

impl Error {
    /// Whether the server reported that the image is missing or not accessible.
    pub fn is_not_found(&self) -> bool {
        matches!(
            self,
            Self::NotFound { .. } | Self::Login { .. } | Self::Denied { .. }
        )
    }

    fn proxy(url: &str, cause: ProxyError) -> Self {
        let url = url.to_owned();
        Self::Proxy { url, cause }
    }

    fn unusable(url: &str, what: impl ToString) -> Self {
        Self::Unusable {
            url: url.to_owned(),
            what: what.to_string(),
        }
    }
}
