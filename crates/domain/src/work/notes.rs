//! What a work record tells the next process: which instances are ours, who stopped them, and how a rollout ended.
//!
//! An older provider drops these fields when it writes a record, so a missing one means "unknown".

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::{Work, bounded};
use crate::hex::hex;
use crate::moment::Moment;
use crate::observation::{Observation, Status, Workload};
use crate::rollout::step::Step;

/// The pause before the agent repeats a failed rollout. It doubles with each attempt, up to 64 times as long.
const FIRST_PAUSE: Duration = Duration::from_secs(60);

/// A rollout that has ended with an error.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setback {
    /// Its revision.
    pub revision: u64,
    /// How often it has failed.
    pub attempts: u32,
    /// When it failed last.
    pub at: Moment,
    /// Why.
    pub error: String,
}

impl Setback {
    /// When the agent tries again, if it may.
    pub fn retry_at(&self) -> Moment {
        let doublings = self.attempts.saturating_sub(1).min(6);
        self.at.plus(FIRST_PAUSE * (1 << doublings))
    }
}

/// Why a workload is stopped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stop {
    /// Who stopped it.
    pub by: Stopper,
    /// When.
    pub at: Moment,
    /// The start that this stop ended, as Incus words its time. After another start the note is outdated.
    pub start: String,
    /// The revision of the app at that time.
    pub revision: u64,
}

/// Who stopped a workload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Stopper {
    /// A step of a rollout.
    Rollout,
    /// The workload itself: it crashed, was killed or powered off.
    Itself,
    /// A client of Incus, as the event names it.
    Person(String),
}

/// The `volatile.uuid` of a new workload. A create that is sent twice carries the same one, and a copy gets another one.
fn uuid(owner: &str, instance: &str) -> String {
    let mut bytes = Sha256::digest(format!("{owner}/{instance}"));
    // Version 8 and the variant of RFC 9562.
    bytes[6] = bytes[6] & 0x0f | 0x80;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    [0..4, 4..6, 6..8, 8..10, 10..16]
        .map(|part| hex(&bytes[part]))
        .join("-")
}

impl Work {
    /// Why a workload is stopped, if the record knows that.
    pub fn stop_of(&self, workload: &Workload) -> Option<&Stop> {
        let stop = self
            .made(&workload.place, workload.generation)?
            .stop
            .as_ref()?;
        (stop.start == workload.started_at).then_some(stop)
    }

    /// Writes down why a workload is stopped.
    pub(crate) fn note_stop(&mut self, workload: &Workload, stop: Stop) {
        let known = self.made(&workload.place, workload.generation);
        let before = known.map(|made| (made.trial, made.doomed));
        let made = self.note(workload);
        (made.trial, made.doomed) = before.unwrap_or_default();
        made.stop = Some(stop);
    }

    /// Writes down the stops among `steps`, and forgets those of all other workloads that run.
    pub fn note_stops(&mut self, steps: &[Step], observation: &Observation, now: Moment) {
        let running = observation
            .workloads
            .iter()
            .filter(|one| one.status == Status::Running);
        let running: BTreeSet<&String> = running.map(|one| &one.name).collect();
        let made = self.slots.values_mut().flat_map(|slot| &mut slot.workloads);
        for made in made.filter(|made| running.contains(&made.name)) {
            made.stop = None;
        }
        for step in steps {
            if let Step::Stop { name, .. } = step
                && let Some(workload) = observation.workload(name)
            {
                let stop = Stop {
                    by: Stopper::Rollout,
                    at: now,
                    start: workload.started_at.clone(),
                    revision: self.revision,
                };
                self.note_stop(workload, stop);
            }
        }
    }

    /// Adds the missing uuids: a new one for each workload that `steps` create, and the one in Incus for the others.
    pub fn note_uuids(&mut self, steps: &[Step], observation: &Observation, owner: &str) {
        let created = steps.iter().filter_map(|step| match step {
            Step::Create { name, .. } => Some(name),
            _ => None,
        });
        let created: BTreeSet<&String> = created.collect();
        let made = self.slots.values_mut().flat_map(|slot| &mut slot.workloads);
        for made in made.filter(|made| made.uuid.is_none()) {
            made.uuid = match created.contains(&made.name) {
                true => Some(uuid(owner, &made.name)),
                false => observation.uuids.get(&made.name).cloned(),
            };
        }
    }

    /// The recorded uuids, by instance name.
    pub fn uuids(&self) -> BTreeMap<&str, &str> {
        let made = self.slots.values().flat_map(|slot| &slot.workloads);
        made.filter_map(|made| Some((made.name.as_str(), made.uuid.as_deref()?)))
            .collect()
    }

    /// Writes down that the rollout of this revision has ended with an error.
    pub fn set_back(&mut self, error: &str, now: Moment) {
        let before = self
            .setback
            .take()
            .filter(|one| one.revision == self.revision);
        self.setback = Some(Setback {
            revision: self.revision,
            attempts: before.map_or(1, |one| one.attempts.saturating_add(1)),
            at: now,
            error: bounded(error),
        });
    }
}
