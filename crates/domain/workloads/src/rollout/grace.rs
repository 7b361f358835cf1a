//! Computes a workload's stop grace period: the time that it gets to exit before it is killed.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_fleet::observation::{Observation, Status, Workload};
use domain_spec::app::keys::SHUTDOWN_TIMEOUT;
use domain_spec::app::oci::Container;
use domain_spec::app::oci::init::Init;
use domain_spec::app::{AppSpec, MAX_STOP_GRACE, Owner, STOP_GRACE};

/// A workload's grace period, and how to send the stop signal so that the workload gets all of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Grace {
    /// The time after which the workload is killed.
    pub period: Duration,
    /// Set if a stop by Incus would cut the period short. The stop signal is then sent from inside the workload, as
    /// this user.
    pub signal_as: Option<Owner>,
}

impl Grace {
    /// Kills the workload at once.
    pub const NONE: Self = Self {
        period: Duration::ZERO,
        signal_as: None,
    };

    /// Reads the grace period from the expanded config of an instance.
    pub fn of_instance(config: &BTreeMap<String, String>, started_at: &str) -> Self {
        let seconds = config
            .get(SHUTDOWN_TIMEOUT)
            .and_then(|text| text.parse().ok());
        Self::new(seconds, Container::of(config, started_at).as_ref())
    }

    fn new(seconds: Option<u64>, container: Option<&Container>) -> Self {
        let seconds = seconds.filter(|seconds| *seconds > 0);
        Self {
            period: seconds
                .map_or(STOP_GRACE, Duration::from_secs)
                .min(MAX_STOP_GRACE),
            signal_as: container
                .filter(|one| one.init == Init::UnguardedLxc)
                .map(|one| one.user),
        }
    }
}

impl From<Duration> for Grace {
    fn from(period: Duration) -> Self {
        Self {
            period,
            ..Self::NONE
        }
    }
}

/// Returns the time that a workload gets to stop before it is killed.
///
/// The new spec takes precedence, so a longer grace period already applies to the workload being replaced.
pub fn grace_period(spec: &AppSpec, observation: &Observation, workload: &Workload) -> Grace {
    let of_config = || spec.workload.config.get(SHUTDOWN_TIMEOUT)?.parse().ok();
    let observed = || observation.shutdown_timeouts.get(&workload.name).copied();
    let seconds = spec
        .workload
        .stop_grace_seconds
        .or_else(of_config)
        .or_else(observed);
    Grace::new(seconds, observation.containers.get(&workload.name))
}

/// Returns the names of the app's running workloads on `member` whose grace period a stop by Incus would cut short.
pub fn unguarded_on(
    member: &str,
    spec: &AppSpec,
    observation: &Observation,
) -> Vec<(String, Grace)> {
    let is_there = |one: &&Workload| {
        one.status == Status::Running && one.member.as_deref().is_none_or(|name| name == member)
    };
    let there = observation.workloads.iter().filter(is_there);
    there
        .map(|one| (one.name.clone(), grace_period(spec, observation, one)))
        .filter(|(name, grace)| grace.signal_as.is_some() && !observation.ephemeral.contains(name))
        .collect()
}

#[cfg(test)]
mod tests {
    use domain_spec::app::place::Place;
    use domain_spec::app::{AppType, Replicas};
    use domain_spec::image::{Image, ImageReference};

    use super::*;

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
                grace_period(&spec, &observation, &workload)
                    .period
                    .as_secs(),
                expected,
                "{declared:?} {key:?} {observed:?}"
            );
        }
    }
}
