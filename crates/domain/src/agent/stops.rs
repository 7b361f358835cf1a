//! Who stopped a workload, and when the agent starts it again.
//!
//! | stopped by | stateless app | exclusive app |
//! |---|---|---|
//! | itself | at once | at once |
//! | a person | after ten minutes | never: the person may be restoring its data |
//! | unknown | at once | never, unless it is in a stack and has just booted |

use core::time::Duration;
use std::collections::BTreeMap;

use crate::app::observation::{Observation, Workload};
use crate::app::preflight::is_true;
use crate::app::spec::{AppSpec, AppType, Strategy};
use crate::store::rollout_record::{Stop, StopCause};
use crate::value::moment::Moment;

/// How long a stateless workload stays off after a person has stopped it.
const PERSON_TIME: Duration = Duration::from_secs(600);

/// A list can show a stop before its event arrives, and a restart looks like a stop for a moment.
pub(super) const EVENT_TIME: Duration = Duration::from_secs(10);

/// How long after the boot of its member a workload may have ended without an agent that listened.
const BOOT_TIME: Duration = Duration::from_secs(600);

/// Another restarter has given up if the workload stays stopped for so long.
const RESTARTER_TIME: Duration = Duration::from_secs(30);

/// With these keys Incus or its health checker restarts a workload.
const RESTARTERS: [&str; 2] = ["boot.autorestart", "user.healthcheck.enabled"];

/// What events have told about the instances that are stopped.
#[derive(Debug, Default)]
pub struct Stops(BTreeMap<String, (StopCause, Moment)>);

impl Stops {
    /// An instance has stopped. `requestor` is the client that has asked for that.
    pub fn stopped(&mut self, instance: &str, requestor: Option<String>, now: Moment) {
        // One stop can cause two events, of which only one names the client.
        let is_known = self
            .0
            .get(instance)
            .is_some_and(|(_, at)| now.since(*at) < EVENT_TIME);
        if requestor.is_some() || !is_known {
            let by = requestor.map_or(StopCause::Itself, StopCause::Person);
            self.0.insert(instance.to_owned(), (by, now));
        }
    }

    /// An instance runs again, or is gone.
    pub fn forget(&mut self, instance: &str) {
        self.0.remove(instance);
    }

    /// Events were lost. A person may have started and stopped a crashed workload meanwhile.
    pub fn interrupt(&mut self) {
        self.0.retain(|_, (by, _)| *by != StopCause::Itself);
    }

    pub(super) fn of(&self, workload: &Workload, revision: u64) -> Option<Stop> {
        let (by, at) = self.0.get(&workload.name)?.clone();
        let start = workload.started_at.clone();
        Some(Stop {
            by,
            at,
            start,
            revision,
        })
    }
}

/// The stop of a workload that has ended soon after Incus started it, before an agent listened. After a power cut the apps of a
/// stack start in any order, and one may exit because its database isn't up yet.
pub(super) fn after_boot(
    spec: &AppSpec,
    workload: &Workload,
    seen: &Observation,
    revision: u64,
    now: Moment,
) -> Option<Stop> {
    let is_recent = now.since(*seen.last_starts.get(&workload.name)?) < BOOT_TIME;
    (spec.stack.is_some() && workload.restarted && is_recent).then(|| Stop {
        by: StopCause::Itself,
        at: now,
        start: workload.started_at.clone(),
        revision,
    })
}

/// When the agent starts a stopped workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Restart {
    /// When it has seen the workload stopped for so long.
    After(Duration),
    /// At this time.
    At(Moment),
    /// Not by itself.
    Never,
}

/// `applying` is the revision that the agent finishes for an apply. An apply starts what was stopped before it.
pub(super) fn restart(spec: &AppSpec, stop: Option<&Stop>, applying: Option<u64>) -> Restart {
    let is_exclusive = spec.r#type.strategy() == Strategy::StopReplace;
    let after = |time| match spec.r#type == AppType::Agent || restarter(spec).is_some() {
        true => Restart::After(RESTARTER_TIME),
        false => Restart::After(time),
    };
    let Some(stop) = stop else {
        return match is_exclusive && applying.is_none() {
            true => Restart::Never,
            false => after(EVENT_TIME),
        };
    };
    match stop.by {
        StopCause::Rollout => Restart::After(Duration::ZERO),
        StopCause::Itself => after(Duration::ZERO),
        StopCause::Person(_) if applying > Some(stop.revision) => Restart::After(Duration::ZERO),
        StopCause::Person(_) if is_exclusive => Restart::Never,
        StopCause::Person(_) => Restart::At(stop.at.plus(PERSON_TIME)),
    }
}

/// The key of a declaration by which something other than the agent restarts its workloads.
pub fn restarter(spec: &AppSpec) -> Option<&'static str> {
    let is_set = |key: &&str| {
        spec.workload
            .config
            .get(*key)
            .is_some_and(|value| is_true(value))
    };
    RESTARTERS.into_iter().find(is_set)
}
