//! The record of a unit's data: its restore points, standby copies, backups and their failures. A unit is an app, or a
//! stack with its apps. The record is stored in the profile `data.<unit>.r<N>`, and outlives the unit, as its volumes
//! do.

pub mod backup;
mod home;
pub mod lineage;
mod lost;
pub mod matching;
pub mod point;
pub mod renames;
pub mod snapshot;
mod stale;
pub mod standby;
pub mod survivors;
pub mod upgrade;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::store::Fleet;
use crate::store::entry::Kind;
use crate::store::record::{IfUnreadable, Record, UnknownFields};
use crate::store::rollout_record::truncate_error;
use crate::unit::Unit;
use crate::volume_copy::{RESTORE_ID, Source, counter};
use backup::BackupState;
use backup::runs::BackupRun;
use point::{Point, PointKind};
use standby::StandbyState;

const FIRST_RETRY: Duration = Duration::from_secs(15);
const MAX_RETRY: Duration = Duration::from_secs(15 * 60);
/// How long a member may take to work normally after it comes back online.
const RETURN_TIME: Duration = Duration::from_secs(2 * 60);

/// Instance names, by app.
pub type Workloads = BTreeMap<String, BTreeSet<String>>;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DataRecord {
    /// The complete snapshots, copies and rescue volumes, oldest first. The repository lists the backups.
    pub points: Vec<Point>,
    /// The snapshots that are being taken, copied or cloned.
    pub pending: BTreeMap<PointKind, String>,
    pub freeze: Option<Freeze>,
    /// The last freeze that another process had to end for its holder, and when. The holder's freeze requests may still
    /// arrive.
    pub abandoned_freeze: Option<(Freeze, Moment)>,
    /// The end time of the last freeze and its length in seconds, if it lasted too long.
    pub long_freeze: Option<(Moment, u64)>,
    /// The names of the volumes that have been given a data id.
    pub identified: BTreeSet<String>,
    /// The id of the last upgrade snapshot that was taken while no rollout had failed.
    pub before_upgrade: Option<String>,
    /// The run id of the apply that has taken the last upgrade snapshot.
    pub upgrade_run: Option<String>,
    pub standby: Option<StandbyState>,
    /// The id of an abandoned set of copies that has no good snapshot.
    pub incomplete_set: Option<String>,
    /// The time of the last restore or failover. Copies from before that time hold the data that it replaced.
    pub switched_at: Option<Moment>,
    /// The id of that restore or failover.
    pub switched_to: Option<String>,
    /// The members from which restores and failovers have moved the data, and the member to which the last one moved
    /// it.
    pub relocated: Option<(BTreeSet<String>, String)>,
    /// The member that each replica had before a failover, an evacuation or a reboot, by the key of its place. A stack
    /// has only the first place.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub homes: BTreeMap<String, String>,
    pub backup: BackupState,
    /// Oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub backup_runs: Vec<BackupRun>,
    /// The `volatile.uuid` of each workload whose Incus autostart is off, by name. A workload is added after its
    /// autostart is turned off, and removed before it is turned on again.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub autostart_off: BTreeMap<String, String>,
    pub failures: BTreeMap<Activity, Failure>,
    pub stale: Vec<Stale>,
    /// The digest of the image that a restore has moved each app away from, by app.
    pub refused_images: BTreeMap<String, String>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for DataRecord {
    const PROFILE: &'static str = Kind::Data.prefix();
    const KEY: &'static str = "user.homelab-ops.data";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::BlockUnit;
    type Subject = Unit;
}

/// The lock of the process that freezes the workloads for a snapshot. `counter` is its heartbeat: if it stops rising,
/// another process thaws them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Freeze {
    pub holder: String,
    pub counter: u64,
    pub workloads: Workloads,
}

/// The outdated volumes and workloads that a failover or a move has left on its old member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stale {
    /// The id in the names of the rescue volumes.
    pub id: String,
    pub member: String,
    pub volumes: Vec<Source>,
    pub workloads: Workloads,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Activity {
    Copy,
    Backup,
    /// Deleting old backups, and checking the repository.
    Maintenance,
    Failover,
}

impl Activity {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Copy => "copy",
            Self::Backup => "backup",
            Self::Maintenance => "repository maintenance",
            Self::Failover => "failover",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    pub error: String,
    /// The time of the first failure in a row.
    pub since: Moment,
    pub at: Moment,
    pub attempts: u32,
    /// The unit's revision at the time of the failure. If an apply changes it, the agent retries at once.
    pub revision: u64,
}

impl Failure {
    /// Returns when to retry, with exponential backoff. `returned_at` is when a member last came back online. Its
    /// outage may have caused the earlier failures, so they don't lengthen the delay.
    pub fn retry_at(&self, every: Duration, returned_at: Option<Moment>) -> Moment {
        let is_of_outage = returned_at.is_some_and(|at| self.at < at.plus(RETURN_TIME));
        let attempts = if is_of_outage { 1 } else { self.attempts };
        let delay = FIRST_RETRY * (1 << attempts.saturating_sub(1).min(6));
        self.at.plus(delay.min(every).min(MAX_RETRY))
    }
}

impl DataRecord {
    /// Returns the points of one kind, newest first.
    pub fn newest(&self, kind: PointKind) -> impl Iterator<Item = &Point> {
        self.points
            .iter()
            .rev()
            .filter(move |point| point.kind == kind)
    }

    /// Whether a copy or a backup was made after the last restore or failover. Two things prove that regardless of the
    /// clocks: one of its volumes has the id of that restore, or a higher counter than the volume that was replaced.
    pub fn is_after_switch(&self, point: &Point) -> bool {
        let rescue = self
            .newest(PointKind::Rescue)
            .find(|one| Some(&one.id) == self.switched_to.as_ref());
        let is_above = |old: &Source| {
            point
                .volumes
                .iter()
                .any(|new| new.name == old.name && counter(&new.keys) > counter(&old.keys))
        };
        let mut ids = point
            .volumes
            .iter()
            .filter_map(|new| new.keys.get(RESTORE_ID));
        ids.any(|id| Some(id) == self.switched_to.as_ref())
            || rescue.is_some_and(|rescue| rescue.volumes.iter().any(is_above))
            || Some(point.at) > self.switched_at
    }

    /// Returns the counters of all volumes on record, including the lost ones.
    pub fn counters(&self) -> impl Iterator<Item = u64> {
        let points = self.points.iter().chain(&self.backup.last);
        points
            .flat_map(|point| &point.volumes)
            .map(|source| counter(&source.keys))
    }

    /// Adds a point, and forgets all but the newest `count` of its kind and those with the ids `kept`.
    pub(super) fn add_point(&mut self, point: Point, count: usize, kept: &[&String]) {
        let kind = point.kind;
        self.points.retain(|other| other.id != point.id);
        self.points.push(point);
        let old: BTreeSet<String> = self
            .newest(kind)
            .skip(count)
            .map(|point| point.id.clone())
            .collect();
        self.points
            .retain(|point| !old.contains(&point.id) || kept.contains(&&point.id));
        self.pending.remove(&kind);
    }

    /// Clears the state that is obsolete after a destroy. `has_data` says whether the live volumes still exist.
    pub fn after_destroy(&mut self, has_data: bool) {
        if !has_data {
            self.points
                .retain(|point| point.kind != PointKind::Copy && point.set.is_some());
            *self = Self {
                points: core::mem::take(&mut self.points),
                stale: core::mem::take(&mut self.stale),
                unknown: core::mem::take(&mut self.unknown),
                ..Self::default()
            };
        }
        self.failures.clear();
        self.refused_images.clear();
        self.homes.clear();
    }

    pub fn record_failure(&mut self, activity: Activity, error: &str, revision: u64, now: Moment) {
        let (since, attempts) = self
            .failures
            .get(&activity)
            .map_or((now, 0), |last| (last.since, last.attempts));
        let failure = Failure {
            error: truncate_error(error),
            since,
            at: now,
            attempts: attempts.saturating_add(1),
            revision,
        };
        if activity == Activity::Backup {
            self.add_failed_backup_run(failure.clone());
        }
        self.failures.insert(activity, failure);
        self.abandon(activity);
    }

    /// Records that an activity has ended without a result. The pending snapshot of an abandoned copy may then be
    /// deleted.
    pub fn abandon(&mut self, activity: Activity) {
        self.pending
            .retain(|kind, _| activity != Activity::Copy || *kind != PointKind::Copy);
    }
}

impl Fleet {
    pub fn data_of(&self, unit: &Unit) -> Option<&DataRecord> {
        self.data.get(unit).map(|(_, record)| record)
    }

    /// Returns the number of the unit's highest revision; 0 if it has none.
    pub fn revision_of(&self, unit: &Unit) -> u64 {
        match unit {
            Unit::App(name) => self.apps.get(name).map_or(0, |record| record.revision()),
            Unit::Stack(name) => self.stacks.get(name).map_or(0, |entry| entry.revision),
        }
    }

    /// Returns when each app of the unit was created.
    pub fn creation_times(&self, unit: &Unit) -> impl Iterator<Item = Moment> {
        unit.apps(self)
            .into_iter()
            .filter_map(|app| self.apps.get(&app)?.entry.as_ref()?.created)
    }

    /// Marks the frozen and the abandoned workloads in each app's rollout record, and notes the members on which a
    /// failover has left outdated data.
    pub(crate) fn mark_workloads(&mut self) {
        for (unit, (_, record)) in &self.data {
            for stale in &record.stale {
                for app in unit.apps(self) {
                    self.apps
                        .entry(app)
                        .or_default()
                        .stale_members
                        .insert(stale.member.clone());
                }
            }
            for (app, names) in record.freeze.iter().flat_map(|freeze| &freeze.workloads) {
                self.apps
                    .entry(app.clone())
                    .or_default()
                    .rollout_record
                    .frozen
                    .extend(names.iter().cloned());
            }
            for (app, names) in record.stale.iter().flat_map(|stale| &stale.workloads) {
                self.apps
                    .entry(app.clone())
                    .or_default()
                    .rollout_record
                    .abandoned
                    .extend(names.iter().cloned());
            }
        }
    }
}
