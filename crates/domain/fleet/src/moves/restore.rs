//! Models restores and failovers. Each is a move whose data comes from a [`Point`] (an earlier snapshot, copy, backup
//! or set of rescue volumes) instead of the live volumes.
//!
//! The phase `Copying` clones the point, or fetches the backup, while the app runs. The replaced volumes are kept as
//! rescue volumes.

mod report;
pub mod volumes;

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::app::AppSpec;
use domain_spec::image::Image;
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use super::{MoveRecord, Phase};
use crate::data::lineage;
use crate::data::point::{Images, Point, PointKind};
use crate::observation::MemberStatus;
use crate::site::Site;
use crate::store::entry::{Entry, Executor};
use crate::unit::Unit;
use crate::volume_copy::{COUNTER, Source, counter};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restore {
    pub point: Point,
    /// Maps a new volume to the point's volume whose data it gets. `None` leaves the volume empty. A volume that isn't
    /// listed gets the data of the volume with the same name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub origins: BTreeMap<String, Option<String>>,
    /// The images with which the apps start. A failover keeps the current ones, and has none here.
    pub images: Images,
    /// The digest of the image that each app runs before the restore.
    pub left: BTreeMap<String, String>,
    /// The apps whose last rollout has failed, or is unfinished. They return to their last good declaration.
    pub reverts: BTreeSet<String>,
    /// The live volumes that become rescue volumes, and the images that ran on them.
    pub replaced: (Vec<Source>, Images),
    /// The outage in which the old member was fenced; `None` if that member answers.
    pub outage: Option<String>,
    pub is_failover: bool,
    /// Whether the agent began this failover without `fence-confirm`. The agent must then end the old member's network
    /// lease.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_automatic: bool,
}

impl Restore {
    /// Returns the entry that unlocks an app, with its member not yet set. `is_committed` is false in a rollback.
    pub fn entry(&self, app: &str, locked: &Entry, is_committed: bool) -> Entry {
        let mut entry = locked.clone();
        if let Some(info) = entry
            .resume_info
            .as_mut()
            .filter(|info| self.reverts.contains(app) && info.last_good.is_some())
        {
            entry.spec.clone_from(&info.last_good);
            entry
                .applied
                .iter()
                .for_each(|applied| info.declaration = applied.declaration.clone());
        }
        if let Some((spec, image)) = entry
            .spec
            .as_mut()
            .zip(self.images.get(app).filter(|_| is_committed))
        {
            spec.image = Image {
                track: spec.image.track,
                min_age_seconds: spec.image.min_age_seconds,
                process_model: spec.image.process_model,
                passes_home: spec.image.passes_home,
                has_launcher: spec.image.has_launcher,
                ..image.clone()
            };
        }
        entry
    }

    /// Returns the spec with which an app starts.
    pub fn spec(&self, app: &str, site: &Site) -> Option<AppSpec> {
        self.entry(app, site.fleet.apps.get(app)?.entry.as_ref()?, true)
            .spec
    }

    pub(super) fn activity(&self, record: &MoveRecord) -> String {
        let (unit, point) = (&record.unit, &self.point);
        match record.phase {
            Phase::Copying => format!("Preparing new volumes for {unit} from {point}"),
            Phase::Switching => format!("Stopping {unit}"),
            Phase::Committed => format!("Switching {unit} to the new volumes"),
            Phase::Starting => format!("Starting {unit}"),
            Phase::RollingBack => format!(
                "Keeping the data of {unit}, because its {} has failed",
                record.noun()
            ),
            Phase::CleaningUp => format!("Deleting what the {} of {unit} has left", record.noun()),
        }
    }
}

/// Gives `volumes` a higher counter than any of `others` has.
pub fn count_above(volumes: &mut [Source], others: impl IntoIterator<Item = u64>) {
    let next = others.into_iter().max().unwrap_or(0).saturating_add(1);
    for source in volumes {
        source.keys.insert(COUNTER.to_owned(), next.to_string());
    }
}

impl MoveRecord {
    /// Returns "move", "restore" or "failover".
    pub fn noun(&self) -> &'static str {
        match &self.restore {
            None => "move",
            Some(restore) if restore.is_failover => "failover",
            Some(_) => "restore",
        }
    }

    /// Whether the old member is fenced, so that its workloads and volumes can't be changed now.
    pub fn abandons(&self) -> bool {
        self.restore
            .as_ref()
            .is_some_and(|restore| restore.outage.is_some())
    }

    /// Returns the point of the data that this move or restore replaces.
    pub(super) fn rescue_point(&self, at: Moment) -> Point {
        let (volumes, images) = self.restore.as_ref().map_or_else(
            || (self.copy.volumes.clone(), Images::new()),
            |restore| restore.replaced.clone(),
        );
        let id = self.copy.id.clone();
        Point {
            set: Some(id.clone()),
            member: self.copy.from.clone(),
            volumes,
            images,
            ..Point::new(id, PointKind::Rescue, at)
        }
    }

    /// Reverses the record to go back, after the apps have failed on their new data. Returns false if going back is
    /// impossible.
    pub(super) fn turn_back(&mut self, now: Moment) -> bool {
        if let Some(restore) = &self.restore {
            if restore.outage.is_some() || restore.replaced.0.is_empty() {
                return false;
            }
            self.restore_old_volumes(None, now);
        }
        self.copy = self.copy.reversed();
        true
    }

    /// Turns the record into a restore of the volumes that it has replaced. The caller reverses the members.
    pub(super) fn restore_old_volumes(&mut self, outage: Option<String>, now: Moment) {
        let point = self.rescue_point(now);
        let failed = core::mem::replace(&mut self.copy.volumes, point.volumes.clone());
        for (new, old) in self.copy.volumes.iter_mut().zip(&point.volumes) {
            lineage::mark_origin(new, &point, old);
        }
        count_above(
            &mut self.copy.volumes,
            failed.iter().map(|source| counter(&source.keys)),
        );
        let (images, reverts) = self
            .restore
            .take()
            .map(|restore| (restore.images, restore.reverts))
            .unwrap_or_default();
        self.restore = Some(Restore {
            images: point.images.clone(),
            point,
            replaced: (failed, images),
            origins: BTreeMap::new(),
            left: BTreeMap::new(),
            reverts,
            outage,
            is_failover: false,
            is_automatic: false,
        });
    }

    /// Fails if the cluster has changed since the restore was planned. `outage` is the current outage of the old
    /// member.
    pub fn check_restore(
        &self,
        restore: &Restore,
        site: &Site,
        outage: Option<&String>,
    ) -> Result<(), String> {
        let (unit, from, to) = (&self.unit, &self.copy.from, &self.copy.to);
        let live = site.data_volumes(unit);
        let has_same_volumes = self.copy.volumes.iter().all(|new| {
            let is_replaced = restore.replaced.0.iter().any(|old| old.name == new.name);
            is_replaced
                == live
                    .iter()
                    .any(|one| one.name == new.name && one.is_on(from))
        });
        if site.fleet.protection(unit).is_none()
            || !has_same_volumes
            || from != to && live.len() != restore.replaced.0.len()
        {
            Err(format!("{unit} or its volumes have changed meanwhile"))
        } else if restore.outage.as_ref() != outage {
            Err(format!(
                "member {from} has {} meanwhile",
                if outage.is_some() {
                    "failed"
                } else {
                    "returned"
                }
            ))
        } else if site
            .members
            .iter()
            .any(|member| member.name == *to && member.status != MemberStatus::Online)
        {
            Err(format!("member {to} is no longer online"))
        } else {
            self.check_clones(site)
                .and_then(|()| self.check_members_stay(site))
        }
    }
}

/// Checks that a restore can lock the unit's entries. An existing lock is accepted: a move that waits for a failed
/// member may hold it.
pub fn check_entries(site: &Site, unit: &Unit) -> Result<(), String> {
    for app in unit.apps(&site.fleet) {
        let record = site.fleet.app(&app);
        let is_locked = record
            .entry
            .as_ref()
            .is_some_and(|entry| entry.executor == Executor::Move && entry.spec.is_some());
        match record.admission_state(&app).check(&site.facts.project) {
            Err(refusal) if !is_locked => {
                return Err(format!("app {app} can't be changed: {refusal}"));
            }
            _ if record.is_destroyed() || record.resume_info().is_none() => {
                return Err(format!("app {app} needs a `tofu apply` first"));
            }
            _ => {}
        }
    }
    Ok(())
}
