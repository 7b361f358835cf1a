//! Records the restarts that `health.on_failure = "restart"` causes, and computes the backoff between them.

use core::time::Duration;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::observation::{Observation, Workload};
use crate::store::rollout_record::RolloutRecord;

/// The pause between any two restarts in the fleet. If a database fails, its clients fail too. The pause lets most of
/// them recover before they would be restarted.
pub const FLEET_PAUSE: Duration = Duration::from_secs(15);

/// How long a workload stays unhealthy before its first, second, … restart, in seconds. Later ones use the last value.
const BACKOFF: [u64; 7] = [0, 10, 20, 40, 80, 160, 300];

/// A workload's restart count is reset after this time without a restart.
const MEMORY: Duration = Duration::from_secs(3600);

/// The restarts of one workload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restarts {
    pub count: u32,
    /// The time of the last restart.
    pub at: Moment,
    /// The workload's `started_at` before the last restart.
    pub start: String,
}

/// Returns how long a workload stays unhealthy before the agent restarts it again.
pub fn backoff(restarts: u32) -> Duration {
    Duration::from_secs(BACKOFF[(restarts as usize).min(BACKOFF.len() - 1)])
}

impl RolloutRecord {
    /// Returns the restarts of a workload, if the last one was within the last hour.
    pub fn recent_restarts(&self, workload: &Workload, now: Moment) -> Option<&Restarts> {
        self.restarts
            .get(&workload.name)
            .filter(|restarts| now.since(restarts.at) < MEMORY)
    }

    /// Whether the agent has begun to restart a workload, and the workload has not started since.
    pub fn is_restarting(&self, workload: &Workload) -> bool {
        self.restarts
            .get(&workload.name)
            .is_some_and(|restarts| restarts.start == workload.started_at)
    }

    /// Records the decision to restart a workload, and forgets the restarts of deleted workloads.
    pub fn record_restart(&mut self, workload: &Workload, observation: &Observation, now: Moment) {
        let before = self
            .recent_restarts(workload, now)
            .map_or(0, |restarts| restarts.count);
        self.restarts
            .retain(|name, _| observation.workload(name).is_some());
        let restarts = Restarts {
            count: before.saturating_add(1),
            at: now,
            start: workload.started_at.clone(),
        };
        self.restarts.insert(workload.name.clone(), restarts);
    }
}
