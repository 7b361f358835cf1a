//! Records the rounds of a standby copy. In each round, the agent takes a snapshot of a unit's volumes and refreshes a
//! set of copies on the standby member.
//!
//! A refresh may destroy its target, so a round reuses a set only if that is known to be safe. Otherwise it starts a
//! new set. The old set is kept until the new one has two good snapshots.

pub mod loan;
mod retention;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::data::point::{Point, PointKind};
use crate::data::{Activity, DataRecord};
use crate::site::Site;
use crate::unit::Unit;
use crate::volume_copy::{StoredVolume, VolumeCopy};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StandbyState {
    pub copy: VolumeCopy,
    /// Whether a refresh may be running. A refresh that hangs can resume minutes later.
    pub is_refreshing: bool,
    /// The images that the standby has unpacked for this set, each as `POOL/FINGERPRINT`. They are tracked per set,
    /// because a new set may be on a new machine that reuses the member's name.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unpacked: BTreeSet<String>,
}

/// The names of the snapshots of a live volume and of its copy, oldest first.
#[derive(Debug, Clone, Default)]
pub struct SnapshotLists {
    pub live: Vec<String>,
    pub copy: Vec<String>,
}

impl SnapshotLists {
    /// Returns the snapshots to delete on the copy. If the oldest snapshots of both sides differ, Incus 6.0 deletes all
    /// snapshots on ZFS.
    pub fn only_on_copy(&self) -> impl Iterator<Item = &String> {
        self.copy.iter().filter(|name| !self.live.contains(name))
    }

    fn begin_alike(&self) -> bool {
        self.copy.iter().find(|name| self.live.contains(name)) == self.live.first()
    }
}

impl DataRecord {
    /// Returns the set of copies that a round from `from` to `to` could reuse, judging only by the record.
    pub fn current_copy(
        &self,
        from: &str,
        to: &str,
        volumes: &[StoredVolume],
    ) -> Option<&VolumeCopy> {
        let copy = &self.standby.as_ref()?.copy;
        let names = copy
            .volumes
            .iter()
            .map(|source| (&source.pool, &source.name));
        (copy.from == from
            && copy.to == to
            && names.eq(volumes.iter().map(|one| (&one.pool, &one.name))))
        .then_some(copy)
    }

    /// Records the start of a round, and returns its set. `point` is the round's snapshot. `lists` has an element for
    /// each volume of the [`current_copy`](Self::current_copy), or is empty if there is none.
    pub fn begin_round(
        &mut self,
        unit: &Unit,
        point: &Point,
        to: &str,
        lists: &[SnapshotLists],
    ) -> VolumeCopy {
        let state = self.standby.take();
        let set = state.as_ref().map(|state| state.copy.id.clone());
        let has = |list: &[String], point: &Point| {
            point
                .snapshot
                .as_ref()
                .is_some_and(|name| list.contains(name))
        };
        // Forget the points whose snapshot is missing on the copy. A refresh would bring that snapshot back, and Incus
        // lists it before its data has arrived.
        self.points.retain(|one| {
            one.kind != PointKind::Copy
                || one.set != set
                || lists.iter().all(|list| has(&list.copy, one))
        });
        let base = self
            .newest(PointKind::Copy)
            .find(|one| one.set == set && self.is_after_switch(one));
        let has_base = base.is_some_and(|base| lists.iter().all(|list| has(&list.live, base)));
        let is_other_data = |old: &Point| {
            old.data_id()
                .zip(point.data_id())
                .is_some_and(|(old, new)| old != new)
        };
        if base.is_some_and(|base| !has_base || is_other_data(base))
            && let Some(set) = &set
        {
            // The live volumes are new, or have lost their snapshots. The copies may be all that is left of the data.
            self.rescue_set(set);
        }
        let is_safe = |state: &StandbyState| {
            has_base
                && !state.is_refreshing
                && (state.copy.from == point.member
                    && state.copy.to == to
                    && lists.len() == point.volumes.len())
                && lists.iter().all(SnapshotLists::begin_alike)
                && self.newest(PointKind::Copy).any(|one| one.set == set)
        };
        let (id, unpacked) = state.filter(is_safe).map_or_else(
            || (point.id.clone(), BTreeSet::new()),
            |state| (state.copy.id, state.unpacked),
        );
        // If the previous set never had a good snapshot, it may be deleted before the new one is complete.
        self.incomplete_set = set.filter(|set| {
            *set != id && self.points.iter().all(|one| one.set.as_ref() != Some(set))
        });
        let copy = VolumeCopy {
            id,
            owner: unit.key(),
            from: point.member.clone(),
            to: to.to_owned(),
            volumes: point.volumes.clone(),
            rounds: 0,
        };
        self.standby = Some(StandbyState {
            copy: copy.clone(),
            is_refreshing: true,
            unpacked,
        });
        self.pending
            .extend(point.snapshot.clone().map(|name| (PointKind::Copy, name)));
        copy
    }

    /// Returns the images that the standby has unpacked for `set`.
    pub fn unpacked(&self, set: &str) -> BTreeSet<String> {
        let state = self.standby.as_ref().filter(|state| state.copy.id == set);
        state
            .map(|state| state.unpacked.clone())
            .unwrap_or_default()
    }

    pub fn record_unpacked(&mut self, set: &str, images: &BTreeSet<String>) {
        if let Some(state) = self.standby.as_mut().filter(|state| state.copy.id == set) {
            state.unpacked.clone_from(images);
        }
    }

    pub fn lists_copy(&self, snapshot: &str) -> bool {
        self.newest(PointKind::Copy)
            .any(|point| point.snapshot.as_deref() == Some(snapshot))
    }

    /// Drops the copy with this snapshot from the list of restore points.
    pub fn forget_copy(&mut self, snapshot: &str) {
        self.points.retain(|point| {
            point.kind != PointKind::Copy || point.snapshot.as_deref() != Some(snapshot)
        });
    }

    pub fn is_last_good_copy(&self, snapshot: &str) -> bool {
        self.newest(PointKind::Copy)
            .next()
            .is_some_and(|point| point.snapshot.as_deref() == Some(snapshot))
    }

    /// Records that all refreshes of the round with the snapshot `point` have ended. `took_ms` is `None` if one failed.
    ///
    /// The new copy displaces older ones. If those are [from before a restore](Self::has_replaced_copies), pass the
    /// unit's current volumes as `site`. An old copy then stays if no other volume has its data any more.
    pub fn end_round(&mut self, point: &Point, took_ms: Option<u64>, site: Option<&Site>) {
        let is_current = self.pending.get(&PointKind::Copy) == point.snapshot.as_ref();
        let Some(state) = self.standby.as_mut().filter(|_| is_current) else {
            return;
        };
        state.is_refreshing = false;
        let good = Point {
            member: state.copy.to.clone(),
            set: Some(state.copy.id.clone()),
            took_ms,
            ..point.clone()
        };
        self.pending.remove(&PointKind::Copy);
        if took_ms.is_some() {
            self.failures.remove(&Activity::Copy);
            if let Some(site) = site {
                self.rescue_last_holders(site, &good.volumes);
            }
            self.add_copy(good);
        }
    }
}
