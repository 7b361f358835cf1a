//! The NFS and SMB shares that an app mounts. `docs/contributing/decisions/shares.md` gives the reasons.

pub mod failure;
pub mod id_map;
pub mod password;

use core::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::app::{AppSpec, Mount, Owner};

/// The kernel's limit for the source of a mount and for the value of an option, in bytes.
pub(crate) const MAX_VALUE: usize = 255;

/// A folder of a NAS.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Share {
    pub protocol: Protocol,
    /// A host name or an IP address.
    pub server: String,
    /// The export of NFS, or the share of SMB with an optional folder in it.
    pub folder: String,
    /// The version of the protocol. Without one, the member takes the newest that the server has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The user of the app that uses the share.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// The account on an SMB server. Without one, the member connects as a guest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<Login>,
    /// Whether the member numbers the files of an SMB share itself.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub ignores_server_inodes: bool,
}

/// The protocol of a share.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    Nfs,
    Smb,
}

/// An account on an SMB server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Login {
    pub username: String,
    /// The name of the secret with the password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_secret: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domain: Option<String>,
}

impl Protocol {
    /// Returns the name of the attribute in a mount.
    pub(crate) fn attribute(self) -> &'static str {
        match self {
            Self::Nfs => "nfs",
            Self::Smb => "smb",
        }
    }

    /// Returns the valid values of `version`.
    pub(crate) fn versions(self) -> &'static [&'static str] {
        match self {
            Self::Nfs => &["3", "4", "4.0", "4.1", "4.2"],
            Self::Smb => &["2.0", "2.1", "3", "3.0", "3.02", "3.1.1"],
        }
    }
}

impl Share {
    pub fn password_secret(&self) -> Option<&str> {
        self.login.as_ref()?.password_secret.as_deref()
    }
}

/// Writes the source as `mount` takes it: `nas:/media` or `//nas/media`.
impl fmt::Display for Share {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { server, folder, .. } = self;
        match self.protocol {
            Protocol::Nfs if server.contains(':') => write!(formatter, "[{server}]:{folder}"),
            Protocol::Nfs => write!(formatter, "{server}:{folder}"),
            Protocol::Smb => write!(formatter, "//{server}/{folder}"),
        }
    }
}

impl AppSpec {
    /// Returns the mounts that are shares, with their names.
    pub fn shares(&self) -> impl Iterator<Item = (&String, &Mount, &Share)> {
        let mounts = self.mounts.iter();
        mounts.filter_map(|(name, mount)| Some((name, mount, mount.source.share()?)))
    }

    pub fn has_shares(&self) -> bool {
        self.shares().next().is_some()
    }
}
