//! Image servers and their protocols. URLs are normalised, so that two spellings of one address compare equal.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A remote image server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct ImageServer {
    /// The server's protocol.
    pub protocol: Protocol,
    /// The server's URL: `https://` or `http://`, a host, an optional port and path, and no trailing slash.
    pub url: String,
}

/// The protocol of an image server.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    /// A public Incus server.
    Incus,
    /// A simplestreams server, such as images.linuxcontainers.org.
    Simplestreams,
    /// An OCI registry.
    Oci,
}

impl Protocol {
    /// Every protocol, in the order of the documentation.
    pub const ALL: [Protocol; 3] = [Protocol::Incus, Protocol::Simplestreams, Protocol::Oci];

    /// Returns the protocol's name in the configuration and in the Incus API.
    pub fn as_str(self) -> &'static str {
        match self {
            Protocol::Incus => "incus",
            Protocol::Simplestreams => "simplestreams",
            Protocol::Oci => "oci",
        }
    }

    pub fn parse(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|one| one.as_str() == word)
    }
}

/// An invalid image server URL. The message omits the URL, which may hold a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ParseServerError {
    #[error("must start with https:// or http://")]
    Scheme,
    #[error("must not contain a user or a password, because addresses appear in logs")]
    Credentials,
    #[error("names no host")]
    Host,
    #[error("has a port that is not a number from 1 to 65535")]
    Port,
    #[error("has spaces, a ? or a # in its path")]
    Path,
}

impl ImageServer {
    /// Parses and normalises a URL.
    pub fn parse(protocol: Protocol, text: &str) -> Result<Self, ParseServerError> {
        let (scheme, rest) = text.split_once("://").ok_or(ParseServerError::Scheme)?;
        let scheme = scheme.to_ascii_lowercase();
        if scheme != "https" && scheme != "http" {
            return Err(ParseServerError::Scheme);
        }
        let end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
        let (authority, path) = rest.split_at(end);
        if authority.contains('@') {
            return Err(ParseServerError::Credentials);
        }
        check_authority(authority)?;
        let plain = |c: char| c.is_ascii_alphanumeric() || "/-._~%".contains(c);
        if !path.chars().all(plain) {
            return Err(ParseServerError::Path);
        }
        let authority = authority.to_ascii_lowercase();
        let path = path.trim_end_matches('/');
        Ok(Self {
            protocol,
            url: format!("{scheme}://{authority}{path}"),
        })
    }
}

fn check_authority(authority: &str) -> Result<(), ParseServerError> {
    // An IPv6 address in brackets contains colons, too.
    let (host, behind) = match authority.split_once(']') {
        Some((host, behind)) => (host.strip_prefix('[').unwrap_or_default(), behind),
        None => authority.split_at(authority.find(':').unwrap_or(authority.len())),
    };
    let in_brackets = authority.starts_with('[');
    let of_a_name = |c: char| c.is_ascii_alphanumeric() || "-.".contains(c);
    let of_an_address = |c: char| c.is_ascii_hexdigit() || ":.".contains(c);
    let sound = if in_brackets {
        host.chars().all(of_an_address)
    } else {
        host.chars().all(of_a_name)
    };
    if host.is_empty() || !sound {
        return Err(ParseServerError::Host);
    }
    let Some(port) = behind.strip_prefix(':') else {
        return if behind.is_empty() {
            Ok(())
        } else {
            Err(ParseServerError::Host)
        };
    };
    let digits = port.chars().all(|c| c.is_ascii_digit());
    match port.parse::<u16>() {
        Ok(1..) if digits => Ok(()),
        _ => Err(ParseServerError::Port),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(text: &str) -> Result<String, ParseServerError> {
        ImageServer::parse(Protocol::Oci, text).map(|server| server.url)
    }

    #[test]
    fn normalises_urls() {
        for (text, expected) in [
            ("https://ghcr.io", "https://ghcr.io"),
            ("HTTPS://GHCR.io/", "https://ghcr.io"),
            ("http://10.0.0.5:5000", "http://10.0.0.5:5000"),
            ("https://[2001:DB8::1]:8443/", "https://[2001:db8::1]:8443"),
            ("https://h/Some/path//", "https://h/Some/path"),
        ] {
            assert_eq!(url(text).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn refuses_invalid_urls_with_a_reason() {
        for (text, reason) in [
            ("", ParseServerError::Scheme),
            ("ghcr.io", ParseServerError::Scheme),
            ("ftp://ghcr.io", ParseServerError::Scheme),
            ("https://me:secret@ghcr.io", ParseServerError::Credentials),
            ("https://me@ghcr.io/a", ParseServerError::Credentials),
            ("https://", ParseServerError::Host),
            ("https://:5000", ParseServerError::Host),
            ("https://a b", ParseServerError::Host),
            ("https://[::1", ParseServerError::Host),
            ("https://[::1]x", ParseServerError::Host),
            ("https://::1", ParseServerError::Host),
            ("https://h:", ParseServerError::Port),
            ("https://h:0", ParseServerError::Port),
            ("https://h:+1", ParseServerError::Port),
            ("https://h:65536", ParseServerError::Port),
            ("https://h?x=1", ParseServerError::Path),
            ("https://h/a b", ParseServerError::Path),
            ("https://h/a#b", ParseServerError::Path),
        ] {
            assert_eq!(url(text), Err(reason), "{text}");
        }
    }
}
