//! Updates the [`DataRecord`] of an app or stack when a restore or a failover replaces its volumes.

use domain_spec::value::moment::Moment;

use super::MoveRecord;
use crate::data::point::{Point, PointKind};
use crate::data::{Activity, DataRecord};
use crate::site::Site;
use crate::store::run::HEARTBEAT_TIMEOUT;

impl DataRecord {
    /// Records that a restore replaces the live volumes. Idempotent.
    pub fn record_switch(&mut self, moving: &MoveRecord, site: &Site, now: Moment) {
        let Some(restore) = moving
            .restore
            .as_ref()
            .filter(|_| self.switched_to.as_ref() != Some(&moving.copy.id))
        else {
            return;
        };
        let rescue = Point {
            is_from_outage: moving.abandons(),
            ..moving.rescue_point(now)
        };
        let is_awaited = |point: &Point| {
            self.stale
                .iter()
                .any(|stale| Some(&stale.id) == point.set.as_ref())
        };
        self.points = self
            .points
            .iter()
            .filter(|point| point.exists(&site.volumes) || is_awaited(point))
            .cloned()
            .collect();
        self.rescue_last_holders(site, &moving.copy.volumes);
        if let Some(set) = self.set_at_risk(moving).map(str::to_owned) {
            self.rescue_set(&set);
        }
        // The snapshots of the replaced volumes now belong to the rescue volumes.
        self.points
            .iter_mut()
            .filter(|point| point.set.is_none())
            .for_each(|point| point.set.clone_from(&rescue.set));
        if moving.abandons() {
            // Record this now: a failover can't be reversed, and another failover may replace it before its clean-up.
            self.note_home(moving, &site.fleet);
            self.add_stale(moving.stale(&moving.old_workloads(site)));
        }
        // Skip the abort of a move, which only brings the data back to where it was.
        if moving.copy.from != moving.copy.to && moving.retired.is_empty() {
            let (former, home) = self.relocated.get_or_insert_default();
            former.insert(moving.copy.from.clone());
            home.clone_from(&moving.copy.to);
        }
        for (app, image) in &restore.images {
            // A restore that returns to a refused image undoes an earlier restore.
            if self
                .refused_images
                .get(app)
                .is_some_and(|digest| Some(digest) == image.digest.as_ref())
                || moving.error.is_some()
            {
                self.refused_images.remove(app);
            } else if let Some(left) = restore
                .left
                .get(app)
                .filter(|left| Some(*left) != image.digest.as_ref())
            {
                self.refused_images.insert(app.clone(), left.clone());
            }
        }
        // A user has chosen this data, so backups may begin a new series, whatever the repository contains.
        self.backup.starts_again |= !restore.is_failover;
        self.backup.starts_again &= moving.error.is_none();
        self.switched_at = Some(self.switch_time(site, now));
        (self.switched_to, self.freeze) = (Some(rescue.id.clone()), None);
        // Drop a pending copy round, because it copies the replaced data.
        self.pending.remove(&PointKind::Copy);
        if restore.is_failover {
            self.failures.remove(&Activity::Copy);
        }
        self.points
            .extend(Some(rescue).filter(|point| !point.volumes.is_empty()));
    }

    /// Returns the id of the standby's copies, if a refresh that is still running could overwrite them with the volumes
    /// that `moving` restores.
    pub fn set_at_risk(&self, moving: &MoveRecord) -> Option<&str> {
        let state = self.standby.as_ref()?;
        (moving.restore.is_some() && state.is_refreshing && state.copy.from == moving.copy.to)
            .then_some(&state.copy.id)
    }

    /// Returns `now`, corrected to the clock of the acting agent, which dates the copies and backups. The CLI's clock
    /// may be wrong.
    fn switch_time(&self, site: &Site, now: Moment) -> Moment {
        let now = site.fleet.lead.as_ref().map_or(now, |lead| {
            now.clamp(lead.at, lead.at.plus(HEARTBEAT_TIMEOUT))
        });
        let earlier = self.newest(PointKind::Copy).chain(&self.backup.last);
        earlier.map(|point| point.at).fold(now, Moment::max)
    }
}
