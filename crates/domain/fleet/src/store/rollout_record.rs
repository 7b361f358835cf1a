//! The rollout record of an app. The executor writes its decisions to the profile `work.<app>.r<N>` before it executes
//! them.
//! A lost record is rebuilt from the workloads.

pub mod address;
pub mod crash;
mod failed_creates;
pub mod kill;
mod notes;
pub mod restarts;

use std::collections::BTreeMap;

use domain_spec::app::place::Place;
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::health::Verdict;
use crate::observation::Workload;
use crate::store::entry::Kind;
use crate::store::entry::relocation::Relocations;
use crate::store::record::{IfUnreadable, Record, UnknownFields};
use crate::store::rollout_record::address::FixedAddress;
use crate::store::rollout_record::crash::CrashRecord;
use crate::store::rollout_record::kill::Kill;
use crate::store::rollout_record::restarts::Restarts;

pub use failed_creates::FailedCreates;
pub use notes::{FailedAttempt, Stop, StopCause};

/// The size limit of a stored error, in bytes. The limit leaves room for the last lines of a workload's output.
pub const MAX_ERROR_BYTES: usize = 4096;

/// Matches no revision, because revisions start at 1.
const NO_REVISION: u64 = 0;

/// The rollout record of one app.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RolloutRecord {
    /// The revision of the app that this record's rollout is for.
    pub revision: u64,
    #[serde(default)]
    pub slots: BTreeMap<Place, Slot>,
    /// The most recently decided steps, as text.
    #[serde(default)]
    pub decided: Vec<String>,
    /// The last failed rollout. A successful rollout clears it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<FailureRecord>,
    /// Whether the app may have network forwards. If set, a rollout cleans them up even if the spec has no `service`.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub has_forwards: bool,
    /// Whether the agent has written this record.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub by_agent: bool,
    /// Set when the rollout has ended with an error. While this field is set, no apply is working on the app.
    #[serde(rename = "setback", default, skip_serializing_if = "Option::is_none")]
    pub failed_attempt: Option<FailedAttempt>,
    /// The workloads that the rollout of this revision had to kill.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kills: Vec<Kill>,
    /// The restarts after failed health checks, by instance name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub restarts: BTreeMap<String, Restarts>,
    /// The endpoint failure that last caused each workload's network forward to be rewritten, by instance name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub rewrites: BTreeMap<String, (Verdict, Moment)>,
    /// The app's latest events, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<super::history::Event>,
    /// The workloads that must leave their member, by instance name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub relocations: Relocations,
    /// When the agent last moved each replica to spread the app.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub spread: BTreeMap<Place, Moment>,
    #[serde(default, skip_serializing_if = "CrashRecord::is_empty")]
    pub crashes: CrashRecord,
    /// Whether the app must stay off. Copied from the revision at each read.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_stopped: bool,
    /// The requested restarts. Copied from the revision until it is rolled out.
    #[serde(skip)]
    pub restart_requests: crate::store::entry::stopped::RestartRequests,
    /// The workloads that a failover has left on a fenced member. Copied from the `DataRecord` at each read.
    #[serde(skip)]
    pub abandoned: std::collections::BTreeSet<String>,
    /// The workloads that are frozen for a snapshot. Copied from the `DataRecord` at each read.
    #[serde(skip)]
    pub frozen: std::collections::BTreeSet<String>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for RolloutRecord {
    const PROFILE: &'static str = Kind::Work.prefix();
    const KEY: &'static str = "user.homelab-ops.work";
    /// Only this record identifies the workloads on an unreachable member.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::BlockUnit;
    type Subject = str;
}

/// The rollout state of one place.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slot {
    /// The highest generation ever used at this place. It never decreases.
    pub generation: u64,
    /// The generation that serves at this place, which a resumed rollout must keep. A generation is recorded here when
    /// it passes its health trial, or at the latest when the next generation is created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serving: Option<u64>,
    /// The workloads that were created at this place and may still exist. When a member is unreachable, Incus lists its
    /// instances without their config, so only this list shows which instances are the app's workloads.
    #[serde(default)]
    pub workloads: Vec<WorkloadRecord>,
    /// The last failure at this place. A successful rollout clears it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<FailureRecord>,
    /// The address that an exclusive app keeps at this place across generations. If it is missing, the next rollout
    /// reads the address from the workload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<FixedAddress>,
    /// The members on which Incus could not create or start the next workload. A successful rollout clears them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_creates: Option<FailedCreates>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

/// The record of one created workload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkloadRecord {
    pub name: String,
    /// The workload's cluster member; `None` on a standalone server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
    pub generation: u64,
    /// When the health trial began; `None` until an apply or the agent has observed the started workload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trial: Option<TrialStart>,
    /// Whether an apply or the agent has decided to delete the workload. Such a workload must never become the serving
    /// one, because the process that decided may only be paused and may still delete it.
    #[serde(
        rename = "doomed",
        default,
        skip_serializing_if = "core::ops::Not::not"
    )]
    pub pending_delete: bool,
    /// The instance's `volatile.uuid`. It tells the workload from a copy, which has the same `user.*` keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uuid: Option<String>,
    /// The pool of the instance's own root disk. Incus lists no devices while the member is offline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub root_pool: Option<String>,
    /// The cause and time of the last stop.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop: Option<Stop>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

/// The start of a workload's health trial, from which the health deadline counts.
///
/// The trial begins when the executor first sees the started workload, so that a slow create or start doesn't use up
/// the deadline.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrialStart {
    pub began_at: Moment,
    /// The app revision under which the trial began. A newer revision restarts the trial, as health checks had paused.
    pub revision: u64,
}

/// A rollout that failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailureRecord {
    #[serde(alias = "ordinal")]
    pub place: Place,
    pub generation: u64,
    /// The revision that failed. The rollout is tried again only after a new revision is published.
    #[serde(default)]
    pub revision: u64,
    /// The name of the Incus instance that failed.
    #[serde(default)]
    pub candidate: String,
    /// The image, as the user wrote it.
    pub image: String,
    /// The error with the workload's last output, truncated to [`MAX_ERROR_BYTES`] bytes.
    pub error: String,
    pub at: Moment,
    /// Whether the failure was a reload of changed files in a running workload. The workload has its previous files
    /// again.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_reload: bool,
    /// Whether the failure was a change of settings on a workload that keeps its root disk.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_edit: bool,
}

impl RolloutRecord {
    /// Returns the image, as the user wrote it, with which the last rollout has failed. A failed reload says nothing
    /// about the image.
    pub fn failed_image(&self) -> Option<&str> {
        let failure = self
            .failure
            .as_ref()
            .filter(|failure| !failure.is_reload && !failure.is_edit)?;
        Some(&failure.image)
    }

    /// Whether this record is for an older revision than `revision`.
    ///
    /// If two processes race to write, the loser calls this on the winner's record, with its own revision. If true, the
    /// loser continues, because the winner will see the newer revision and stop. If false, the loser stops.
    pub fn is_older_than(&self, revision: u64) -> bool {
        self.revision < revision
    }

    /// Returns when a workload's health trial began; `None` if it hasn't begun, or began under another revision.
    pub fn trial_since(&self, place: &Place, generation: u64) -> Option<Moment> {
        let clock = self.workload_record(place, generation)?.trial?;
        (clock.revision == self.revision).then_some(clock.began_at)
    }

    pub fn workload_record(&self, place: &Place, generation: u64) -> Option<&WorkloadRecord> {
        self.slots
            .get(place)?
            .workloads
            .iter()
            .find(|made| made.generation == generation)
    }

    /// Begins the health trial of a workload for this revision.
    pub fn begin_trial(&mut self, workload: &Workload, now: Moment) {
        let revision = self.revision;
        self.record_workload(workload).trial = Some(TrialStart {
            began_at: now,
            revision,
        });
    }

    /// Adds or replaces the record of `workload`. The new record has no health trial and no pending deletion, but keeps
    /// the uuid and the last stop.
    pub fn record_workload(&mut self, workload: &Workload) -> &mut WorkloadRecord {
        let known = self.workload_record(&workload.place, workload.generation);
        let known = known.filter(|made| made.name == workload.name);
        let (uuid, stop, unknown) = known
            .map(|made| (made.uuid.clone(), made.stop.clone(), made.unknown.clone()))
            .unwrap_or_default();
        let slot = self.slots.entry(workload.place.clone()).or_default();
        slot.generation = slot.generation.max(workload.generation);
        slot.workloads
            .retain(|made| made.generation != workload.generation);
        slot.workloads.push_mut(WorkloadRecord {
            name: workload.name.clone(),
            member: workload.member.clone(),
            generation: workload.generation,
            trial: None,
            pending_delete: false,
            uuid,
            root_pool: None,
            stop,
            unknown,
        })
    }

    pub fn mark_pending_delete(&mut self, workload: &Workload) {
        let known = self.workload_record(&workload.place, workload.generation);
        let trial = known.and_then(|made| made.trial);
        let made = self.record_workload(workload);
        (made.trial, made.pending_delete) = (trial, true);
    }

    pub fn is_pending_delete(&self, workload: &Workload) -> bool {
        self.abandoned.contains(&workload.name)
            || self
                .workload_record(&workload.place, workload.generation)
                .is_some_and(|made| made.pending_delete && made.name == workload.name)
    }

    /// Whether the workload is recorded as the serving generation of its place.
    pub fn serves(&self, workload: &Workload) -> bool {
        let slot = self.slots.get(&workload.place);
        slot.and_then(|slot| slot.serving) == Some(workload.generation)
    }

    /// Whether the workload has begun a health trial and not yet passed it. False for a workload without a record.
    pub fn is_on_trial(&self, workload: &Workload) -> bool {
        let made = self.workload_record(&workload.place, workload.generation);
        made.is_some_and(|made| made.trial.is_some()) && !self.serves(workload)
    }

    /// Returns the failure at a place, if it belongs to this revision.
    pub fn failed_at(&self, place: &Place) -> Option<&FailureRecord> {
        let failure = self.slots.get(place)?.failed.as_ref()?;
        (failure.revision == self.revision).then_some(failure)
    }

    /// Stores a failure in its place's slot and in `self.failure`. If another place already failed in this revision,
    /// `self.failure` keeps that error and gains a line such as "web-1 failed, too".
    pub fn record_failure(&mut self, record: FailureRecord) {
        match &mut self.failure {
            Some(told) if told.revision == self.revision && told.place != record.place => {
                told.error =
                    truncate_error(&format!("{}\n{} failed, too", told.error, record.candidate));
            }
            told => *told = Some(record.clone()),
        }
        let slot = self.slots.entry(record.place.clone()).or_default();
        slot.failed = Some(record);
    }

    /// Makes every health trial start over, after a gap in the health checks. The workloads still count as on trial.
    pub fn restart_trials(&mut self) {
        let made = self.slots.values_mut().flat_map(|slot| &mut slot.workloads);
        for clock in made.filter_map(|made| made.trial.as_mut()) {
            clock.revision = NO_REVISION;
        }
    }

    /// Clears all failures after a successful rollout.
    pub fn clear_failures(&mut self) {
        self.failure = None;
        for slot in self.slots.values_mut() {
            (slot.failed, slot.failed_creates) = (None, None);
        }
    }

    /// Returns all workloads, indexed by instance name.
    pub(crate) fn index_by_name(&self) -> BTreeMap<&str, (&Place, &WorkloadRecord)> {
        let mut names = BTreeMap::new();
        for (place, slot) in &self.slots {
            for made in &slot.workloads {
                // If two workloads have the same name, keep the first, as `by_name` does.
                names.entry(made.name.as_str()).or_insert((place, made));
            }
        }
        names
    }

    /// Finds a workload by instance name. This is a linear search, so use `index_by_name` for many lookups.
    pub fn by_name(&self, name: &str) -> Option<(Place, &WorkloadRecord)> {
        self.slots.iter().find_map(|(place, slot)| {
            let made = slot.workloads.iter().find(|made| made.name == name)?;
            Some((place.clone(), made))
        })
    }
}

/// Truncates an error to [`MAX_ERROR_BYTES`] bytes, at a character boundary.
pub fn truncate_error(error: &str) -> String {
    error[..error.floor_char_boundary(MAX_ERROR_BYTES)].to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// When two executors race, the one with the newer revision continues, so they never both stop.
    #[test]
    fn exactly_one_of_two_executors_continues() {
        for (ours, theirs, goes_on) in [(6, 5, true), (5, 6, false), (5, 5, false), (1, 0, true)] {
            let record = RolloutRecord {
                revision: theirs,
                ..RolloutRecord::default()
            };
            assert_eq!(record.is_older_than(ours), goes_on, "{ours} and {theirs}");
        }
    }
}
