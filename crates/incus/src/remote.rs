//! Reads a remote from the configuration of the user's `incus` client: its addresses and the client and server
//! certificates.
//! No error message quotes a key.

mod image;
mod yaml;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use serde::Deserialize;

use crate::certificate::Fingerprint;
use crate::endpoint::{DEFAULT_FOLDER, Endpoint, EndpointError};
use crate::identity::{Identity, IdentityError};
use crate::trust::Trust;

pub use image::{ImageAddress, RemoteImage, well_known};

/// The built-in remote for the server on this machine.
const LOCAL: &str = "local";

const MAX_FILE_BYTES: usize = 1 << 20;

/// The connection settings of a remote.
#[derive(Debug, Clone)]
pub struct Remote {
    /// The addresses in the order in which the `incus` client tries them; at least one.
    pub endpoints: Vec<Endpoint>,
    /// The client certificate, and the server certificate that the user accepted when adding the remote.
    /// If the OpenTofu state records a different cluster, the client expects that cluster instead of this certificate.
    pub trust: Trust,
}

/// The paths that the `incus` client uses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientPaths {
    /// The user's configuration folder.
    pub user: PathBuf,
    /// The system-wide configuration folder, whose remotes all users share.
    pub global: PathBuf,
    /// The socket of the server on this machine.
    pub socket: PathBuf,
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RemoteError {
    /// A file exists but cannot be read.
    #[error("{} cannot be read", path.display())]
    Unreadable {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    /// The configuration can't be parsed.
    #[error("{}{} is not a valid configuration of an Incus client: {cause}", path.display(), line.map(|line| format!(":{line}")).unwrap_or_default())]
    Malformed {
        path: PathBuf,
        line: Option<u64>,
        cause: String,
    },
    #[error("{} has no remote {name:?}; {}", path.display(), Known(known))]
    Unknown {
        name: String,
        /// The user's configuration file.
        path: PathBuf,
        /// The names of the existing remotes.
        known: Vec<String>,
    },
    #[error(
        "the remote {name:?} is an image server (its protocol is {protocol}), not an Incus server"
    )]
    ImageServer { name: String, protocol: String },
    /// The remote needs an interactive login, such as OIDC.
    #[error(
        "the remote {name:?} authenticates with {auth_type}; only `tls` works without an interactive login"
    )]
    LogIn { name: String, auth_type: String },
    #[error("the remote {name:?} has no address that can be used")]
    Address {
        name: String,
        #[source]
        cause: EndpointError,
    },
    /// The `incus` client has no certificate yet.
    #[error(
        "there is no client certificate for the remote {name:?}: neither {} nor {} exists",
        Both(own),
        Both(shared)
    )]
    NoCertificate {
        name: String,
        /// The expected path of the certificate for this remote.
        own: PathBuf,
        /// The expected path of the certificate for all remotes.
        shared: PathBuf,
    },
    #[error("{} and its key cannot be used", path.display())]
    Identity {
        /// The certificate file.
        path: PathBuf,
        #[source]
        cause: IdentityError,
    },
    /// The stored server certificate is not valid PEM.
    #[error("{} is not the certificate of a server", path.display())]
    ServerCertificate { path: PathBuf },
}

/// The relevant part of the client's `config.yml`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct File {
    #[serde(rename = "default-remote")]
    default_remote: String,
    remotes: BTreeMap<String, RemoteConfig>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct RemoteConfig {
    /// The address. Since Incus 7.0.1 it may be a comma-separated list.
    addr: String,
    last_working_address: String,
    auth_type: String,
    protocol: String,
    public: bool,
}

impl RemoteConfig {
    /// Returns the addresses, starting with the one that worked last.
    fn addresses(&self) -> Vec<&str> {
        let addresses = self.addr.split(',').map(str::trim);
        let mut addresses: Vec<&str> = addresses.filter(|one| !one.is_empty()).collect();
        let last = self.last_working_address.trim();
        if let Some(first) = addresses.iter().position(|one| *one == last) {
            addresses.rotate_left(first);
        }
        addresses
    }
}

impl ClientPaths {
    /// Returns the paths that the `incus` client would use in this environment, or `None` if there is no home folder.
    pub fn of(variable: impl Fn(&str) -> Option<OsString>) -> Option<Self> {
        let set = |name: &str| {
            variable(name)
                .filter(|value| !value.is_empty())
                .map(PathBuf::from)
        };
        let home = || set("HOME").map(|home| home.join(".config"));
        let shared = || match std::env::consts::OS {
            "windows" => set("APPDATA"),
            // Older versions of the `incus` client use `~/.config` on macOS too.
            "macos" => set("HOME")
                .map(|home| home.join("Library/Application Support"))
                .filter(|folder| folder.join("incus").exists())
                .or_else(home),
            _ => set("XDG_CONFIG_HOME").or_else(home),
        };
        let folder = set("INCUS_DIR").unwrap_or_else(|| PathBuf::from(DEFAULT_FOLDER));
        Some(Self {
            user: set("INCUS_CONF").or_else(|| Some(shared()?.join("incus")))?,
            global: set("INCUS_GLOBAL_CONF").unwrap_or_else(|| PathBuf::from("/etc/incus")),
            socket: set("INCUS_SOCKET").unwrap_or_else(|| folder.join("unix.socket")),
        })
    }

    /// Returns the remote that `incus` uses by default, unless that is the server on this machine.
    pub fn default_remote(&self) -> Result<Option<String>, RemoteError> {
        Ok(Some(read_config(&self.user)?.default_remote)
            .filter(|name| !name.is_empty() && name != LOCAL))
    }

    /// Looks up a remote by name. `given` is a client certificate to use instead of the one that `incus` has stored.
    ///
    /// # Errors
    /// Fails if the remote does not exist, is an image server, or needs an interactive login.
    pub fn remote(&self, name: &str, given: Option<Identity>) -> Result<Remote, RemoteError> {
        let mut known = BTreeSet::new();
        for folder in [&self.user, &self.global] {
            let mut file = read_config(folder)?;
            if let Some(written) = file.remotes.remove(name) {
                return self.build_remote(name, given, &written, folder);
            }
            known.extend(file.remotes.into_keys());
        }
        if name == LOCAL {
            let local = RemoteConfig {
                addr: "unix://".to_owned(),
                ..RemoteConfig::default()
            };
            return self.build_remote(name, given, &local, &self.user);
        }
        Err(RemoteError::Unknown {
            name: name.to_owned(),
            path: self.user.join("config.yml"),
            known: known.into_iter().collect(),
        })
    }

    fn build_remote(
        &self,
        name: &str,
        given: Option<Identity>,
        written: &RemoteConfig,
        folder: &Path,
    ) -> Result<Remote, RemoteError> {
        let name_of = || name.to_owned();
        if written.public || !matches!(written.protocol.as_str(), "" | "incus") {
            let protocol = match written.protocol.as_str() {
                "" => "public incus",
                other => other,
            };
            return Err(RemoteError::ImageServer {
                name: name_of(),
                protocol: protocol.to_owned(),
            });
        }
        let endpoints = self.endpoints(written);
        let endpoints = endpoints.map_err(|cause| RemoteError::Address {
            name: name_of(),
            cause,
        })?;
        let is_socket = |endpoint: &Endpoint| matches!(endpoint, Endpoint::Unix(_));
        let trust = if endpoints.iter().all(is_socket) {
            Trust::default()
        } else {
            Trust {
                identity: Some(match given {
                    Some(given) => given,
                    None if matches!(written.auth_type.as_str(), "" | "tls") => {
                        self.identity(name)?
                    }
                    None => {
                        return Err(RemoteError::LogIn {
                            name: name_of(),
                            auth_type: written.auth_type.clone(),
                        });
                    }
                }),
                expected: server_certificate(folder, name)?,
                ..Trust::default()
            }
        };
        Ok(Remote { endpoints, trust })
    }

    /// Returns the usable addresses. Skips invalid ones, as the `incus` client does.
    fn endpoints(&self, written: &RemoteConfig) -> Result<Vec<Endpoint>, EndpointError> {
        let mut endpoints = Vec::new();
        let mut refused = None;
        for address in written.addresses() {
            match self.endpoint(address) {
                Ok(endpoint) if !endpoints.contains(&endpoint) => endpoints.push(endpoint),
                Ok(_) => {}
                Err(error) => refused = refused.or(Some(error)),
            }
        }
        match (endpoints.is_empty(), refused) {
            (false, _) => Ok(endpoints),
            (true, Some(error)) => Err(error),
            (true, None) => self.endpoint("").map(|endpoint| vec![endpoint]),
        }
    }

    /// Parses an address. The `incus` client writes `unix://` for the local socket, and accepts both `unix:PATH` and
    /// `unix://PATH`.
    fn endpoint(&self, address: &str) -> Result<Endpoint, EndpointError> {
        match address.strip_prefix("unix:") {
            Some("" | "//") => Ok(Endpoint::Unix(self.socket.clone())),
            Some(rest) => {
                let path = rest.strip_prefix("//").unwrap_or(rest);
                Endpoint::parse(&format!("unix://{path}"))
            }
            None => Endpoint::parse(address),
        }
    }

    /// Loads the client certificate for this remote, or else the one for all remotes.
    fn identity(&self, name: &str) -> Result<Identity, RemoteError> {
        let own = self.user.join("clientcerts").join(format!("{name}.crt"));
        let shared = self.user.join("client.crt");
        for path in [&own, &shared] {
            let (certificate, key) = (read(path)?, read(&path.with_extension("key"))?);
            if certificate.is_none() || key.is_none() {
                continue;
            }
            let identity = Identity::from_pem(certificate.as_deref(), key.as_deref());
            let unusable = |cause| RemoteError::Identity {
                path: path.clone(),
                cause,
            };
            if let Some(identity) = identity.map_err(unusable)? {
                return Ok(identity);
            }
        }
        Err(RemoteError::NoCertificate {
            name: name.to_owned(),
            own,
            shared,
        })
    }
}

/// Returns the fingerprint of the certificate that the user accepted when adding the remote.
fn server_certificate(folder: &Path, name: &str) -> Result<Option<Fingerprint>, RemoteError> {
    let path = folder.join("servercerts").join(format!("{name}.crt"));
    let Some(pem) = read(&path)? else {
        return Ok(None);
    };
    let fingerprint = Fingerprint::of_pem(&pem);
    fingerprint
        .map(Some)
        .map_err(|_| RemoteError::ServerCertificate { path })
}

fn read_config(folder: &Path) -> Result<File, RemoteError> {
    let path = folder.join("config.yml");
    match read(&path)? {
        None => Ok(File::default()),
        Some(text) if text.trim().is_empty() => Ok(File::default()),
        Some(text) => serde_saphyr::from_str(&text).map_err(|error| RemoteError::Malformed {
            path,
            line: error.location().map(|location| location.line()),
            cause: yaml::cause(&error),
        }),
    }
}

/// Reads a file of up to [`MAX_FILE_BYTES`] as text. Returns `None` if it does not exist.
fn read(path: &Path) -> Result<Option<String>, RemoteError> {
    let limited = |file: fs::File| {
        let mut bytes = Vec::new();
        file.take(MAX_FILE_BYTES as u64 + 1)
            .read_to_end(&mut bytes)?;
        if bytes.len() > MAX_FILE_BYTES {
            return Err(io::Error::other("it is larger than the limit of 1 MiB"));
        }
        String::from_utf8(bytes).map_err(io::Error::other)
    };
    match fs::File::open(path).and_then(limited) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(cause) => Err(RemoteError::Unreadable {
            path: path.to_owned(),
            cause,
        }),
    }
}

struct Known<'a>(&'a [String]);

impl std::fmt::Display for Known<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.0 {
            [] => f.write_str("it has no remotes"),
            names => write!(f, "it has {}", names.join(", ")),
        }
    }
}

/// Displays a certificate's path as "client.crt with its .key".
struct Both<'a>(&'a Path);

impl std::fmt::Display for Both<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} with its .key", self.0.display())
    }
}
