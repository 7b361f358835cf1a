//! How long a workload may take to stop, and the record of those that took longer.

use core::time::Duration;

use serde::{Deserialize, Serialize};

use crate::app::render::SHUTDOWN_TIMEOUT;
use crate::app::{AppSpec, MAX_STOP_GRACE, STOP_GRACE};
use crate::duration;
use crate::moment::Moment;
use crate::observation::{Observation, Workload};

/// The time that a workload gets to stop before it is killed.
///
/// The new declaration counts first, so a longer time already holds for the workload that it replaces.
pub fn grace_period(spec: &AppSpec, observation: &Observation, workload: &Workload) -> Duration {
    let of_config = || spec.workload.config.get(SHUTDOWN_TIMEOUT)?.parse().ok();
    let observed = || observation.shutdown_timeouts.get(&workload.name).copied();
    let seconds = spec
        .workload
        .stop_grace_seconds
        .or_else(of_config)
        .or_else(observed);
    let seconds = seconds.filter(|seconds| *seconds > 0);
    seconds
        .map_or(STOP_GRACE, Duration::from_secs)
        .min(MAX_STOP_GRACE)
}

/// A workload that was killed because it didn't stop within its grace period.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kill {
    /// The name of its instance.
    pub workload: String,
    /// Its grace period.
    pub grace_seconds: u64,
    /// When the kill was recorded.
    pub at: Moment,
    /// The revision whose rollout killed it.
    pub revision: u64,
}

impl Kill {
    /// What the user can do about a kill.
    pub const ADVICE: &str = "It may have lost data that it had not written yet. Raise `workload.stop_grace_period`, or set \
        `workload.stop_signal` to the signal that the program expects.";

    /// The kill in one sentence, without a full stop.
    pub fn summary(&self) -> String {
        let grace = duration::format(Duration::from_secs(self.grace_seconds));
        format!(
            "Workload {} didn't stop within {grace} and was killed",
            self.workload
        )
    }
}
