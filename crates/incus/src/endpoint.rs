//! Parses and prints the address of an Incus server.

use std::fmt;
use std::path::PathBuf;

/// The default folder of the Incus socket.
pub const DEFAULT_FOLDER: &str = "/var/lib/incus";

/// The default port of Incus.
const DEFAULT_PORT: u16 = 8443;

/// The address of an Incus server.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Endpoint {
    /// The socket of a server on this machine.
    Unix(PathBuf),
    /// A server's network listener.
    Https {
        /// A host name or an IP address. An IPv6 address has no brackets.
        host: String,
        port: u16,
    },
}

/// An invalid endpoint. The message never quotes the input, which may contain a password or a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{reason}. Write `https://host[:8443]` or `unix:///path/to/unix.socket`")]
pub struct EndpointError {
    reason: &'static str,
}

impl Endpoint {
    /// Returns the sockets at which a local Incus may listen. `variable` looks up an environment variable by name.
    pub fn of_this_machine(variable: impl Fn(&str) -> Option<std::ffi::OsString>) -> Vec<Self> {
        let own = variable("INCUS_DIR").filter(|folder| !folder.is_empty());
        let folders = own
            .into_iter()
            .map(PathBuf::from)
            .chain([DEFAULT_FOLDER.into()]);
        folders
            .map(|folder| Self::Unix(folder.join("unix.socket")))
            .collect()
    }

    /// Parses `unix:///path` or `https://host[:port]`.
    pub fn parse(text: &str) -> Result<Self, EndpointError> {
        let refuse = |reason| EndpointError { reason };
        // Trim the text, because an address that was read from a file usually ends with a newline.
        let text = text.trim();
        if let Some(path) = text.strip_prefix("unix://") {
            return parse_socket(path).map_err(refuse);
        }
        if let Some(authority) = text.strip_prefix("https://") {
            return parse_authority(authority).map_err(refuse);
        }
        Err(refuse(
            "The address starts with neither `https://` nor `unix://`",
        ))
    }

    /// Returns the value of the `Host` header. A unix socket gets a placeholder.
    pub(crate) fn authority(&self) -> String {
        match self {
            Self::Unix(_) => "incus".to_owned(),
            Self::Https { host, port } if host.contains(':') => format!("[{host}]:{port}"),
            Self::Https { host, port } => format!("{host}:{port}"),
        }
    }
}

fn parse_socket(path: &str) -> Result<Endpoint, &'static str> {
    if !path.starts_with('/') {
        return Err("The path of the socket does not start with a slash");
    }
    if path.ends_with('/') {
        return Err("The path is a folder, not a socket");
    }
    if path.contains('\0') {
        return Err("The path of the socket contains a zero byte");
    }
    Ok(Endpoint::Unix(PathBuf::from(path)))
}

fn parse_authority(authority: &str) -> Result<Endpoint, &'static str> {
    let authority = authority.strip_suffix('/').unwrap_or(authority);
    if authority.contains('@') {
        return Err(
            "The address contains a user or a password. Incus uses client certificates instead",
        );
    }
    if authority.contains(['/', '?', '#']) {
        return Err("The address contains more than a host and a port");
    }
    if authority.parse::<std::net::Ipv6Addr>().is_ok() {
        return Err("An IPv6 address needs brackets, as in `https://[fd00::1]:8443`");
    }
    let no_host = "The host is neither a name nor an IP address";
    let parsed: http::uri::Authority = authority.parse().map_err(|_| no_host)?;
    // `Authority` doesn't tell an invalid port from a missing one, and takes more hosts than DNS does.
    let (host, port) = authority.split_at(parsed.host().len());
    let is_host = |c: char| c.is_ascii_alphanumeric() || c == '.' || c == '-';
    let host = match host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'))
    {
        Some(address) if address.parse::<std::net::Ipv6Addr>().is_ok() => address,
        None if !host.is_empty() && host.chars().all(is_host) => host,
        _ => return Err(no_host),
    };
    let port = match port {
        "" => DEFAULT_PORT,
        _ => parse_port(port).ok_or("The port is not a number from 1 to 65535")?,
    };
    Ok(Endpoint::Https {
        host: host.to_owned(),
        port,
    })
}

/// Parses a colon and a port.
fn parse_port(text: &str) -> Option<u16> {
    let digits = text.strip_prefix(':')?;
    // `u16::from_str` accepts a leading plus sign, which a port must not have.
    let plain = digits.bytes().all(|byte| byte.is_ascii_digit());
    digits.parse().ok().filter(|port| plain && *port != 0)
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unix(path) => write!(f, "unix://{}", path.display()),
            Self::Https { .. } => write!(f, "https://{}", self.authority()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Endpoint;

    #[test]
    fn accepted_texts_print_in_full() {
        for (text, printed) in [
            (
                "unix:///run/incus/unix.socket",
                "unix:///run/incus/unix.socket",
            ),
            ("https://m1", "https://m1:8443"),
            (" https://m1\r\n", "https://m1:8443"),
            ("https://m1.lan:443/", "https://m1.lan:443"),
            ("https://10.0.0.1", "https://10.0.0.1:8443"),
            ("https://[fd00::1]", "https://[fd00::1]:8443"),
            ("https://[fd00::1]:9000", "https://[fd00::1]:9000"),
        ] {
            let endpoint = Endpoint::parse(text).expect(text);
            assert_eq!(endpoint.to_string(), printed);
            assert_eq!(Endpoint::parse(printed), Ok(endpoint));
        }
    }

    #[test]
    fn an_invalid_endpoint_error_shows_the_valid_forms() {
        for text in [
            "",
            "/run/incus/unix.socket",
            "http://m1:8443",
            "unix://relative",
            "unix:///",
            "unix:///run/",
            "https://",
            "https://:8443",
            "https://m1:0",
            "https://m1:65536",
            "https://m1:+1",
            "https://m1:",
            "https://m1/1.0",
            "https://fd00::1",
            "https://[fd00::1",
            "https://[m1]:8443",
            "https://[fd00::1]8443",
            "https://m 1",
        ] {
            let message = Endpoint::parse(text).expect_err(text).to_string();
            assert!(message.contains("unix:///path"), "{text}: {message}");
            assert!(message.starts_with(char::is_uppercase), "{message}");
            assert!(message.contains("https://host[:8443]"), "{text}: {message}");
        }
    }

    #[test]
    fn no_part_of_a_refused_address_is_repeated() {
        for text in [
            "https://me:secret@m1",
            "https://me:secret@m1/x@y",
            "https://me:secret",
            "https://me:secret%40m1",
            "https://m1:8443?token=secret",
            "https://m1/secret",
            "unix://secret",
            "secret",
        ] {
            let error = Endpoint::parse(text).expect_err(text);
            assert!(!format!("{error} {error:?}").contains("secret"), "{error}");
        }
    }
}
