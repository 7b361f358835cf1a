//! The steps that change cluster membership. Each step holds all its parameters, so the executor decides nothing. Every
//! step is idempotent: "already exists" and "not found" count as success.

use core::fmt;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::member::Address;
use domain_fleet::member::os::{OsSettings, Section};
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::StoredVolume;
use domain_spec::certificate::Certificate;

use crate::install::seed::{TOKEN_EXPIRY, TOKEN_EXPIRY_KEY};

/// One change to the cluster or to a machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Set a listen address on a machine that is not a member yet.
    SetAddress { key: AddressKey, address: Address },
    /// Set [`TOKEN_EXPIRY`] on the machine that is about to create the cluster.
    ShortenTokenExpiry,
    /// Enable clustering on the machine, which becomes the first member.
    Bootstrap { name: String },
    /// Remove a certificate from the cluster's trust store.
    RemoveCertificate { fingerprint: String },
    /// Revoke an unused join token.
    RevokeToken {
        /// The Incus operation that represents the token.
        operation: String,
    },
    /// Delete a network that a failed join left on the machine.
    DeleteLeftoverNetwork { network: String },
    /// Delete an empty pool that a failed join left on the machine.
    DeleteLeftoverPool { pool: String },
    /// Create a join token, which stays in memory, and join the machine with it.
    Join(Box<Join>),
    /// Create a cluster group.
    CreateGroup { group: String },
    /// Update a member in one request. Fields that are `None` stay unchanged.
    ChangeMember {
        name: String,
        /// The complete set of groups.
        groups: Option<BTreeSet<String>>,
        failure_domain: Option<String>,
        /// The keys to change. An empty value removes the key.
        config: BTreeMap<String, String>,
    },
    /// Define a pending pool on the member `name`.
    DefinePool {
        name: String,
        pool: String,
        driver: String,
        source: Option<String>,
    },
    /// Create a pool that is pending on every member.
    CreatePool { pool: String, driver: String },
    /// Set `volume.zfs.use_refquota` on a ZFS pool.
    UseRefquota { pool: String },
    /// Create a daemon volume on the member `name`.
    CreateVolume {
        name: String,
        pool: String,
        volume: String,
    },
    /// Delete a volume that holds a restic cache.
    DeleteCache(super::observation::Volume),
    /// Delete standby copies on the member `name`.
    DeleteCopies {
        name: String,
        volumes: Vec<StoredVolume>,
    },
    /// Delete a daemon volume on the member `name`.
    DeleteVolume {
        name: String,
        pool: String,
        volume: String,
    },
    /// Stop and delete a per-node workload on the member `name`.
    DeleteWorkload {
        name: String,
        /// The name of the Incus instance.
        workload: String,
    },
    /// Set server configuration keys on the member `name`. An empty value removes the key.
    SetServer {
        name: String,
        config: BTreeMap<String, String>,
    },
    /// Change one section of the IncusOS settings of the member `name`.
    SetOs {
        name: String,
        section: Section,
        settings: OsSettings,
    },
    /// Add a metrics certificate to the trust store.
    TrustMetrics {
        /// The member that declares the certificate.
        name: String,
        certificate: Certificate,
    },
    /// Move an app or a stack off the member `name`, with its volumes.
    Move { name: String, unit: Unit },
    /// Move all instances off a member.
    Evacuate { name: String },
    /// Move the instances back to an evacuated member.
    Restore { name: String },
    /// Remove a member from the cluster.
    Remove {
        name: String,
        /// If true, Incus removes the member without contacting it. The member's instances and data are lost.
        force: bool,
    },
}

/// A server configuration key that holds a listen address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddressKey {
    /// `cluster.https_address`, for the other members.
    Cluster,
    /// `core.https_address`, for clients.
    Core,
}

impl AddressKey {
    pub fn as_str(self) -> &'static str {
        match self {
            AddressKey::Cluster => "cluster.https_address",
            AddressKey::Core => "core.https_address",
        }
    }
}

/// The parameters of a join, except the token, which the executor creates at the last moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Join {
    pub name: String,
    pub address: Address,
    /// The fingerprint of the cluster certificate. The join aborts if the cluster or the token shows a different one.
    pub cluster_fingerprint: String,
    /// The fingerprint that the machine must present when it receives the token.
    pub server_fingerprint: String,
    /// The existing member to send the join to. If the token doesn't list this address, its first address is used.
    pub through: Option<Address>,
    /// The member-specific configuration of the join request.
    pub member_config: Vec<MemberSetting>,
}

/// One entry of `member_config` in a join request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberSetting {
    /// Always `storage-pool`.
    pub entity: String,
    /// The name of the pool.
    pub name: String,
    pub key: String,
    pub value: String,
}

/// Describes the step for logs and error messages.
impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::SetAddress { key, address } => {
                write!(formatter, "set {} to {address}", key.as_str())
            }
            Step::ShortenTokenExpiry => {
                write!(formatter, "set {TOKEN_EXPIRY_KEY} to {TOKEN_EXPIRY}")
            }
            Step::Bootstrap { name } => write!(formatter, "create a cluster on {name}"),
            Step::RemoveCertificate { fingerprint } => {
                write!(formatter, "stop trusting certificate {fingerprint}")
            }
            Step::RevokeToken { .. } => write!(formatter, "revoke a join token"),
            Step::DeleteLeftoverNetwork { network } => {
                write!(formatter, "delete network {network} on the joining machine")
            }
            Step::DeleteLeftoverPool { pool } => {
                write!(formatter, "delete pool {pool} on the joining machine")
            }
            Step::Join(join) => write!(formatter, "join {} at {}", join.name, join.address),
            Step::CreateGroup { group } => write!(formatter, "create cluster group {group}"),
            Step::ChangeMember { name, .. } => write!(formatter, "change member {name}"),
            Step::DefinePool { name, pool, .. } => {
                write!(formatter, "define pool {pool} on {name}")
            }
            Step::UseRefquota { pool } => write!(
                formatter,
                "set {}=true on pool {pool}",
                domain_fleet::volume_config::POOL_REFQUOTA
            ),
            Step::CreatePool { pool, .. } => write!(formatter, "create pool {pool}"),
            Step::CreateVolume { name, pool, volume } => {
                write!(formatter, "create volume {pool}/{volume} on {name}")
            }
            Step::DeleteCache(volume) => write!(
                formatter,
                "delete the cache {}/{} on {}",
                volume.pool, volume.name, volume.member
            ),
            Step::DeleteCopies { name, volumes } => {
                let names = Vec::from_iter(volumes.iter().map(|one| one.name.as_str()));
                write!(
                    formatter,
                    "delete the copies {} of {name}",
                    names.join(", ")
                )
            }
            Step::DeleteVolume { name, pool, volume } => {
                write!(formatter, "delete volume {pool}/{volume} of {name}")
            }
            Step::DeleteWorkload { name, workload } => {
                write!(formatter, "delete workload {workload} of {name}")
            }
            Step::SetServer { name, config } => {
                let keys: Vec<&str> = config.keys().map(String::as_str).collect();
                write!(formatter, "set {} of {name}", keys.join(", "))
            }
            Step::SetOs { name, section, .. } => write!(
                formatter,
                "change the {} settings of IncusOS on {name}",
                section.as_str()
            ),
            Step::TrustMetrics { name, .. } => {
                write!(formatter, "trust the metrics certificate of {name}")
            }
            Step::Move { name, unit } => write!(formatter, "move {unit} off {name}"),
            Step::Evacuate { name } => write!(formatter, "evacuate {name}"),
            Step::Restore { name } => write!(formatter, "restore {name}"),
            Step::Remove { name, force: false } => write!(formatter, "remove {name}"),
            Step::Remove { name, force: true } => write!(formatter, "remove {name} by force"),
        }
    }
}
