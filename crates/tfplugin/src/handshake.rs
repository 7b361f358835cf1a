//! The go-plugin handshake: reads the variables that OpenTofu sets, and prints the line with the socket's address.
//! Nothing else may write to standard output, because OpenTofu parses the first line as the handshake.

use std::ffi::OsString;
use std::io::Write;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;

/// The name and value of the environment variable that marks this process as started by OpenTofu.
const COOKIE: (&str, &str) = (
    "TF_PLUGIN_MAGIC_COOKIE",
    "d602bf8f470bc67ca7faa0386276bbdd4330efaf76d1a219cb4d6991ca9872b2",
);

/// The error when the magic cookie is missing, usually because a user ran the program directly.
#[derive(Debug, thiserror::Error)]
#[error(
    "This program is a provider plugin. It is not meant to be run by hand: OpenTofu starts it when a configuration \
     needs it."
)]
pub(crate) struct MissingCookie;

/// The settings that OpenTofu passes in environment variables.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct HostEnvironment {
    /// The PEM certificate of the only client to accept. Without it the connection has no TLS.
    pub(crate) client_certificate: Option<String>,
    /// The directory in which to create the socket's temporary directory.
    pub(crate) socket_folder: Option<PathBuf>,
    /// Whether the client expects the seventh handshake field (multiplexing). Older clients can't parse that field.
    pub(crate) asks_for_multiplexing: bool,
}

impl HostEnvironment {
    /// Reads the environment variables, except the list of protocol versions that the client offers. This crate always
    /// answers with version 6. A client that doesn't support version 6 then reports a clear error itself.
    pub(crate) fn read(
        variable: impl Fn(&str) -> Option<OsString>,
    ) -> Result<HostEnvironment, MissingCookie> {
        let text = |name: &str| {
            variable(name)?
                .into_string()
                .ok()
                .filter(|value| !value.is_empty())
        };
        let (name, value) = COOKIE;
        if text(name).as_deref() != Some(value) {
            return Err(MissingCookie);
        }
        Ok(HostEnvironment {
            client_certificate: text("PLUGIN_CLIENT_CERT"),
            socket_folder: variable("PLUGIN_UNIX_SOCKET_DIR")
                .filter(|value| !value.is_empty())
                .map(PathBuf::from),
            asks_for_multiplexing: variable("PLUGIN_MULTIPLEX_GRPC").is_some(),
        })
    }
}

/// Formats the handshake line: handshake version, protocol version, network, address, RPC type and certificate.
pub(crate) fn line(socket: &Path, certificate: Option<&[u8]>, multiplexing_asked: bool) -> String {
    let certificate = certificate
        .map(|der| STANDARD_NO_PAD.encode(der))
        .unwrap_or_default();
    let multiplexing = if multiplexing_asked { "|false" } else { "" };
    format!(
        "1|6|unix|{}|grpc|{certificate}{multiplexing}\n",
        socket.display()
    )
}

/// Writes the line to standard output and flushes it.
pub(crate) fn print(line: &str) -> std::io::Result<()> {
    let mut output = std::io::stdout().lock();
    output.write_all(line.as_bytes())?;
    output.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(variables: &[(&str, &str)]) -> Option<HostEnvironment> {
        let find = |name: &str| {
            variables
                .iter()
                .find(|(known, _)| *known == name)
                .map(|(_, value)| value.into())
        };
        HostEnvironment::read(find).ok()
    }

    #[test]
    fn requires_the_magic_cookie() {
        assert_eq!(read(&[]), None);
        assert_eq!(read(&[(COOKIE.0, "d602")]), None);
        let greeting = read(&[
            COOKIE,
            ("PLUGIN_CLIENT_CERT", ""),
            ("PLUGIN_UNIX_SOCKET_DIR", "/x"),
        ])
        .expect("a host");
        assert_eq!(greeting.client_certificate, None);
        assert_eq!(greeting.socket_folder, Some(PathBuf::from("/x")));
        assert!(!greeting.asks_for_multiplexing);
    }

    #[test]
    fn the_line_has_six_fields_unless_seven_are_asked_for() {
        let socket = Path::new("/tmp/plugin1/socket");
        assert_eq!(
            line(socket, None, false),
            "1|6|unix|/tmp/plugin1/socket|grpc|\n"
        );
        // The certificate's Base64 has no padding.
        assert_eq!(
            line(socket, Some(b"a"), false),
            "1|6|unix|/tmp/plugin1/socket|grpc|YQ\n"
        );
        assert_eq!(
            line(socket, Some(b"abc"), true),
            "1|6|unix|/tmp/plugin1/socket|grpc|YWJj|false\n"
        );
    }
}
