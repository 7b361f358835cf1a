//! Servers of images: what a name stands for there, and nothing downloaded.
//!
//! ```text
//! oci.rs             a registry: the digest of a manifest, the configuration of an image
//! simplestreams.rs   files with an index: the fingerprint in a list of products
//! public.rs          a public Incus server
//!   └─ fetch.rs      sends a question and collects the answer: the only I/O here
//! ```
//!
//! `image::pull` then has a server of the cluster fetch what was found. Only registries get credentials (`credentials.rs`).

mod credentials;
mod fetch;

pub mod oci;
pub mod public;
pub mod simplestreams;

use crate::error::TransportError;

pub use credentials::Credentials;

/// How an image is named on a server that knows fingerprints.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Name<'a> {
    /// By a name that can move.
    Alias(&'a str),
    /// By its fingerprint, or the beginning of it.
    Fingerprint(&'a str),
}

impl Name<'_> {
    fn written(&self) -> &str {
        match self {
            Name::Alias(text) | Name::Fingerprint(text) => text,
        }
    }
}

/// What is asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Wanted<'a> {
    /// Its name.
    pub name: Name<'a>,
    /// Whether it is for virtual machines rather than for containers.
    pub is_vm: bool,
    /// The kernel's name of the architecture, such as `x86_64`.
    pub architecture: &'a str,
}

impl Wanted<'_> {
    /// The same in words.
    fn told(&self) -> String {
        let kind = match self.is_vm {
            true => "virtual machines",
            false => "containers",
        };
        let name = self.name.written();
        format!("{name:?} for {kind} on {}", self.architecture)
    }
}

/// Why a look-up came to nothing. None of these holds what a server has sent back as a secret.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The server could not be asked.
    #[error("asking {url}")]
    Unreachable {
        /// What was asked.
        url: String,
        /// Why not.
        #[source]
        cause: TransportError,
    },
    /// The server does not have it.
    #[error("there is no image {wanted}")]
    NotFound {
        /// What was asked for.
        wanted: String,
    },
    /// More than one image begins with this fingerprint.
    #[error("more than one image is {wanted}")]
    Ambiguous {
        /// What was asked for.
        wanted: String,
    },
    /// Registries answer like this for what is private, and for what does not exist.
    #[error("the registry wants a login for {wanted}, or does not have it")]
    Login {
        /// What was asked for.
        wanted: String,
    },
    /// The registry does not accept the credentials.
    #[error("the registry has refused the user name or the password")]
    WrongLogin,
    /// The registry accepts the credentials, and gives them no access to the image.
    #[error("the login has no access to {wanted}, or the registry does not have it")]
    Denied {
        /// What was asked for.
        wanted: String,
    },
    /// The server answered with an error.
    #[error("{url} answered with status {status}")]
    Refused {
        /// What was asked.
        url: String,
        /// The HTTP status.
        status: u16,
    },
    /// The answer is not what the protocol promises.
    #[error("the answer of {url} cannot be understood: {what}")]
    Unusable {
        /// What was asked.
        url: String,
        /// What is wrong with it.
        what: String,
    },
    /// The answer leads to more and more other addresses, or to one that is not secure.
    #[error("{url} redirects to an address that the provider doesn't follow")]
    Redirected {
        /// What was asked.
        url: String,
    },
    /// The proxy of the environment did not pass the request on.
    #[error("asking {url}")]
    Proxy {
        /// What was asked.
        url: String,
        /// Why not.
        #[source]
        cause: ProxyError,
    },
}

/// Why a proxy did not pass a request on. Its address may hold a password, so each message names its environment variable.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ProxyError {
    /// The variable holds something else, such as a SOCKS proxy.
    #[error("{variable} is not the address of an http:// or https:// proxy")]
    Invalid {
        /// The environment variable.
        variable: String,
    },
    /// The proxy does not answer.
    #[error("connecting to the proxy of {variable}")]
    Unreachable {
        /// The environment variable.
        variable: String,
        /// What happened to the connection.
        #[source]
        cause: TransportError,
    },
    /// The proxy answered with an error.
    #[error("the proxy of {variable} answered with {status}")]
    Refused {
        /// The environment variable.
        variable: String,
        /// Its answer.
        status: http::StatusCode,
    },
}

impl Error {
    /// Whether the server has said that there is no such image.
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
