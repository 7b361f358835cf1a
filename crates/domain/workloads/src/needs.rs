//! Decides how long an app that is down waits for its `needs` after a boot or a failover.
//!
//! Each wait is bounded. Afterwards the app starts without its need, and the agent starts it again if it exits.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::moves::Phase;
use domain_fleet::observation::{Observation, Probe, Status, Workload};
use domain_fleet::store::{AppRecord, Fleet};
use domain_fleet::view::FleetView;
use domain_spec::app::{AppSpec, Check};

use crate::service::detour::can_check_from_inside;

/// How long an app waits until a need runs, and how long it then waits until that need passes a check.
pub const PATIENCE: Duration = Duration::from_secs(120);

/// Whether the app is down, and is meant to start.
pub fn is_about_to_start(record: &AppRecord, observation: &Observation) -> bool {
    !record.is_destroyed() && !record.must_stay_off() && running(observation).next().is_none()
}

/// Returns the needs that don't run, but are likely to run soon: their member has booted or is away, or they are moving.
pub fn returning<'a>(record: &'a AppRecord, view: &FleetView<'a>) -> Vec<&'a str> {
    let is_returning = |(name, need): &(&str, &AppRecord)| {
        view.apps.get(name).is_some_and(|observation| {
            is_about_to_start(need, observation)
                && (!observation.missed_autostart.is_empty()
                    || observation
                        .workloads
                        .iter()
                        .any(|one| !one.status.is_reachable())
                    || view.fleet.moves.contains_key(&view.fleet.unit_of(name)))
        })
    };
    let needs = view.fleet.needed_apps(record).filter(is_returning);
    needs.map(|(name, _)| name).collect()
}

/// Whether a failover has begun to bring `app` back.
pub fn is_failing_over(fleet: &Fleet, app: &str) -> bool {
    let moving = fleet.moves.get(&fleet.unit_of(app));
    moving.is_some_and(|(_, record)| record.abandons() && record.phase != Phase::CleaningUp)
}

pub fn running(observation: &Observation) -> impl Iterator<Item = &Workload> {
    let workloads = observation.workloads.iter();
    workloads.filter(|one| one.status == Status::Running)
}

/// The start times that one rollout has seen, by workload.
#[derive(Debug, Default)]
pub struct StartHistory(BTreeMap<String, BTreeSet<String>>);

impl StartHistory {
    /// Adds the starts in `observation`.
    pub fn record(&mut self, observation: &Observation) {
        for workload in observation.workloads.iter().filter(|one| one.ever_started) {
            let starts = self.0.entry(workload.name.clone()).or_default();
            starts.insert(workload.started_at.clone());
        }
    }

    /// Whether the apps that need this one may start: a workload has passed a check, or has restarted twice. A workload
    /// that keeps exiting may depend on an app that starts after it.
    pub fn allows_dependents(&self, probes: &BTreeMap<String, Probe>) -> bool {
        probes.values().any(|probe| *probe == Probe::Healthy)
            || self.0.values().any(|starts| starts.len() > 2)
    }
}

/// Whether the workload has passed a check of a rollout since its last start.
pub fn has_passed(workload: &Workload) -> bool {
    workload.healthy_since.is_some() && !workload.restarted
}

/// Returns the check that shows whether a need is ready, and whether Incus connects from inside the workload.
///
/// Otherwise only the need's own member surely reaches its ports. In a cluster it must then suffice that the need runs.
pub fn check(spec: &AppSpec, observation: &Observation, has_port_forward: bool) -> (Check, bool) {
    let is_inside = can_check_from_inside(spec, has_port_forward);
    match spec.effective_check() {
        Check::Http { .. } | Check::Tcp { .. } if !is_inside && observation.members.len() > 1 => {
            (Check::Running {}, false)
        }
        check => (check, is_inside),
    }
}
