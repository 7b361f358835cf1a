//! Summarizes the state of an app in one word for the status report.

use domain_fleet::view::FleetView;
use domain_protection::recovery;
use serde::{Deserialize, Serialize};

use super::address::evacuated_member;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AppState {
    Healthy,
    /// A rollout, a move or a destroy is running.
    Changing,
    /// The app has a problem, and at least one healthy replica.
    Degraded,
    /// The app has a problem, and no healthy replica.
    Down,
    /// No replica is known to be healthy, but one may run on a member whose Incus doesn't answer.
    Unknown,
    /// A person has put the app on hold.
    Held,
    /// A person has stopped the app, or has evacuated its member.
    Stopped,
}

impl AppState {
    pub const ALL: [Self; 7] = [
        Self::Healthy,
        Self::Changing,
        Self::Degraded,
        Self::Down,
        Self::Unknown,
        Self::Held,
        Self::Stopped,
    ];

    pub fn of(view: &FleetView<'_>, app: &str, has_problem: bool, healthy_replicas: usize) -> Self {
        if healthy_replicas == 0 && domain_fleet::store::shutdown::current(view).is_some() {
            Self::Stopped
        } else if view.fleet.hold(app, view.now).is_some() {
            Self::Held
        } else if view.fleet.is_changing(app) {
            Self::Changing
        } else if !has_problem && is_off_on_purpose(view, app) {
            Self::Stopped
        } else if !has_problem {
            Self::Healthy
        } else if healthy_replicas > 0 {
            Self::Degraded
        } else if unknown_members(view, app).next().is_some() {
            Self::Unknown
        } else {
            Self::Down
        }
    }

    /// Returns the state's name as it appears in JSON.
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Healthy => "healthy",
            Self::Changing => "changing",
            Self::Degraded => "degraded",
            Self::Down => "down",
            Self::Unknown => "unknown",
            Self::Held => "held",
            Self::Stopped => "stopped",
        }
    }
}

fn is_off_on_purpose(view: &FleetView<'_>, app: &str) -> bool {
    let record = view.fleet.apps.get(app);
    record.is_some_and(|record| record.must_stay_off()) || evacuated_member(view, app).is_some()
}

/// Returns the members with a workload of `app` that don't answer, and are not confirmed to be off.
pub(super) fn unknown_members<'a>(
    view: &'a FleetView<'_>,
    app: &str,
) -> impl Iterator<Item = &'a str> {
    let workloads = view
        .apps
        .get(app)
        .into_iter()
        .flat_map(|observation| &observation.workloads);
    workloads
        .filter(|one| !one.status.is_reachable())
        .filter_map(|one| one.member.as_deref())
        .filter(|member| recovery::fence(view, member).is_none())
}
