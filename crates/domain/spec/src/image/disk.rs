//! A virtual machine's disk image from a file or a URL. A spec identifies it only by its checksum, so switching to
//! another mirror replaces no workload.

use core::fmt;
use core::str::FromStr;

use sha2::{Digest as _, Sha256};

use super::server::ParseServerError;
use super::{Image, ImageReference, ImageServer, Protocol};
use crate::value::hex::hex;

/// The start of the name of a disk image.
const NAME_PREFIX: &str = "disk:";

/// The length of each of the two parts of the name.
const NAME_DIGITS: usize = 8;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiskImage {
    pub source: Source,
    pub checksum: Checksum,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// A path on the computer that runs the provider.
    File(String),
    Url(Url),
}

/// The address of a download. `Debug` shows only its server, because the rest may hold a token.
#[derive(Clone, PartialEq, Eq)]
pub struct Url {
    server: String,
    path_and_query: String,
}

/// An invalid URL. The message omits the URL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ParseUrlError {
    #[error(transparent)]
    Server(#[from] ParseServerError),
    #[error("has a space or another character that needs percent-encoding")]
    Character,
}

impl Url {
    /// Returns the whole URL, which must not get into a message.
    pub fn expose(&self) -> String {
        format!("{}/{}", self.server, self.path_and_query)
    }
}

impl FromStr for Url {
    type Err = ParseUrlError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (scheme, rest) = text.split_once("://").ok_or(ParseServerError::Scheme)?;
        let (authority, path_and_query) = rest.split_once('/').unwrap_or((rest, ""));
        // The choice of protocol doesn't matter here, because all protocols validate an address in the same way.
        let server = ImageServer::parse(Protocol::Incus, &format!("{scheme}://{authority}"))?;
        let is_plain = |c: char| c.is_ascii_graphic() && !"\"<>`".contains(c);
        if !path_and_query.chars().all(is_plain) {
            return Err(ParseUrlError::Character);
        }
        Ok(Self {
            server: server.url,
            path_and_query: path_and_query.to_owned(),
        })
    }
}

impl fmt::Debug for Url {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/…", self.server)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Algorithm {
    Sha256,
    Sha512,
}

impl Algorithm {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Sha256 => "sha256",
            Self::Sha512 => "sha512",
        }
    }
}

/// The checksum of a file as it is published, before any unpacking.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checksum {
    algorithm: Algorithm,
    digits: String,
}

impl Checksum {
    /// Parses `sha256:DIGITS`, `sha512:DIGITS` or only the digits, in either case.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.to_ascii_lowercase();
        let (name, digits) = match text.split_once(':') {
            Some((name, digits)) => (Some(name), digits),
            None => (None, text.as_str()),
        };
        let algorithm = match digits.len() {
            64 => Algorithm::Sha256,
            128 => Algorithm::Sha512,
            _ => return None,
        };
        let is_valid = name.is_none_or(|name| name == algorithm.as_str())
            && digits.chars().all(|c| c.is_ascii_hexdigit());
        is_valid.then(|| Self {
            algorithm,
            digits: digits.to_owned(),
        })
    }

    pub fn algorithm(&self) -> Algorithm {
        self.algorithm
    }

    /// Returns the lower-case hexadecimal digits.
    pub fn digits(&self) -> &str {
        &self.digits
    }

    /// Returns the name of the image in specs and messages. It is part of the spec's hash. The first part is the start
    /// of the checksum, so that people recognise it. The second part is a hash of the whole checksum, so that every
    /// digit affects the name.
    pub fn image_name(&self) -> String {
        let hash = hex(&Sha256::digest(self.digits.as_bytes()));
        format!(
            "{NAME_PREFIX}{}-{}",
            &self.digits[..NAME_DIGITS],
            &hash[..NAME_DIGITS]
        )
    }

    /// Returns the image for a spec. To an agent, it looks like an alias in the cluster's own image store.
    pub fn image(&self) -> Image {
        Image::local(ImageReference::Alias(self.image_name()))
    }
}

impl fmt::Display for Checksum {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.algorithm.as_str(), self.digits)
    }
}

/// Whether `name` has the form of [`Checksum::image_name`].
pub fn is_image_name(name: &str) -> bool {
    let is_part =
        |digits: &str| digits.len() == NAME_DIGITS && digits.chars().all(|c| c.is_ascii_hexdigit());
    name.strip_prefix(NAME_PREFIX)
        .and_then(|parts| parts.split_once('-'))
        .is_some_and(|(start, hash)| is_part(start) && is_part(hash))
}
