//! A member's validated and normalised configuration. All values are known, and all defaults are applied, except those
//! that depend on the machine.

pub mod address;
pub mod os;
pub mod quorum;

use core::fmt;
use core::net::IpAddr;
use std::collections::{BTreeMap, BTreeSet};

use domain_spec::certificate::Certificate;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::member::os::OsSettings;

/// The desired state of a cluster member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberSpec {
    /// The name of both the member and its machine.
    pub name: String,
    /// The address at which the other members reach this member.
    pub address: Address,
    /// Whether the machine creates the cluster or joins it. Ignored once the machine is a member.
    pub role: Role,
    /// The SHA-256 of the certificate that the machine presents before it joins, in lower-case hexadecimal.
    pub server_fingerprint: Option<String>,
    /// The member's complete set of cluster groups. `None` leaves them unmanaged.
    pub groups: Option<BTreeSet<String>>,
    /// The declared configuration keys. An empty value means that the key must be unset.
    pub config: BTreeMap<String, String>,
    /// `None` leaves the failure domain unmanaged.
    pub failure_domain: Option<String>,
    /// Whether the member should be online or evacuated. With `None`, the provider leaves that as it is.
    pub state: Option<State>,
    /// The pool that every member has. `None` means [`Storage::incusos`] on IncusOS, and no pool on other systems.
    pub storage: Option<Storage>,
    /// The certificate of the metrics collector.
    pub metrics_certificate: Option<Certificate>,
    /// The declared settings of IncusOS.
    pub os: OsSettings,
}

/// The way in which a machine becomes a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// The machine creates the cluster and is its first member.
    Bootstrap,
    /// The machine joins an existing cluster.
    Join,
}

/// Whether a member hosts workloads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// The member hosts workloads.
    Online,
    /// The member's workloads are moved to other members.
    Evacuated,
}

impl State {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Online => "online",
            Self::Evacuated => "evacuated",
        }
    }
}

/// The storage pool that every member has. It holds the daemon's backups, images and logs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Storage {
    /// The name of the pool.
    pub pool: String,
    /// The storage driver, such as `zfs`.
    pub driver: String,
    /// The pool's `source` on each member. If absent, Incus chooses it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
}

impl Storage {
    /// Returns the default pool of IncusOS.
    pub fn incusos() -> Self {
        Self {
            pool: "local".to_owned(),
            driver: "zfs".to_owned(),
            source: Some("local/incus".to_owned()),
        }
    }
}

/// The names of the custom volumes in which the Incus daemon stores its own data.
pub const DAEMON_VOLUMES: [&str; 3] = ["backups", "images", "logs"];

/// Returns the server configuration key that refers to one of the [`DAEMON_VOLUMES`].
pub fn daemon_key(volume: &str) -> String {
    format!("storage.{volume}_volume")
}

/// A host and a port.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address {
    /// An IP address or a DNS name.
    pub host: String,
    pub port: u16,
}

impl Address {
    /// Whether the two addresses certainly differ. A DNS name may resolve to any IP address.
    pub fn contradicts(&self, other: &Address) -> bool {
        let is_ip = |address: &Address| address.host.parse::<IpAddr>().is_ok();
        self.port != other.port || self.host != other.host && is_ip(self) == is_ip(other)
    }
}

/// Formats `host:port` as Incus does, with an IPv6 address in brackets.
impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(formatter, "[{}]:{}", self.host, self.port)
        } else {
            write!(formatter, "{}:{}", self.host, self.port)
        }
    }
}

/// What a destroy may do to a member that still has instances or data. These flags only count once they are applied.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OnDestroy {
    /// Allows moving the member's instances to other members.
    pub evacuate: bool,
    /// Allows losing the member's instances and data.
    pub force: bool,
}
