//! The parts of the rollout record that hold instance uuids, the causes of stops, and failed attempts.
//! A missing field means "unknown".

use core::time::Duration;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use super::{RolloutRecord, truncate_error};
use crate::observation::{Observation, Status, Workload};

/// The pause before the agent retries a failed rollout. The pause doubles with each attempt, up to 64 minutes.
const INITIAL_BACKOFF: Duration = Duration::from_secs(60);

/// A rollout that has ended with an error.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedAttempt {
    pub revision: u64,
    /// The number of failed attempts for this revision.
    pub attempts: u32,
    /// The time of the last failure.
    pub at: Moment,
    pub error: String,
}

impl FailedAttempt {
    /// Returns the earliest time for the agent's next attempt.
    pub fn retry_at(&self) -> Moment {
        let doublings = self.attempts.saturating_sub(1).min(6);
        self.at.plus(INITIAL_BACKOFF * (1 << doublings))
    }
}

/// The cause and time of a workload's stop.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stop {
    pub by: StopCause,
    pub at: Moment,
    /// The instance's last start time before this stop, as Incus reported it. If Incus now reports a different start
    /// time, the instance has restarted and this `Stop` is outdated.
    pub start: String,
    /// The app's revision when the workload stopped.
    pub revision: u64,
}

/// The cause of a stop.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum StopCause {
    /// A step of a rollout.
    Rollout,
    /// The workload stopped without a request to Incus: it crashed, its process was killed, or it powered itself off.
    Itself,
    /// A user stopped the workload through Incus. Holds the requestor's name from the lifecycle event.
    Person(String),
}

impl RolloutRecord {
    /// Returns the recorded stop of a workload, unless the workload has started again since.
    pub fn stop_of(&self, workload: &Workload) -> Option<&Stop> {
        let stop = self
            .workload_record(&workload.place, workload.generation)?
            .stop
            .as_ref()?;
        (stop.start == workload.started_at).then_some(stop)
    }

    /// Records why a workload is stopped.
    pub fn record_stop(&mut self, workload: &Workload, stop: Stop) {
        let known = self.workload_record(&workload.place, workload.generation);
        let before = known.map(|made| (made.trial, made.pending_delete));
        let made = self.record_workload(workload);
        (made.trial, made.pending_delete) = before.unwrap_or_default();
        made.stop = Some(stop);
    }

    /// Records the rollout as the stop cause of all stopped workloads, so that the agent may start them if a start is
    /// interrupted.
    pub fn adopt_stops(&mut self, observation: &Observation, now: Moment) {
        for workload in observation
            .workloads
            .iter()
            .filter(|one| one.status == Status::Stopped && one.ever_started)
        {
            if self
                .stop_of(workload)
                .is_none_or(|stop| stop.by != StopCause::Rollout)
            {
                let stop = Stop {
                    by: StopCause::Rollout,
                    at: now,
                    start: workload.started_at.clone(),
                    revision: self.revision,
                };
                self.record_stop(workload, stop);
            }
        }
    }

    /// Records each workload's root pool, and its `volatile.uuid` after Incus has generated it. The provider can't choose the uuid itself,
    /// because Incus refuses to create an instance with that key in a project that has limits.
    pub fn record_uuids(&mut self, observation: &Observation) {
        let made = self.slots.values_mut().flat_map(|slot| &mut slot.workloads);
        for made in made.filter(|made| made.uuid.is_none()) {
            made.uuid = observation.uuids.get(&made.name).cloned();
            let devices = observation.devices.get(&made.name).into_iter();
            let mut disks = devices.flat_map(|devices| devices.values());
            let root = disks.find(|disk| disk.get("path").is_some_and(|path| path == "/"));
            made.root_pool = root.and_then(|root| root.get("pool").cloned());
        }
    }

    /// Records a failed attempt to roll out this revision.
    pub fn record_failed_attempt(&mut self, error: &str, now: Moment) {
        let before = self
            .failed_attempt
            .take()
            .filter(|one| one.revision == self.revision);
        self.failed_attempt = Some(FailedAttempt {
            revision: self.revision,
            attempts: before.map_or(1, |one| one.attempts.saturating_add(1)),
            at: now,
            error: truncate_error(error),
        });
    }
}
