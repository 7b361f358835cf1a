//! Decides which backups in a restic repository belong to this fleet, that is, to this installation. A second fleet,
//! such as one for a restore drill, can back up the same data under the same name.

use domain_fleet::data::backup::stored::StoredBackup;
use domain_fleet::report::{Finding, in_seconds};
use domain_fleet::store::Fleet;
use domain_fleet::store::repository::RepositoryRecord;
use domain_fleet::unit::Unit;
use domain_spec::value::moment::Moment;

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

    /// Returns the parent for the next backup. restic skips the files that are unchanged since the parent.
    pub fn parent<'a>(&self, stored: &'a [StoredBackup]) -> Option<&'a StoredBackup> {
        stored
            .iter()
            .rfind(|one| self.owns(one))
            .filter(|one| one.has_compared_ctime)
    }
}

/// Returns the ids of the backups that this fleet has made with release 0.2, which didn't tag backups with a fleet id.
/// Only the last backup is recorded. The earlier ones count as ours too, unless there is a sign of a second fleet.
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
        // A restore may have brought the data from an earlier fleet, so count only backups since the unit was created.
        // Round down, because restic's times are whole seconds.
        let created = fleet.creation_times(unit).min().unwrap_or(last.point.at);
        Moment(created.0 / 1000 * 1000).min(last.point.at)
    } else {
        Moment(i64::MIN)
    };
    let own = series.filter(|one| (since..=last.point.at).contains(&one.point.at));
    Some(own.map(|one| one.point.id.clone()).collect())
}

/// Returns the note that a second fleet has backed up the unit's data.
pub(crate) fn note(fleet: &Fleet, unit: &Unit, now: Moment) -> Option<Finding> {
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
