//! The last attempts to back up a unit. The repository lists only those that have succeeded, and is slow to ask.

use core::time::Duration;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::data::point::Point;
use crate::data::{DataRecord, Failure};
use crate::last_runs;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum BackupRun {
    Succeeded {
        id: String,
        started_at: Moment,
        ended_at: Option<Moment>,
    },
    /// Consecutive failures are one entry, with the error of the last one.
    Failed(Failure),
}

impl DataRecord {
    pub(super) fn add_backup_run(&mut self, point: &Point) {
        let took = point.took_ms.map(Duration::from_millis);
        let run = BackupRun::Succeeded {
            id: point.id.clone(),
            started_at: point.at,
            ended_at: took.map(|took| point.at.plus(took)),
        };
        self.backup_runs.retain(|other| *other != run);
        self.push_backup_run(run);
    }

    pub(in crate::data) fn add_failed_backup_run(&mut self, failure: Failure) {
        self.backup_runs
            .pop_if(|last| matches!(last, BackupRun::Failed(last) if last.since == failure.since));
        self.push_backup_run(BackupRun::Failed(failure));
    }

    fn push_backup_run(&mut self, run: BackupRun) {
        self.backup_runs.push(run);
        last_runs::trim(&mut self.backup_runs, last_runs::COUNT, |run| {
            matches!(run, BackupRun::Failed(_))
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::Activity;
    use crate::data::point::PointKind;

    #[test]
    fn the_retries_of_a_backup_are_one_run_and_a_repeated_write_adds_none() {
        let mut record = DataRecord::default();
        let point = Point::new("4f1c09ab".to_owned(), PointKind::Backup, Moment(30));
        record.record_failure(Activity::Backup, "no route", 1, Moment(10));
        record.record_failure(Activity::Copy, "another activity", 1, Moment(15));
        record.record_failure(Activity::Backup, "no space", 1, Moment(20));
        record.add_backup("repository", point.clone());
        record.add_backup("repository", point);
        record.record_failure(Activity::Backup, "locked", 1, Moment(40));
        let words = record.backup_runs.iter().map(|run| match run {
            BackupRun::Succeeded { id, .. } => id.clone(),
            BackupRun::Failed(failure) => format!("{} {}", failure.attempts, failure.error),
        });
        assert_eq!(
            Vec::from_iter(words),
            ["2 no space", "4f1c09ab", "1 locked"]
        );
    }
}
