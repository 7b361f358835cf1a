//! Finds the recorded standby copies whose volumes no longer exist, and removes them from the record.

use domain_spec::value::moment::Moment;

use crate::data::point::{Point, PointKind};
use crate::data::{Activity, DataRecord};
use crate::store::Fleet;
use crate::unit::Unit;
use crate::volume_copy::{DATA_ID, Source, StoredVolume};

impl Fleet {
    /// Returns the ids of the copies whose volumes are not among those `stored` in `project`. Read `stored` after
    /// reading the fleet.
    pub fn lost_copies(&self, project: &str, stored: &[StoredVolume]) -> Vec<(Unit, Vec<String>)> {
        let own = self
            .data
            .iter()
            .filter(|(unit, _)| self.standby(unit).is_some() && self.is_in_project(unit, project));
        let lost = own.map(|(unit, (_, record))| (unit.clone(), record.lost_copies(stored)));
        lost.filter(|(_, ids)| !ids.is_empty()).collect()
    }
}

impl DataRecord {
    fn lost_copies(&self, stored: &[StoredVolume]) -> Vec<String> {
        // A destroy deletes a volume together with its copy, so only the copies of live volumes must exist.
        let is_live = |source: &&Source| {
            stored.iter().any(|one| {
                one.name == source.name && one.config.get(DATA_ID) == source.keys.get(DATA_ID)
            })
        };
        let is_lost = |copy: &&Point| {
            !copy.exists(stored)
                || copy
                    .volumes
                    .iter()
                    .filter(is_live)
                    .any(|source| copy.holder(source, stored).is_none())
        };
        self.newest(PointKind::Copy)
            .filter(is_lost)
            .map(|copy| copy.id.clone())
            .collect()
    }

    /// Forgets the [`Fleet::lost_copies`]. Losing the newest one counts as a failed copy.
    pub fn forget_copies(&mut self, ids: &[String], revision: u64, now: Moment) {
        let newest = self
            .newest(PointKind::Copy)
            .next()
            .filter(|copy| ids.contains(&copy.id));
        if let Some(reason) = newest.map(|copy| format!("the copy on {} is gone", copy.member)) {
            // Keep the pending snapshots, because a running copy still needs its snapshot.
            let pending = self.pending.clone();
            self.record_failure(Activity::Copy, &reason, revision, now);
            self.pending = pending;
        }
        self.points.retain(|point| !ids.contains(&point.id));
    }
}
