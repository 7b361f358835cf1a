//! The recorded crashes of an app's workloads.

use std::collections::BTreeMap;

use domain_spec::app::oci::exit::ExitCode;
use domain_spec::app::place::Place;
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::observation::{Observation, Status, Workload};
use crate::store::rollout_record::RolloutRecord;
use crate::store::rollout_record::notes::StopCause;

/// The restart counts and the last crash of an app. Only for display.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CrashRecord {
    /// The restarts after crashes and failed checks, by instance name.
    pub restarts: BTreeMap<String, u32>,
    pub last: Option<Crash>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Crash {
    pub workload: String,
    pub place: Place,
    pub generation: u64,
    /// When the run began, in Incus's format.
    pub started_at: String,
    /// When the crash was noticed.
    pub at: Moment,
    pub exit: Option<ExitCode>,
}

impl Crash {
    /// Returns the crash of a stopped workload. `None` if the workload isn't stopped, or a user, a rollout or a reboot
    /// is known to have stopped it.
    pub fn of(
        workload: &Workload,
        observation: &Observation,
        rollout_record: &RolloutRecord,
        exit: Option<ExitCode>,
        now: Moment,
    ) -> Option<Self> {
        let stop = rollout_record.stop_of(workload);
        // Without an agent, only the exit code distinguishes `incus stop` from a crash. SIGTERM gives 143.
        let is_orderly = exit.is_some_and(|exit| matches!(exit.code, 0 | 143));
        let has_crashed = workload.status == Status::Stopped
            && workload.ever_started
            && !rollout_record.is_pending_delete(workload)
            && !observation.missed_autostart.contains(&workload.name)
            && stop.map_or(!is_orderly, |stop| stop.by == StopCause::Itself);
        has_crashed.then(|| Self {
            workload: workload.name.clone(),
            place: workload.place.clone(),
            generation: workload.generation,
            started_at: workload.started_at.clone(),
            at: stop.map_or(now, |stop| stop.at),
            exit,
        })
    }
}

impl CrashRecord {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Records a crash once, however often the restart is retried.
    pub fn add(&mut self, crash: Crash, observation: &Observation) {
        if self.last.as_ref().is_none_or(|last| {
            (&last.workload, &last.started_at) != (&crash.workload, &crash.started_at)
        }) {
            self.count_restart(&crash.workload, observation);
            self.last = Some(crash);
        }
    }

    pub fn count_restart(&mut self, workload: &str, observation: &Observation) {
        self.restarts
            .retain(|name, _| observation.workload(name).is_some());
        *self.restarts.entry(workload.to_owned()).or_default() += 1;
    }
}
