//! The record of a unit's backup repository, and the fleet's id in the tags of its backups.

use core::time::Duration;
use std::collections::BTreeSet;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::store::unreadable::UnknownFields;
use crate::unit::Unit;

/// The profile with the fleet's random id. The first backup creates it.
pub const IDENTITY_PROFILE: &str = "identity";
pub const IDENTITY_KEY: &str = "user.homelab-ops.identity";

/// A prune reads the trees of all backups, and locks the repository.
const PRUNE_INTERVAL: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// The profile `repository.<unit>`. If a write is lost, more backups stay.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RepositoryRecord {
    /// The ids of the backups that belong to this fleet without its tag.
    pub adopted: BTreeSet<String>,
    /// The time of the newest backup that another fleet has made of the unit's data.
    pub newest_foreign: Option<Moment>,
    pub pruned_at: Option<Moment>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl RepositoryRecord {
    pub const KEY: &str = "user.homelab-ops.repository";

    pub fn profile_name(unit: &Unit) -> String {
        format!("repository.{}", unit.key())
    }

    pub fn unit_of(profile: &str) -> Option<Unit> {
        Unit::parse(profile.strip_prefix("repository.")?)
    }

    pub fn is_prune_due(&self, now: Moment) -> bool {
        self.pruned_at
            .is_none_or(|at| at > now || now.since(at) >= PRUNE_INTERVAL)
    }
}
