//! Tracks who stopped a workload, and decides when the agent restarts it.
//!
//! | stopped by | stateless app | exclusive app |
//! |---|---|---|
//! | itself | at once | at once |
//! | the shutdown or power cut of its member | at once | at once with a standby; otherwise if Incus hasn't started it after 30 s |
//! | a person | after ten minutes | never: the person may be restoring its data |
//! | unknown | at once | never, unless it has shares or is in a stack, and has just booted |
//!
//! An agent that a person has stopped restarts at once, because the addresses and leases of its member's apps need it.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::{Observation, Status, Workload};
use domain_fleet::store::rollout_record::{RolloutRecord, Stop, StopCause};
use domain_fleet::view::FleetView;
use domain_spec::app::device::is_true;
use domain_spec::app::{AppSpec, AppType, Strategy};
use domain_spec::value::moment::Moment;

/// How long a stateless workload stays off after a person has stopped it.
const MANUAL_STOP_DELAY: Duration = Duration::from_secs(600);

/// How long the agent waits for the Incus event that says who stopped a workload. The instance list can show the stop
/// before the event arrives. A restarting workload is also briefly listed as stopped.
const STOP_EVENT_DELAY: Duration = Duration::from_secs(10);

/// After a boot, the agent reads again after this delay, to rule out that someone was just stopping the workload.
const SECOND_READ_DELAY: Duration = Duration::from_secs(1);

/// For this long after a member boots, the agent treats an unexplained stop of a stack's workload as a crash.
const BOOT_WINDOW: Duration = Duration::from_secs(600);

/// If a workload stays stopped for this long, the agent assumes that Incus or the health checker has given up
/// restarting it.
const AUTORESTART_TIMEOUT: Duration = Duration::from_secs(30);

/// The config keys that make Incus or its health checker restart a workload.
const AUTORESTART_KEYS: [&str; 2] = ["boot.autorestart", "user.healthcheck.enabled"];

/// The cause and time of each instance's stop, according to Incus events.
#[derive(Debug, Default)]
pub struct Stops {
    events: BTreeMap<String, (StopCause, Moment)>,
    /// The workloads that this agent has seen running since their member was last unreachable.
    seen_running: BTreeSet<String>,
}

impl Stops {
    /// Records a stop event. `requestor` is the client that requested the stop, if any.
    pub fn record_stop(&mut self, instance: &str, requestor: Option<String>, now: Moment) {
        // Incus can send two events for one stop. If only one names the requestor, keep that event.
        let is_known = self
            .events
            .get(instance)
            .is_some_and(|(_, at)| now.since(*at) < STOP_EVENT_DELAY);
        if requestor.is_some() || !is_known {
            let by = requestor.map_or(StopCause::Itself, StopCause::Person);
            self.events.insert(instance.to_owned(), (by, now));
        }
    }

    /// Forgets the stop of an instance that runs again or was deleted.
    pub fn forget(&mut self, instance: &str) {
        self.events.remove(instance);
    }

    /// Forgets all crashes. Call this if Incus events were lost: they may have reported stops by a person.
    pub fn forget_crashes(&mut self) {
        self.events.retain(|_, (by, _)| *by != StopCause::Itself);
    }

    /// Records which workloads are running.
    pub(super) fn observe(&mut self, view: &FleetView<'_>) {
        let workloads = view
            .apps
            .values()
            .flat_map(|observation| &observation.workloads);
        let has_run = |one: &&Workload| {
            one.status == Status::Running
                || one.status.is_reachable() && self.seen_running.contains(&one.name)
        };
        self.seen_running = workloads
            .filter(has_run)
            .map(|one| one.name.clone())
            .collect();
    }

    /// Returns how long a workload must appear to have missed its autostart before the agent starts it. A stop by a
    /// person briefly looks the same.
    pub(super) fn boot_delay(&self, workload: &Workload) -> Duration {
        if self.seen_running.contains(&workload.name) {
            STOP_EVENT_DELAY
        } else {
            SECOND_READ_DELAY
        }
    }

    /// Whether an instance has stopped without a request to Incus.
    pub(super) fn has_no_requestor(&self, instance: &str) -> bool {
        matches!(self.events.get(instance), Some((StopCause::Itself, _)))
    }

    pub(super) fn of(&self, workload: &Workload, revision: u64) -> Option<Stop> {
        let (by, at) = self.events.get(&workload.name)?.clone();
        let start = workload.started_at.clone();
        Some(Stop {
            by,
            at,
            start,
            revision,
        })
    }
}

/// Decides whether a stop without an event counts as a crash. Returns how long the workload must first stay stopped,
/// because Incus may yet start it, or an event may yet name a person.
pub(super) fn presumed_crash(
    spec: &AppSpec,
    workload: &Workload,
    observation: &Observation,
    rollout_record: &RolloutRecord,
    now: Moment,
) -> Option<Duration> {
    // Incus gives up after three attempts, for example if a folder is on a NAS that boots slowly.
    if observation.missed_autostart.contains(&workload.name) {
        return Some(if observation.started_by_agent.contains(&workload.name) {
            STOP_EVENT_DELAY
        } else {
            AUTORESTART_TIMEOUT
        });
    }
    // The agent's restart has stopped the workload, but has failed to start it.
    if rollout_record.is_restarting(workload) {
        return Some(STOP_EVENT_DELAY);
    }
    // A missing share makes the start fail. Incus then records a start and a stop, but sends no event.
    if spec.has_shares() && workload.restarted && workload.healthy_since.is_none() {
        return Some(STOP_EVENT_DELAY);
    }
    // After a boot, Incus's autostart may have failed on a missing share too, which leaves `healthy_since` set. Also,
    // Incus starts the apps of a stack in any order, so one may exit because its database isn't up yet.
    let depends_on_others = spec.has_shares() || spec.stack.is_some();
    let is_recent = now.since(*observation.last_starts.get(&workload.name)?) < BOOT_WINDOW;
    (depends_on_others && workload.restarted && is_recent).then_some(STOP_EVENT_DELAY)
}

/// When the agent starts a stopped workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Restart {
    /// After the agent has seen the workload stopped for this long.
    After(Duration),
    At(Moment),
    /// Only a person or an apply starts the workload.
    Never,
}

/// Decides when to restart a stopped workload. If the agent is finishing an interrupted apply, `applying` is that
/// apply's revision. The agent then also starts workloads that a person stopped under an earlier revision.
pub(super) fn restart(spec: &AppSpec, stop: Option<&Stop>, applying: Option<u64>) -> Restart {
    let is_exclusive = spec.strategy() == Strategy::StopReplace;
    let after = |time| {
        if spec.r#type == AppType::Agent || autorestart_key(spec).is_some() {
            Restart::After(AUTORESTART_TIMEOUT)
        } else {
            Restart::After(time)
        }
    };
    let Some(stop) = stop else {
        return if is_exclusive && applying.is_none() {
            Restart::Never
        } else {
            after(STOP_EVENT_DELAY)
        };
    };
    match stop.by {
        StopCause::Rollout => Restart::After(Duration::ZERO),
        StopCause::Itself => after(Duration::ZERO),
        StopCause::Person(_) if applying > Some(stop.revision) => Restart::After(Duration::ZERO),
        StopCause::Person(_) if spec.r#type == AppType::Agent => Restart::After(Duration::ZERO),
        StopCause::Person(_) if is_exclusive => Restart::Never,
        StopCause::Person(_) => Restart::At(stop.at.plus(MANUAL_STOP_DELAY)),
    }
}

/// Returns the config key of `spec`, if any, that makes Incus or its health checker restart the workloads.
pub fn autorestart_key(spec: &AppSpec) -> Option<&'static str> {
    let is_set = |key: &&str| {
        spec.workload
            .config
            .get(*key)
            .is_some_and(|value| is_true(value))
    };
    AUTORESTART_KEYS.into_iter().find(is_set)
}
