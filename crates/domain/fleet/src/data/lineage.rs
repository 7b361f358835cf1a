//! Finds the copies whose data no other volume has, and records them as rescue points.
//!
//! Names and counters show which volume continues the data of a copy. Times don't count, because a clock may be wrong.

use super::DataRecord;
use super::point::{Point, PointKind};
use crate::site::Site;
use crate::volume_copy::{RESTORED_FROM, Source, counter};

/// Notes on the `new` volume that it gets the data which `point` has of the volume `old`.
pub fn mark_origin(new: &mut Source, point: &Point, old: &Source) {
    // Retired volumes have one earlier state of the data, as a snapshot does.
    let retired = point.is_retired.then_some(&point.id);
    let origin = origin(old, point.snapshot.as_ref().or(retired).map(String::as_str));
    new.keys.insert(RESTORED_FROM.to_owned(), origin);
}

/// Names a snapshot of a volume, or with `None` all data that the volume has ever got.
fn origin(volume: &Source, snapshot: Option<&str>) -> String {
    let (name, counter) = (&volume.name, counter(&volume.keys));
    format!("{name} {counter} {}", snapshot.unwrap_or("all"))
}

/// Whether no restore lies between these two states of a volume.
fn is_same_volume(one: &Source, other: &Source) -> bool {
    one.name == other.name && counter(&one.keys) == counter(&other.keys)
}

/// Whether the `later` volume has, or has had, the data that `copy` has of the volume `old`.
fn continues(later: &Source, copy: &Point, old: &Source) -> bool {
    let origins = [origin(old, copy.snapshot.as_deref()), origin(old, None)];
    let restored = later.keys.get(RESTORED_FROM);
    is_same_volume(later, old) || restored.is_some_and(|one| origins.contains(one))
}

impl DataRecord {
    /// Returns the copies with data that no live volume, no later point, and none of the `new` volumes has.
    pub(crate) fn last_holders(&self, site: &Site, new: &[Source]) -> Vec<&Point> {
        // A volume that the app no longer declares keeps its data, too.
        let reachable = site
            .volumes
            .iter()
            .filter(|one| site.is_reachable(&one.member));
        let mut successors = Vec::from_iter(reachable.map(Source::from).chain(new.iter().cloned()));
        let mut found = Vec::new();
        for point in self.points.iter().rev() {
            let is_stored = |old: &&Source| point.holder(old, &site.volumes).is_some();
            let stored = point.volumes.iter().filter(is_stored);
            let is_last = |old: &Source| !successors.iter().any(|one| continues(one, point, old));
            if point.kind == PointKind::Copy && stored.clone().any(is_last) {
                found.push(point);
            }
            let is_member = site.members.iter().any(|one| one.name == point.member);
            match point.kind {
                PointKind::Upgrade | PointKind::Backup => {}
                _ if point.is_retired => {}
                _ if point.snapshot.is_some() => successors.extend(stored.cloned()),
                // If a rescue volume is missing on a working member, the user has given its data up.
                _ if is_member && site.is_reachable(&point.member) => {
                    successors.extend(point.volumes.iter().cloned());
                }
                _ => {}
            }
        }
        found
    }

    /// Turns the sets of the last holders into rescue points, before the unit continues on the `new` volumes.
    pub fn rescue_last_holders(&mut self, site: &Site, new: &[Source]) {
        let last = self.last_holders(site, new).into_iter();
        for set in Vec::from_iter(last.filter_map(|point| point.set.clone())) {
            self.rescue_set(&set);
        }
    }

    pub(crate) fn rescue_set(&mut self, set: &str) {
        for point in &mut self.points {
            if point.kind == PointKind::Copy && point.set.as_deref() == Some(set) {
                point.kind = PointKind::Rescue;
            }
        }
    }

    /// Whether a point of this kind needs the volumes of `set`.
    pub fn needs_set(&self, kind: PointKind, set: &str) -> bool {
        self.newest(kind)
            .any(|point| point.set.as_deref() == Some(set))
    }

    /// Whether copies from before the last restore or failover are still on record.
    pub fn has_replaced_copies(&self) -> bool {
        self.newest(PointKind::Copy)
            .any(|copy| !self.is_after_switch(copy))
    }

    /// Whether the standby's copies come from `member`.
    pub fn copies_from(&self, member: &str) -> bool {
        self.standby
            .as_ref()
            .is_some_and(|state| state.copy.from == member)
    }

    pub fn add_rescue(&mut self, point: &Point) {
        if self.points.iter().all(|other| other.id != point.id) {
            self.points.push(point.clone());
        }
    }
}
