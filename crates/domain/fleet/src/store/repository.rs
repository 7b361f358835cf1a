//! The record of a unit's backup repository, and the fleet's id in the tags of its backups.

use core::time::Duration;
use std::collections::BTreeSet;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::store::record::{IfUnreadable, Record, UnknownFields};
use crate::unit::Unit;

/// The time between prunes. A prune is costly: it reads the trees of all backups, and locks the repository.
const PRUNE_INTERVAL: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// The random id in the tags of this fleet's backups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FleetId(pub String);

impl Record for FleetId {
    const PROFILE: &'static str = "identity";
    const KEY: &'static str = "user.homelab-ops.identity";
    /// Without the id, no backup is made, and none expires.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Report;
    type Subject = ();
}

/// The profile `repository.<unit>`. A lost write only means that more backups are kept.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RepositoryRecord {
    /// The ids of the backups that belong to this fleet although they lack its tag.
    pub adopted: BTreeSet<String>,
    /// The time of the newest backup that another fleet has made of the unit's data.
    pub newest_foreign: Option<Moment>,
    pub pruned_at: Option<Moment>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for RepositoryRecord {
    const PROFILE: &'static str = "repository";
    const KEY: &'static str = "user.homelab-ops.repository";
    /// This record helps to decide which backups expire.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::BlockUnit;
    type Subject = Unit;
}

impl RepositoryRecord {
    pub fn is_prune_due(&self, now: Moment) -> bool {
        self.pruned_at
            .is_none_or(|at| at > now || now.since(at) >= PRUNE_INTERVAL)
    }
}
