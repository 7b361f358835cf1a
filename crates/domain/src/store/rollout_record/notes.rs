//! What a work record tells the next process: which instances are ours, who stopped them, and how a rollout ended.
//!
//! An older provider drops these fields when it writes a record, so a missing one means "unknown".

use core::time::Duration;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Work, bounded};
use crate::app::observation::{Observation, Status, Workload};
use crate::app::rollout::step::Step;
use crate::value::moment::Moment;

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

    /// Adds the uuids that Incus has chosen. A project with limits refuses a create that brings its own.
    pub fn note_uuids(&mut self, observation: &Observation) {
        let made = self.slots.values_mut().flat_map(|slot| &mut slot.workloads);
        for made in made.filter(|made| made.uuid.is_none()) {
            made.uuid = observation.uuids.get(&made.name).cloned();
        }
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
