//! Decides which backups in a repository belong to this fleet. A second fleet, such as one for a restore drill, backs up
//! the same data under the same name.

use core::time::Duration;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::StoredBackup;
use crate::agent::report::{Finding, in_seconds};
use crate::moves::Unit;
use crate::store::Fleet;
use crate::store::unreadable::UnknownFields;
use crate::value::moment::Moment;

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

#[derive(Debug, Clone, Default)]
pub struct Ownership {
    pub fleet: Option<String>,
    pub record: RepositoryRecord,
}

impl Ownership {
    pub fn of(fleet: &Fleet, unit: &Unit, stored: &[StoredBackup]) -> Self {
        let mut record = fleet.repositories.get(unit).cloned().unwrap_or_default();
        record
            .adopted
            .extend(own_untagged(fleet, unit, stored).into_iter().flatten());
        Self {
            fleet: fleet.id.clone(),
            record,
        }
    }

    pub fn owns(&self, backup: &StoredBackup) -> bool {
        self.fleet.is_some() && backup.fleet == self.fleet
            || self.record.adopted.contains(&backup.point.id)
    }

    /// Returns the backups of other fleets, oldest first.
    pub fn foreign<'a>(&self, stored: &'a [StoredBackup], data_id: &str) -> Vec<&'a StoredBackup> {
        stored
            .iter()
            .filter(|one| one.data_id == data_id && !self.owns(one))
            .collect()
    }

    /// Whether another fleet has made the first backup of this data.
    pub fn is_fork(&self, stored: &[StoredBackup], data_id: &str) -> bool {
        stored
            .iter()
            .find(|one| one.data_id == data_id)
            .is_some_and(|first| !self.owns(first))
    }

    /// Returns the backup whose unchanged files the next one needn't read.
    pub fn parent<'a>(&self, stored: &'a [StoredBackup]) -> Option<&'a StoredBackup> {
        stored
            .iter()
            .rfind(|one| self.owns(one))
            .filter(|one| one.has_compared_ctime)
    }
}

/// Returns the ids of the backups that this fleet has made with release 0.2, which named no fleet. Only the last one is
/// on record. The earlier ones count too, unless there is a sign of a second fleet.
fn own_untagged(fleet: &Fleet, unit: &Unit, stored: &[StoredBackup]) -> Option<Vec<String>> {
    let record = fleet.data_of(unit)?;
    let id = &record.backup.last.as_ref()?.id;
    let last = stored
        .iter()
        .find(|one| one.point.id == *id && one.fleet.is_none())?;
    let series = stored
        .iter()
        .filter(|one| one.fleet.is_none() && one.host == last.host && one.data_id == last.data_id);
    let since = if series.clone().any(|one| one.point.at > last.point.at) {
        last.point.at
    } else if record.switched_at.is_some() {
        // A restore may have brought the data from an earlier fleet. restic's times have whole seconds.
        let created = fleet.creation_times(unit).min().unwrap_or(last.point.at);
        Moment(created.0 / 1000 * 1000).min(last.point.at)
    } else {
        Moment(i64::MIN)
    };
    let own = series.filter(|one| (since..=last.point.at).contains(&one.point.at));
    Some(own.map(|one| one.point.id.clone()).collect())
}

/// Returns the note that a second fleet has backed up the unit's data.
pub(super) fn note(fleet: &Fleet, unit: &Unit, now: Moment) -> Option<Finding> {
    fleet.backup(unit)?;
    let age = in_seconds(now, fleet.repositories.get(unit)?.newest_foreign?);
    Some(Finding::new(
        format!(
            "The repository has backups of {unit} from another fleet, and the newest is {age} old"
        ),
        format!(
            "This fleet deletes none of them. If it has replaced that fleet, run `homelabctl backup {} --take-over`.",
            unit.argument()
        ),
    ))
}
