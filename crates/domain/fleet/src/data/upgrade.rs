//! Records the snapshots before upgrades.

use crate::data::DataRecord;
use crate::data::point::Point;
use crate::store::{Fleet, Progress};
use crate::unit::Unit;

pub const KEPT_UPGRADES: usize = 3;

impl DataRecord {
    /// Adds the snapshot of the apply `run`. The one before a failed upgrade stays until an upgrade succeeds.
    pub fn add_upgrade(&mut self, point: Point, run: &str, fleet: &Fleet, unit: &Unit) {
        let is_settled = !fleet.has_unfinished_job(unit)
            && unit.apps(fleet).iter().all(|app| {
                fleet
                    .apps
                    .get(app)
                    .is_none_or(|record| record.progress() == Progress::Done)
            });
        if is_settled || self.before_upgrade.is_none() {
            self.before_upgrade = Some(point.id.clone());
        }
        self.upgrade_run = Some(run.to_owned());
        let before_upgrade = self.before_upgrade.clone();
        let failed = fleet.before_failed_upgrades(unit).map(|point| &point.id);
        self.add_point(
            point,
            KEPT_UPGRADES,
            &Vec::from_iter(failed.chain(&before_upgrade)),
        );
    }
}
