//! Lets a committed move or restore continue after its old member is fenced (known to be off).
//!
//! The new member has all the data by then. The old workloads are stopped, and no boot starts them. The move still
//! waits for the fence, because the new workloads must do without the files that the app has edited in the old ones.

use std::collections::{BTreeMap, BTreeSet};

use super::restore::{Restore, count_above};
use super::{MoveRecord, Phase};
use crate::data::{DataRecord, Stale, Workloads};
use crate::observation::Workload;
use crate::site::Site;
use crate::volume_copy::counter;

impl MoveRecord {
    /// Whether the unit is changing its member, and its old workloads may still exist.
    pub(super) fn is_leaving(&self) -> bool {
        self.phase == Phase::Committed && self.copy.from != self.copy.to
    }

    /// Returns the outage in which the member that the unit is leaving was fenced.
    fn outage<'a>(&self, site: &'a Site) -> Option<&'a String> {
        let outage = site.fenced.get(&self.copy.from);
        outage.filter(|_| self.is_leaving())
    }

    /// Whether the move leaves what its old member still has until that member returns.
    pub fn skips_old_member(&self, site: &Site) -> bool {
        self.outage(site).is_some()
    }

    /// Returns the old workloads that must go before the new ones are created.
    pub fn workloads_to_remove<'a>(&self, site: &'a Site) -> Vec<(&'a str, &'a Workload)> {
        let mut workloads = self.old_workloads(site);
        let is_skipped = |one: &Workload| self.skips_old_member(site) && self.is_on_old_member(one);
        workloads.retain(|(_, one)| !self.abandons() && !is_skipped(one));
        workloads
    }

    fn is_on_old_member(&self, workload: &Workload) -> bool {
        workload.member.as_ref() == Some(&self.copy.from)
    }

    /// Returns the record with which the move continues as a failover, if an old volume on the fenced member still has
    /// its live name. Only a higher counter then tells the new volume from the old one.
    pub fn as_failover(&self, site: &Site) -> Option<Self> {
        let outage = self.outage(site)?.clone();
        if self.abandons() || self.rescues(site).is_empty() {
            return None;
        }
        let mut next = self.clone();
        if let Some(restore) = &mut next.restore {
            restore.outage = Some(outage);
            return Some(next);
        }
        let own = self.copy.volumes.iter().map(|old| counter(&old.keys));
        let recorded = site.fleet.data_of(&self.unit).into_iter();
        let counters = own.chain(recorded.flat_map(DataRecord::counters));
        count_above(&mut next.copy.volumes, counters);
        // The old volumes stay as rescue volumes, as after any failover.
        next.retired.remove(&self.copy.id);
        next.restore = Some(Restore {
            point: self.rescue_point(site.now),
            origins: BTreeMap::new(),
            images: BTreeMap::new(),
            left: BTreeMap::new(),
            reverts: BTreeSet::new(),
            replaced: (self.copy.volumes.clone(), site.fleet.images_of(&self.unit)),
            outage: Some(outage),
            is_failover: true,
            is_automatic: false,
        });
        Some(next)
    }

    /// Whether the new volumes get the data of the live ones. That stays true in [`Self::as_failover`].
    pub fn moves_live_data(&self) -> bool {
        let is_own = |restore: &Restore| restore.point.id == self.copy.id;
        self.restore.as_ref().is_none_or(is_own)
    }

    /// Returns what stays on the old member if the unit continues without it. Returns `None` if nothing stays, or if the
    /// old volumes may still be the live ones.
    pub fn leftovers(&self, site: &Site) -> Option<Stale> {
        if !self.is_leaving() || !self.abandons() && !self.rescues(site).is_empty() {
            return None;
        }
        let mut workloads = self.old_workloads(site);
        workloads.retain(|(_, one)| self.is_on_old_member(one));
        let stale = self.stale(&workloads);
        (!stale.volumes.is_empty() || !stale.workloads.is_empty()).then_some(stale)
    }

    /// Lists these workloads, and the old volumes unless the move renames them itself.
    pub(super) fn stale(&self, old: &[(&str, &Workload)]) -> Stale {
        let mut workloads = Workloads::new();
        for (app, workload) in old {
            let names = workloads.entry((*app).to_owned()).or_default();
            names.insert(workload.name.clone());
        }
        let restore = self.restore.as_ref().filter(|_| self.abandons());
        Stale {
            id: self.copy.id.clone(),
            member: self.copy.from.clone(),
            volumes: restore.map_or_else(Vec::new, |restore| restore.replaced.0.clone()),
            workloads,
        }
    }
}

impl DataRecord {
    /// Records what a move leaves on its old member. Idempotent.
    pub fn add_stale(&mut self, stale: Stale) {
        if self.stale.iter().all(|other| other.id != stale.id) {
            self.stale.push(stale);
        }
    }
}
