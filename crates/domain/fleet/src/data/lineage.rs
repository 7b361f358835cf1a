//! Finds the standby copies that are the last to hold some data, and records them as rescue points.
//!
//! Volume names and counters show which volume descends from a copy. Timestamps aren't used, because a clock may be
//! wrong.

use super::DataRecord;
use super::point::{Point, PointKind};
use crate::site::Site;
use crate::volume_copy::{RESTORED_FROM, Source, counter};

/// Records on the `new` volume that its data comes from the volume `old` in `point`.
pub fn mark_origin(new: &mut Source, point: &Point, old: &Source) {
    // A retired volume holds one earlier state of the data, so it is treated like a snapshot.
    let retired = point.is_retired.then_some(&point.id);
    let origin = origin(old, point.snapshot.as_ref().or(retired).map(String::as_str));
    new.keys.insert(RESTORED_FROM.to_owned(), origin);
}

/// Returns an identifier for a snapshot of a volume. With `None`, it stands for all data ever written to the volume.
fn origin(volume: &Source, snapshot: Option<&str>) -> String {
    let (name, counter) = (&volume.name, counter(&volume.keys));
    format!("{name} {counter} {}", snapshot.unwrap_or("all"))
}

/// Whether these are two states of the same volume, with no restore between them.
fn is_same_volume(one: &Source, other: &Source) -> bool {
    one.name == other.name && counter(&one.keys) == counter(&other.keys)
}

/// Whether the `later` volume descends from the volume `old` in `copy`, and so has or once had its data.
fn continues(later: &Source, copy: &Point, old: &Source) -> bool {
    let origins = [origin(old, copy.snapshot.as_deref()), origin(old, None)];
    let restored = later.keys.get(RESTORED_FROM);
    is_same_volume(later, old) || restored.is_some_and(|one| origins.contains(one))
}

impl DataRecord {
    /// Returns the copies that are the last to hold some data: no live volume, later point or `new` volume descends
    /// from them.
    pub(crate) fn last_holders(&self, site: &Site, new: &[Source]) -> Vec<&Point> {
        // Count all reachable volumes: one that the app no longer declares still holds its data.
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
                // Count rescue volumes on a working member even if they are missing, because the user has then
                // discarded that data.
                _ if is_member && site.is_reachable(&point.member) => {
                    successors.extend(point.volumes.iter().cloned());
                }
                _ => {}
            }
        }
        found
    }

    /// Turns the copies that are the last to hold some data into rescue points. Call it before the unit switches to the
    /// `new` volumes.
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
