//! Computes a workload's stop grace period, and records the workloads that were killed for exceeding it.

use core::time::Duration;

use serde::{Deserialize, Serialize};

use crate::app::observation::{Observation, Workload};
use crate::app::render::SHUTDOWN_TIMEOUT;
use crate::app::spec::{AppSpec, MAX_STOP_GRACE, STOP_GRACE};
use crate::value::duration;
use crate::value::moment::Moment;

/// Returns the time that a workload gets to stop before it is killed.
///
/// The new spec takes precedence, so a longer grace period already applies to the workload being replaced.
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
    pub workload: String,
    pub grace_seconds: u64,
    /// When the kill was recorded.
    pub at: Moment,
    /// The revision whose rollout killed the workload.
    pub revision: u64,
}

impl Kill {
    /// Advice for the user after a kill.
    pub const ADVICE: &str = "The workload may have lost unwritten data. Raise `workload.stop_grace_period`, or set \
        `workload.stop_signal` to the signal that the program expects.";

    /// Describes the kill in one sentence, without a full stop.
    pub fn summary(&self) -> String {
        let grace = duration::format(Duration::from_secs(self.grace_seconds));
        format!(
            "Workload {} didn't stop within {grace} and was killed",
            self.workload
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::app::spec::place::Place;
    use crate::app::spec::{AppType, Replicas};
    use crate::image::{Image, ImageReference};

    #[test]
    fn the_spec_takes_precedence_over_the_instance_config() {
        let workload = Workload::running("db-g0", Place::FIRST, None);
        for (declared, key, observed, expected) in [
            (None, None, None, 30),
            (None, None, Some(90), 90),
            (None, Some("120"), Some(90), 120),
            (Some(5), None, Some(90), 5),
            (None, Some("0"), None, 30),
            (None, None, Some(u64::MAX), 3600),
        ] {
            let image = Image::local(ImageReference::Alias("db".to_owned()));
            let mut spec = AppSpec::new("db", AppType::GenericExclusive, Replicas::Count(1), image);
            spec.workload.stop_grace_seconds = declared;
            spec.workload
                .config
                .extend(key.map(|text| (SHUTDOWN_TIMEOUT.to_owned(), text.to_owned())));
            let mut observation = Observation::default();
            observation
                .shutdown_timeouts
                .extend(observed.map(|seconds| (workload.name.clone(), seconds)));
            assert_eq!(
                grace_period(&spec, &observation, &workload).as_secs(),
                expected,
                "{declared:?} {key:?} {observed:?}"
            );
        }
    }
}
