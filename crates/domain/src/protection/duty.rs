//! Decides when the agent copies and backs up a unit's data, and what else it must do for that data.

use core::time::Duration;

use super::{Activity, DataRecord, Freeze, PointKind, autostart, failover};
use crate::agent::FleetView;
use crate::app::observation::MemberStatus;
use crate::moves::{Phase, Unit};
use crate::store::Progress;
use crate::value::moment::Moment;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Duty {
    /// Restarts the unit from its newest copy.
    FailOver,
    /// Thaws the workloads of a freeze whose holder has ended.
    Thaw(Freeze),
    /// Deletes the old workloads on a member that has returned after a failover, and keeps its data as rescue volumes.
    Retire,
    Copy,
    Backup,
}

/// Whether the agent of this project looks after the unit.
pub fn is_own(view: &FleetView<'_>, unit: &Unit) -> bool {
    let project = match unit {
        Unit::App(name) => view
            .fleet
            .apps
            .get(name)
            .and_then(|record| record.entry.as_ref()?.project.as_deref()),
        Unit::Stack(name) => view
            .fleet
            .stacks
            .get(name)
            .and_then(|entry| entry.project.as_deref()),
    };
    project.is_none_or(|project| project == view.project)
}

/// Whether the unit's member answers, and no move or restore is changing its volumes.
pub fn is_in_place(view: &FleetView<'_>, unit: &Unit) -> bool {
    let is_offline = failover::home(view, unit).is_some_and(|home| is_offline(view, home));
    !is_offline
        && view
            .fleet
            .moves
            .get(unit)
            .is_none_or(|(_, moving)| moving.phase == Phase::CleaningUp)
}

pub(crate) fn is_offline(view: &FleetView<'_>, member: &str) -> bool {
    view.members
        .iter()
        .any(|one| one.name == member && one.status == MemberStatus::Offline)
}

/// Whether a scheduled snapshot may begin. A freeze would break the health trial of a rollout.
fn is_quiet(view: &FleetView<'_>, unit: &Unit) -> bool {
    let apps = unit.apps(view.fleet);
    let mut progress = apps
        .iter()
        .filter_map(|app| view.fleet.apps.get(app))
        .map(|record| record.progress());
    !apps.is_empty()
        && is_in_place(view, unit)
        && progress.all(|one| matches!(one, Progress::Done | Progress::Failed(_)))
}

pub(crate) fn is_being_applied(view: &FleetView<'_>, unit: &Unit) -> bool {
    unit.apps(view.fleet)
        .iter()
        .filter_map(|app| view.fleet.apps.get(app))
        .any(|record| matches!(record.progress(), Progress::WithApply(_)))
}

/// Returns the changes of the autostart for all apps.
pub fn autostart_changes(view: &FleetView<'_>) -> Vec<autostart::Change> {
    let apps = view
        .apps
        .iter()
        .filter_map(|(app, seen)| Some((*app, view.fleet.apps.get(*app)?, seen)));
    let free =
        apps.filter(|(app, record, _)| record.admission_state(app).check(view.project).is_ok());
    free.flat_map(|(_, record, seen)| autostart::changes(view.fleet, record, seen))
        .collect()
}

/// Returns when the next copy is due; `None` if the unit has no standby, or can't be copied now.
pub fn next_copy(view: &FleetView<'_>, unit: &Unit) -> Option<Moment> {
    let standby = view.fleet.standby(unit).filter(|_| is_quiet(view, unit))?;
    // A copy allows a failover, so Incus must no longer start the workloads.
    let is_pending = |app: &String| {
        view.fleet
            .apps
            .get(app)
            .zip(view.apps.get(app.as_str()))
            .is_some_and(|(record, seen)| !autostart::changes(view.fleet, record, seen).is_empty())
    };
    if unit.apps(view.fleet).iter().any(is_pending) {
        return None;
    }
    let Some(record) = view.fleet.data_of(unit) else {
        return Some(view.now);
    };
    let has_moved = record
        .standby
        .as_ref()
        .is_some_and(|state| Some(state.copy.from.as_str()) != failover::home(view, unit));
    let last = record
        .newest(PointKind::Copy)
        .next()
        .filter(|point| !has_moved && point.images.keys().eq(view.fleet.images_of(unit).keys()));
    Some(next(
        view,
        unit,
        record,
        Activity::Copy,
        last.map(|point| point.at),
        standby.every(),
    ))
}

/// Returns when the next backup is due; `None` if the unit has no `backup`, or can't be backed up now.
pub fn next_backup(view: &FleetView<'_>, unit: &Unit) -> Option<Moment> {
    let backup = view.fleet.backup(unit).filter(|_| is_quiet(view, unit))?;
    let Some(record) = view.fleet.data_of(unit) else {
        return Some(view.now);
    };
    let state = record.backup_in(&backup.repository);
    if state.is_some_and(|state| state.request != state.answered) {
        return Some(Moment(0));
    }
    // The first apply of a stack creates its apps one by one.
    let last = state
        .and_then(|state| state.last.as_ref())
        .filter(|point| point.images.keys().eq(view.fleet.images_of(unit).keys()));
    Some(next(
        view,
        unit,
        record,
        Activity::Backup,
        last.map(|point| point.at),
        backup.every(),
    ))
}

fn next(
    view: &FleetView<'_>,
    unit: &Unit,
    record: &DataRecord,
    activity: Activity,
    last: Option<Moment>,
    every: Duration,
) -> Moment {
    match record.failures.get(&activity) {
        Some(failure)
            if failure.revision == view.fleet.revision_of(unit)
                && Some(failure.at) > record.switched_at =>
        {
            failure.retry_at(every)
        }
        Some(failure) => failure.at,
        // A time in the future comes from a wrong clock.
        None => last
            .filter(|at| Some(*at) > record.switched_at && at.since(view.now) < every)
            .map_or(view.now, |at| at.plus(every)),
    }
}
