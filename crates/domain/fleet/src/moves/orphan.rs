//! Finds the data that survives a broken move, in its copies or its old volumes, and returns it as a restore point.

use super::MoveRecord;
use super::abort::ABORTED;
use super::old_data::rescue_set;
use crate::data::point::{Point, PointKind};
use crate::site::Site;
use crate::volume_copy::{Source, StoredVolume};

impl MoveRecord {
    /// Returns the data that only this record refers to. A restore must record that point before it replaces the move.
    pub fn surviving_data(&self, site: &Site) -> Option<Point> {
        self.orphaned_copy(site)
            .or_else(|| self.retired_volumes(site))
    }

    /// Returns the old volumes that a move has renamed, if the move can't continue with its new volumes.
    fn retired_volumes(&self, site: &Site) -> Option<Point> {
        let point_of = |id: &String| {
            let holder = |old: &Source| {
                let mut all = site.volumes.iter();
                all.find(|one| rescue_set(&self.copy, &old.name, one) == Some(id))
            };
            let mut volumes = self.copy.volumes.clone();
            volumes.retain(|old| holder(old).is_some());
            Some(Point {
                member: holder(volumes.first()?)?.member.clone(),
                set: Some(id.clone()),
                volumes,
                images: site.fleet.images_of(&self.unit),
                ..Point::new(id.clone(), PointKind::Rescue, self.since)
            })
        };
        let is_stuck = self.obstacle.is_some() || !site.is_reachable(self.home());
        let sets = self.retired.iter().chain(&self.deletable);
        sets.filter(|_| is_stuck).find_map(point_of)
    }

    /// Returns the move's copy as a rescue point, if the other volumes with the same data are lost.
    pub fn orphaned_copy(&self, site: &Site) -> Option<Point> {
        // A destroy deletes the original on purpose.
        site.fleet.protection(&self.unit)?;
        let point = if self.error.as_deref() == Some(ABORTED) {
            self.copy_of_aborted_move(site)?
        } else {
            self.last_good_round(site)?
        };
        Some(Point {
            images: site.fleet.images_of(&self.unit),
            ..point
        })
    }

    /// Returns the last completed copy round, if the original volumes are lost. After the commit, a new volume must be
    /// lost too.
    fn last_good_round(&self, site: &Site) -> Option<Point> {
        let copy = &self.copy;
        if self.restore.is_some() || copy.rounds == 0 {
            return None;
        }
        let is_committed = self.retired.contains(&copy.id) || self.deletable.contains(&copy.id);
        let has_original = |old: &Source| {
            let is_retired =
                |one: &StoredVolume| rescue_set(copy, &old.name, one) == Some(&copy.id);
            let mut here = site.volumes.iter().filter(|one| one.member == copy.from);
            here.any(|one| one.name == old.name || is_retired(one))
                || is_committed && self.old_volume(old, site).is_some()
        };
        let has_old_volumes =
            site.is_reachable(&copy.from) && copy.volumes.iter().all(has_original);
        let has_new_volumes = is_committed && self.check_clones(site).is_ok();
        let point = Point {
            member: copy.to.clone(),
            set: Some(copy.id.clone()),
            snapshot: Some(copy.snapshot(copy.rounds)),
            volumes: copy.volumes.clone(),
            ..Point::new(copy.id.clone(), PointKind::Rescue, self.since)
        };
        (!has_old_volumes && !has_new_volumes && point.exists(&site.volumes)).then_some(point)
    }

    /// Returns the copy that an aborted move had committed, if the abort has lost its target member or a volume.
    ///
    /// The point needs no snapshot: the apps were stopped for the last copy round, and no refresh runs after the
    /// commit.
    fn copy_of_aborted_move(&self, site: &Site) -> Option<Point> {
        if site.is_reachable(&self.copy.to) && self.check_clones(site).is_ok() {
            return None;
        }
        let point_of = |id: &String| Point {
            id: id.clone(),
            set: Some(id.clone()),
            ..self.rescue_point(self.since)
        };
        let committed = self.retired.iter().chain(self.deletable.iter().rev());
        committed
            .map(point_of)
            .find(|point| point.exists(&site.volumes))
    }
}
