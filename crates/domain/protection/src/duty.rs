//! Schedules the agent's work on the data of a unit (an app or a stack): when the next standby copy and the next backup
//! are due, and which other operations they wait for. `Duty` lists all kinds of that work.

use core::time::Duration;

use domain_fleet::data::point::{Images, Point, PointKind};
use domain_fleet::data::{Activity, DataRecord, Freeze};
use domain_fleet::operation::{self, Kind, Operation, State, Target};
use domain_fleet::store::{Fleet, Progress};
use domain_fleet::unit::Unit;
use domain_fleet::view::{FleetView, is_offline};
use domain_spec::protection::schedule::TimeOfDay;
use domain_spec::value::moment::Moment;

use super::standby::{self, Remedy};
use super::{autostart, failover};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Duty {
    /// Restarts the unit from its newest copy.
    FailOver,
    /// Thaws the workloads that a process froze and didn't thaw before it ended.
    Thaw(Freeze),
    /// Deletes the old workloads on a member that has returned after a failover, and keeps its data as rescue volumes.
    RescueOldData,
    Copy,
    Backup,
    RestoreTest,
    /// Deletes the orphaned scratch space with this id. The process that created it has ended.
    Sweep(String),
}

/// Whether the unit is in the Incus project that this agent manages.
pub fn is_own(view: &FleetView<'_>, unit: &Unit) -> bool {
    view.fleet.is_in_project(unit, view.project)
}

/// Fails if the unit's volumes can't be read: their member is offline, or a move may be changing them.
pub fn check_in_place(view: &FleetView<'_>, unit: &Unit) -> Result<(), String> {
    if let Some(home) = failover::home(view, unit).filter(|home| is_offline(view, home)) {
        return Err(format!("member {home} is offline. See `homelabctl status`"));
    }
    match blocker(view, unit, Activity::Copy) {
        Some(one) if one.is_move() || one.state == State::Unreadable => Err(one.refusal()),
        _ => Ok(()),
    }
}

/// Returns the operation that an activity of `unit` must wait for.
pub(crate) fn blocker(view: &FleetView<'_>, unit: &Unit, activity: Activity) -> Option<Operation> {
    let standby = view
        .fleet
        .data_of(unit)
        .and_then(|record| Some(record.standby.as_ref()?.copy.to.as_str()));
    let (kind, other) = match activity {
        Activity::Copy => (Kind::Copy, standby),
        Activity::Backup | Activity::Maintenance => (Kind::Backup, None),
        Activity::Failover => (Kind::Failover, standby),
    };
    // A server without a cluster has no member names.
    let home = failover::home(view, unit).map_or(Target::AllMembers, Target::Member);
    let targets = [Target::Unit(unit), home]
        .into_iter()
        .chain(other.map(Target::Member));
    operation::blocker(view.fleet, kind, &Vec::from_iter(targets), view.now)
}

/// Describes a concurrent operation that may have made a copy or a backup fail, for example by stopping a frozen
/// workload.
pub fn disturbance(
    before: &Fleet,
    after: &Fleet,
    unit: &Unit,
    activity: Activity,
    now: Moment,
) -> Option<String> {
    let kind = match activity {
        Activity::Copy => Kind::Copy,
        Activity::Backup => Kind::Backup,
        Activity::Maintenance | Activity::Failover => return None,
    };
    let is_changed = |app: &String| before.app(app).revision() != after.app(app).revision();
    let running = operation::check(after, kind, &[Target::Unit(unit)], now).err();
    running.or_else(|| {
        unit.apps(before)
            .iter()
            .any(is_changed)
            .then(|| format!("{unit} has changed meanwhile"))
    })
}

pub(crate) fn may_begin(view: &FleetView<'_>, unit: &Unit, activity: Activity) -> bool {
    !unit.apps(view.fleet).is_empty()
        && failover::home(view, unit).is_none_or(|home| !is_offline(view, home))
        && blocker(view, unit, activity).is_none()
}

pub fn is_being_applied(view: &FleetView<'_>, unit: &Unit) -> bool {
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
        .filter_map(|(app, observation)| Some((*app, view.fleet.apps.get(*app)?, observation)));
    let free = apps.filter(|(app, record, _)| {
        record.admission_state(app).check(view.project).is_ok()
            && view.fleet.unreadable_of(&view.fleet.unit_of(app)).is_none()
    });
    free.flat_map(|(_, record, observation)| autostart::changes(record, observation))
        .collect()
}

/// Returns when the next copy is due; `None` if the unit has no standby, or can't be copied now.
pub fn next_copy(view: &FleetView<'_>, unit: &Unit) -> Option<Moment> {
    let at = copy_time(view, unit).filter(|_| may_begin(view, unit, Activity::Copy))?;
    let Some(absence) = standby::absence(view, unit) else {
        return Some(at);
    };
    let record = view.fleet.data_of(unit)?;
    // The standby's outage has interrupted a round of copies. Retry at once to end that round, because no old snapshot
    // is deleted while it is recorded as pending.
    if record.pending.contains_key(&PointKind::Copy) {
        return Some(view.now);
    }
    let Remedy::Replace(Some(from)) = absence.remedy else {
        return None;
    };
    let failure = record.failures.get(&Activity::Copy);
    let has_tried = failure.is_some_and(|failure| failure.at >= from);
    Some(if has_tried { at.max(from) } else { from })
}

/// Like [`next_copy`], but ignores the operations that block a copy.
pub(crate) fn copy_time(view: &FleetView<'_>, unit: &Unit) -> Option<Moment> {
    let standby = view.fleet.standby(unit)?;
    // A copy makes a failover possible, so wait until the Incus autostart of the workloads is off.
    let is_pending = |app: &String| {
        view.fleet
            .apps
            .get(app)
            .zip(view.apps.get(app.as_str()))
            .is_some_and(|(record, observation)| {
                !autostart::changes(record, observation).is_empty()
            })
    };
    if unit.apps(view.fleet).iter().any(is_pending) {
        return None;
    }
    let Some(record) = view.fleet.data_of(unit) else {
        return Some(view.now);
    };
    // Ignore the last copy after a move or a change of the standby, because it was made between other members.
    let is_current = |point: &Point| {
        record.standby.as_ref().is_some_and(|state| {
            Some(state.copy.from.as_str()) == failover::home(view, unit)
                && state.copy.to == point.member
                && !is_offline(view, &point.member)
        })
    };
    let last = record
        .newest(PointKind::Copy)
        .next()
        .filter(|point| is_current(point) && fits_declaration(view, unit, point));
    Some(next(
        view,
        unit,
        record,
        Activity::Copy,
        last,
        standby.every(),
        None,
    ))
}

/// Whether a copy has all volumes of the unit, and was made with its current images.
fn fits_declaration(view: &FleetView<'_>, unit: &Unit, copy: &Point) -> bool {
    let digests = |images: &Images| {
        Vec::from_iter(
            images
                .iter()
                .map(|(app, image)| (app.clone(), image.digest.clone())),
        )
    };
    let declared = view.fleet.declared_volumes(unit, view.project);
    digests(&copy.images) == digests(&view.fleet.images_of(unit))
        && declared
            .iter()
            .all(|one| copy.volumes.iter().any(|source| one.has_name(&source.name)))
}

/// Returns when the next backup is due; `None` if the unit has no `backup`, or can't be backed up now.
pub fn next_backup(view: &FleetView<'_>, unit: &Unit) -> Option<Moment> {
    backup_time(view, unit).filter(|_| may_begin(view, unit, Activity::Backup))
}

/// Like [`next_backup`], but ignores the operations that block a backup.
pub(crate) fn backup_time(view: &FleetView<'_>, unit: &Unit) -> Option<Moment> {
    let backup = view.fleet.backup(unit)?;
    // Don't back up volumes that still wait for their data. The empty backup would be the newest one for a whole
    // interval.
    let has_data = !view.fleet.awaits_data(unit);
    let Some(record) = view.fleet.data_of(unit) else {
        return has_data.then_some(view.now);
    };
    let state = record.backup_in(&backup.repository);
    if state.is_some_and(|state| state.request != state.answered) {
        return Some(Moment(0));
    }
    // A recorded upload is either still running, or was interrupted and has left its container and clones behind.
    if view.fleet.uploads.contains_key(unit) {
        return Some(view.now);
    }
    // Ignore a backup of a different set of apps. The first apply of a stack creates its apps one by one.
    let last = state
        .and_then(|state| state.last.as_ref())
        .filter(|point| point.images.keys().eq(view.fleet.images_of(unit).keys()));
    has_data.then(|| {
        next(
            view,
            unit,
            record,
            Activity::Backup,
            last,
            backup.every(),
            backup.at.as_ref(),
        )
    })
}

fn next(
    view: &FleetView<'_>,
    unit: &Unit,
    record: &DataRecord,
    activity: Activity,
    last: Option<&Point>,
    every: Duration,
    time_of_day: Option<&TimeOfDay>,
) -> Moment {
    // A time in the future comes from a wrong clock.
    let is_plausible = |at: Moment| at.since(view.now) < every;
    match record.failures.get(&activity) {
        Some(failure)
            if failure.revision == view.fleet.revision_of(unit) && failure.at <= view.now =>
        {
            failure.retry_at(every, view.fleet.last_return())
        }
        Some(failure) => failure.at.min(view.now),
        None => last
            .filter(|point| record.is_after_switch(point) && is_plausible(point.at))
            .map_or(view.now, |point| match time_of_day {
                Some(time) => time.next(point.at, every, view.in_zone),
                None => point.at.plus(every),
            }),
    }
}
