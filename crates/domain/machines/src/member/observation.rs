//! The observed state of a cluster and of one machine. The caller reads the machine before the cluster, so a machine
//! that reports a finished join is also in the member list. `None` means "could not be read", never "empty".

mod candidate;
mod parse;

use core::fmt;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::member::Address;
use domain_fleet::member::os::OsSettings;
use domain_fleet::store::trust::TrustKind;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::StoredVolume;

pub use candidate::{Candidate, Server, System};
pub use parse::Roles;

/// A snapshot of the cluster and of one machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Observation {
    /// The cluster, or `None` if no server that belongs to a cluster has answered yet.
    pub cluster: Option<Cluster>,
    /// The machine at the declared address.
    pub candidate: Candidate,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Cluster {
    /// The SHA-256 of the cluster certificate, in lower-case hexadecimal. Every member presents this certificate.
    pub fingerprint: String,
    pub members: Vec<Member>,
    pub groups: BTreeSet<String>,
    pub pools: Vec<Pool>,
    /// The managed networks.
    pub networks: BTreeSet<String>,
    /// The custom volumes in local (not shared) pools.
    pub volumes: Vec<Volume>,
    /// The trust store.
    pub trusted: Vec<TrustedCertificate>,
    /// The join tokens that have not been used yet.
    pub tokens: Vec<PendingToken>,
    /// The member-specific configuration keys that a joining machine may have to set.
    pub member_keys: Vec<MemberKey>,
    /// The `primary` of the agent app: the member on which the acting agent runs.
    pub primary: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Member {
    pub name: String,
    /// The address at which the other members reach this member. `None` if the address can't be parsed.
    pub address: Option<Address>,
    pub status: Status,
    /// Whether the member is a database voter.
    pub votes: bool,
    /// Whether the member is the database leader.
    pub leads: bool,
    /// Whether the member can never become a voter (role `database-client`).
    pub abstains: bool,
    pub groups: BTreeSet<String>,
    pub config: BTreeMap<String, String>,
    pub failure_domain: String,
    /// The member's server information. `None` if the member does not answer.
    pub server: Option<MemberServer>,
    /// The member's instances in all Incus projects, except the instances listed in the field `workloads`.
    pub instances: BTreeSet<String>,
    /// The member's workloads of per-node apps, which can't move to another member.
    pub workloads: BTreeSet<String>,
    /// The apps and stacks that an evacuation takes off the member with a separate move each, and that may be stopped
    /// for it. Each maps to the names of its volumes on the member.
    pub movable: BTreeMap<Unit, BTreeSet<String>>,
    /// The standby copies on the member. They are only read for a removal.
    pub copies: Vec<StandbyCopy>,
    /// An app or a stack whose data is being copied to the member now. It is only read for a removal.
    pub receives: Option<Unit>,
    /// The fingerprints of images that only this member has. Incus reveals them only when it refuses a removal.
    pub sole_images: BTreeSet<String>,
    /// Names of daemon volumes that could not be deleted because the running daemon uses them.
    pub busy_volumes: BTreeSet<String>,
}

/// A volume or a root disk to which the agent copies the data of a unit (an app or a stack).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StandbyCopy {
    pub unit: Unit,
    pub volume: StoredVolume,
    /// Whether another online member has the live data, so that the copy may be deleted.
    pub is_spare: bool,
}

/// The status of a cluster member in Incus.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Status {
    #[default]
    Online,
    /// The member has missed its heartbeats.
    Offline,
    Evacuated,
    Evacuating,
    Restoring,
    /// The member runs an older version of Incus than another member, and must be updated.
    Blocked,
    /// A status that this version of the provider does not know.
    Other,
}

/// The server information that a member reports about itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemberServer {
    pub version: Version,
    pub incusos: bool,
    /// Whether IncusOS is still applying the seed that created the cluster. Always `false` in a cluster of several
    /// members, because a machine finishes its seed before it joins.
    pub initializing: bool,
    /// Whether this version supports `storage.logs_volume`. Incus 6.0 does not.
    pub supports_logs_volume: bool,
    /// The IncusOS settings that have been read, which may not be all of them.
    pub os: OsSettings,
    /// The server configuration, including the member-specific keys.
    pub config: BTreeMap<String, String>,
}

/// The version of an Incus server. A joining machine must have the same version as the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Version {
    /// The version number, such as `6.0.4`.
    pub text: String,
    /// The number of API extensions. In a mixed-version cluster, only extensions that all members have count.
    pub extensions: usize,
}

impl Version {
    pub fn major(&self) -> Option<u32> {
        self.text.split('.').next()?.parse().ok()
    }

    /// Whether a server of this version can't join a cluster while it listens on a wildcard. True for 6.0.0 to 6.0.5.
    pub fn joins_only_from_one_address(&self) -> bool {
        let numbers: Option<Vec<u32>> =
            self.text.split('.').map(|part| part.parse().ok()).collect();
        match numbers.as_deref() {
            Some([6, 0]) => true,
            Some([6, 0, patch, ..]) => *patch < 6,
            _ => false,
        }
    }
}

impl fmt::Display for Version {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{} with {} API extensions",
            self.text, self.extensions
        )
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Pool {
    pub name: String,
    pub driver: String,
    /// Whether the pool is created. Otherwise it is pending, and defined only on `members`.
    pub created: bool,
    /// Whether the pool has the key `volume.zfs.use_refquota`, with any value.
    pub has_refquota: bool,
    /// The members on which the pool is defined.
    pub members: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Volume {
    pub pool: String,
    pub project: String,
    pub name: String,
    pub member: String,
}

/// An entry of the trust store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrustedCertificate {
    /// For a server certificate, this is the member name under which the server joined or tried to join.
    pub name: String,
    pub kind: TrustKind,
    /// The SHA-256 of the certificate, in lower-case hexadecimal.
    pub fingerprint: String,
}

/// An unused join token, without its secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingToken {
    /// The Incus operation that represents the token.
    pub operation: String,
    /// The member name that the token was issued for.
    pub member: String,
}

/// A member-specific configuration key of a storage pool or network.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberKey {
    /// `storage-pool` or `network`.
    pub entity: String,
    /// The name of the pool or network.
    pub name: String,
    pub key: String,
}

impl Cluster {
    pub fn member(&self, name: &str) -> Option<&Member> {
        self.members.iter().find(|member| member.name == name)
    }

    pub fn pool(&self, name: &str) -> Option<&Pool> {
        self.pools.iter().find(|pool| pool.name == name)
    }

    /// Whether the bootstrap seed is still being applied. The seed creates the cluster first and the pool afterwards.
    pub fn is_initializing(&self) -> bool {
        let mut servers = self
            .members
            .iter()
            .filter_map(|member| member.server.as_ref());
        servers.any(|server| server.initializing)
    }

    pub fn volumes_on<'a>(&'a self, member: &'a str) -> impl Iterator<Item = &'a Volume> {
        self.volumes
            .iter()
            .filter(move |volume| volume.member == member)
    }
}

/// Whether a listen address such as `:8443` is a wildcard. An empty address means that the server doesn't listen.
pub fn listens_everywhere(address: &str) -> bool {
    if address.is_empty() {
        return false;
    }
    let host = match address.rsplit_once(':') {
        Some((host, _)) if address != "::" => host,
        _ => address,
    };
    matches!(host, "" | "0.0.0.0" | "[::]" | "::" | "*")
}
