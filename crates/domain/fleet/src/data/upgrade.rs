//! Records the snapshots that are taken before app upgrades, and decides which of them to keep.

use crate::data::DataRecord;
use crate::data::point::{Point, PointKind};
use crate::store::{Fleet, Progress};
use crate::unit::Unit;

pub const KEPT_UPGRADES: usize = 3;

impl DataRecord {
    /// Adds the snapshot that the apply `run` has taken. The snapshot from before a failed upgrade is kept until an
    /// upgrade succeeds. Each app also keeps the newest snapshot that has its previous image.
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
        let before_images = Vec::from_iter(point.images.iter().filter_map(|(app, image)| {
            let had_other = |old: &&Point| {
                let before = old.images.get(app);
                before.is_some_and(|before| before.digest != image.digest)
            };
            let newest = self.newest(PointKind::Upgrade).find(had_other);
            newest.map(|old| old.id.clone())
        }));
        let kept = Vec::from_iter(failed.chain(&before_upgrade).chain(&before_images));
        self.add_point(point, KEPT_UPGRADES, &kept);
    }

    /// Records that a live volume is lost, and with it its part of each snapshot before an upgrade.
    pub fn note_lost_volume(&mut self) {
        for point in &mut self.points {
            point.is_incomplete |= point.kind == PointKind::Upgrade && point.set.is_none();
        }
    }

    /// Records that these snapshots stayed on the old volumes after a move. Those volumes have the id `set` in their
    /// names.
    pub fn note_snapshots_in(&mut self, set: Option<&str>, snapshots: &[String]) {
        for point in &mut self.points {
            if point.set.is_none() && point.snapshot.iter().any(|name| snapshots.contains(name)) {
                point.set = set.map(str::to_owned);
            }
        }
    }
}
