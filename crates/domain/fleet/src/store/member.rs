//! A member's spec as stored in the fleet project, for processes that don't have the OpenTofu configuration.
//! `server_fingerprint` isn't stored, because only the join needs it.
//! `on_destroy` isn't stored, because a destroy reads it from the OpenTofu state.

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::certificate::Certificate;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::member::address::parse_address;
use crate::member::os::OsSettings;
use crate::member::{MemberSpec, Role, State, Storage};
use crate::store::entry::{Document, Entry, Kind};

/// The declared state of a cluster member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MemberDocument {
    /// The address at which the other members reach this member, as `host:port`.
    pub address: String,
    /// Whether the member created the cluster or joined it.
    pub role: Role,
    /// The member's complete set of cluster groups. If absent, the groups are not managed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups: Option<BTreeSet<String>>,
    /// The declared configuration keys. An empty value means that the key must be unset.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub config: BTreeMap<String, String>,
    /// The failure domain. If absent, it is not managed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure_domain: Option<String>,
    /// Whether the member is online or evacuated. If absent, the state is not managed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<State>,
    /// The storage pool that every member has. If absent, the operating system's default applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage: Option<Storage>,
    /// The public certificate of the metrics collector, in PEM form.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metrics_certificate: Option<String>,
    /// The declared settings of IncusOS, in the form of its API.
    #[serde(default, skip_serializing_if = "OsSettings::is_empty")]
    pub os: OsSettings,
}

/// One revision of a member's entry in the fleet project.
pub type MemberEntry = Entry<MemberDocument>;

impl Document for MemberDocument {
    const KIND: Kind = Kind::Member;
}

impl From<&MemberSpec> for MemberDocument {
    fn from(spec: &MemberSpec) -> Self {
        let certificate = spec.metrics_certificate.as_ref();
        Self {
            address: spec.address.to_string(),
            role: spec.role,
            groups: spec.groups.clone(),
            config: spec.config.clone(),
            failure_domain: spec.failure_domain.clone(),
            state: spec.state,
            storage: spec.storage.clone(),
            os: spec.os.clone(),
            metrics_certificate: certificate.map(|certificate| certificate.pem.clone()),
        }
    }
}

impl MemberDocument {
    /// Converts the document back into a spec. Returns `None` if a value can't be parsed, which can happen if a newer
    /// provider wrote the document.
    pub fn spec(&self, name: &str) -> Option<MemberSpec> {
        let certificate = self.metrics_certificate.as_deref();
        Some(MemberSpec {
            name: name.to_owned(),
            address: parse_address(&self.address).ok()?,
            role: self.role,
            server_fingerprint: None,
            groups: self.groups.clone(),
            config: self.config.clone(),
            failure_domain: self.failure_domain.clone(),
            state: self.state,
            storage: self.storage.clone(),
            os: self.os.clone(),
            metrics_certificate: match certificate.map(Certificate::parse) {
                Some(certificate) => Some(certificate.ok()?),
                None => None,
            },
        })
    }
}

/// Whether the entry's revision has not been applied yet.
pub fn is_behind(entry: &MemberEntry) -> bool {
    let applied = entry.applied.as_ref();
    applied.is_none_or(|applied| applied.revision < entry.revision)
}
