//! Builds the data protection part of the status: the age of each standby copy and backup, and any problems with them.
//!
//! These problems don't block a reboot or an apply, so they are not part of the agent's own report.

pub mod activity;

use core::time::Duration;

use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::data::{Activity, DataRecord};
use domain_fleet::report::object::Object;
use domain_fleet::report::{Finding, Report, in_seconds};
use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_spec::app::place::Place;
use domain_spec::value::moment::Moment;

use super::backup::repository;
use super::standby::{self, Absence, Remedy};
use super::volume_findings::VolumeFindings;
use super::{duty, failover, readiness, restore_test};
use crate::report::activity::{transfers, waits};

/// A copy or a backup is overdue after its interval plus this time, or after two intervals if that is less.
const MAX_DELAY: Duration = Duration::from_secs(6 * 60 * 60);
/// Extra time before a copy or a backup is overdue, so that a short run can finish.
const GRACE: Duration = Duration::from_secs(60);

pub fn last_copy<'a>(fleet: &'a Fleet, unit: &Unit) -> Option<&'a Point> {
    let record = fleet.data_of(unit)?;
    record
        .newest(PointKind::Copy)
        .next()
        .filter(|point| record.is_after_switch(point))
}

/// Returns the newest copy that would survive the loss of the unit's member. After a move to the standby, the last copy
/// is on that same member and doesn't count.
pub fn surviving_copy<'a>(fleet: &'a Fleet, unit: &Unit) -> Option<&'a Point> {
    match recorded_home(fleet, unit) {
        Some(home) => failover::newest_copy(fleet, unit, home),
        None => last_copy(fleet, unit),
    }
}

/// Like `failover::home`, but uses only the records, not the observed workloads.
fn recorded_home<'a>(fleet: &'a Fleet, unit: &Unit) -> Option<&'a str> {
    match unit {
        Unit::Stack(name) => fleet.stack(name)?.spec.as_ref()?.member.as_deref(),
        Unit::App(name) => {
            let slot = fleet
                .apps
                .get(name)?
                .rollout_record
                .slots
                .get(&Place::FIRST)?;
            let mut workloads = slot.workloads.iter();
            let serving = workloads.find(|one| Some(one.generation) == slot.serving)?;
            serving.member.as_deref()
        }
    }
}

pub fn last_backup<'a>(fleet: &'a Fleet, unit: &Unit) -> Option<&'a Point> {
    fleet
        .data_of(unit)?
        .backup_in(&fleet.backup(unit)?.repository)?
        .last
        .as_ref()
}

/// Returns one sentence for each copy and each backup of `units`: its age, and so what a failure now would lose.
pub fn ages<'a>(
    fleet: &Fleet,
    units: impl IntoIterator<Item = &'a Unit>,
    now: Moment,
) -> Vec<String> {
    let mut lines = Vec::new();
    for unit in units {
        lines.extend(fleet.standby(unit).map(|_| match surviving_copy(fleet, unit) {
            Some(Point { member, at, .. }) => format!("The copy of {unit} on {member} is {} old. A failover now would lose the changes since.", in_seconds(now, *at)),
            None => format!("The {unit} has no good copy yet, so it can't fail over."),
        }));
        lines.extend(fleet.backup(unit).map(|_| match last_backup(fleet, unit) {
            Some(point) => format!("The backup of {unit} is {} old. Losing the cluster now would lose the changes since.", in_seconds(now, point.at)),
            None => format!("The {unit} has no backup yet."),
        }));
    }
    lines
}

/// Like [`ages`], and also says whether each failover is automatic or manual.
pub fn forecasts<'a>(
    view: &FleetView<'_>,
    units: impl IntoIterator<Item = &'a Unit>,
) -> Vec<String> {
    let of_unit = |unit| {
        let mut lines = ages(view.fleet, [unit], view.now);
        if let Some(sentence) = readiness::sentence(view, unit) {
            // The first line is the age of the copy.
            lines.insert(1, sentence);
        }
        lines
    };
    units.into_iter().flat_map(of_unit).collect()
}

/// Adds the ages, problems and notes of the fleet, or of one unit.
pub fn add(
    report: &mut Report,
    view: &FleetView<'_>,
    volume_findings: &VolumeFindings,
    only: Option<&Unit>,
) {
    let is_wanted = |unit: &Unit| only.is_none_or(|only| only == unit);
    let units: Vec<Unit> = view
        .fleet
        .protected_units()
        .into_iter()
        .filter(|unit| is_wanted(unit) && duty::is_own(view, unit))
        .collect();
    report.data = forecasts(view, &units);
    report
        .problems
        .extend(readiness::problems(view, &units, only));
    for unit in &units {
        let record = view.fleet.data_of(unit).cloned().unwrap_or_default();
        // Skip these problems if a volume is lost. Copies and backups fail without it, and their advice would mislead.
        if !volume_findings.has_lost_data(unit) {
            report.problems.extend(problems(view, unit, &record));
        }
        restore_test::report(report, view, unit);
        report.notes.extend(notes(unit, &record));
        report
            .notes
            .extend(repository::note(view.fleet, unit, view.now));
        report.notes.extend(waits(view, unit));
        report
            .data
            .extend(transfers(view, unit).into_iter().map(|line| line + "."));
    }
    report.notes.extend(crate::moves::home::offer(view, only));
    volume_findings.report(report, only);
}

fn problems(view: &FleetView<'_>, unit: &Unit, record: &DataRecord) -> Vec<Finding> {
    let fleet = view.fleet;
    let failed = |activity: Activity, help: &str| {
        let failure = record.failures.get(&activity)?;
        let next_attempt = match activity {
            Activity::Copy => duty::next_copy(view, unit),
            Activity::Backup | Activity::Maintenance => duty::next_backup(view, unit),
            Activity::Failover => None,
        };
        let finding = Finding::new(
            format!("The {} of {unit} has failed", activity.as_str()),
            help,
        )
        .about(Object::Data(unit.clone(), activity))
        .since(failure.since);
        Some(Finding {
            reason: Some(failure.error.clone()),
            next_attempt,
            ..finding
        })
    };
    let overdue = |activity: Activity, last: Option<&Point>, every: Duration| {
        let (what, object) = (activity.as_str(), Object::Data(unit.clone(), activity));
        if fleet.agent().is_none() {
            return Some(
                Finding::new(
                    format!("Nothing makes the {what} of {unit}"),
                    "Add a `homelab_app` with `type = \"agent\"` and `replicas = \"per-node\"`.",
                )
                .about(object),
            );
        }
        let help = "The agent waits while the member is offline, and during a rollout, a move or a reboot. A first copy or backup may also take this long.";
        let due = overdue_since(view, unit, last, every)?;
        Some(
            Finding::new(format!("The {what} of {unit} is overdue"), help)
                .about(object)
                .since(due),
        )
    };
    let mut found = Vec::new();
    if let Some(standby) = fleet.standby(unit) {
        let help = "Earlier copies are kept. Correct the cause, and the agent tries again.";
        found.extend(absent_standby(view, unit, record).or_else(|| {
            failed(Activity::Copy, help)
                // Hide the failed copy if the unit fails over automatically and its volumes can't be read. The member's
                // failure has ended that copy, and the user has nothing to correct.
                .filter(|_| {
                    !fleet.has_auto_failover(unit) || duty::check_in_place(view, unit).is_ok()
                })
                .or_else(|| overdue(Activity::Copy, last_copy(fleet, unit), standby.every()))
        }));
        let help = format!(
            "The agent tries again. To use another copy, run `homelabctl restore {} ID`.",
            unit.argument()
        );
        found.extend(failed(Activity::Failover, &help).filter(|_| {
            failover::due(view, unit).is_some()
                || crate::network_lease::fence::candidate(view, unit).is_some()
        }));
    }
    if let Some(backup) = fleet.backup(unit) {
        let help = format!(
            "Earlier backups are kept. Correct the cause, and run `homelabctl backup {}`.",
            unit.argument()
        );
        found.extend(
            failed(Activity::Backup, &help)
                .or_else(|| overdue(Activity::Backup, last_backup(fleet, unit), backup.every())),
        );
        found.extend(failed(Activity::Maintenance, "The agent tries again after the next backup. If the repository is damaged, restic's manual describes `restic repair`."));
    }
    found
}

/// Returns the problem of a unit whose standby is offline. Returns `None` if a copy has failed since the standby was
/// due to be replaced, so that this later failure is reported.
fn absent_standby(view: &FleetView<'_>, unit: &Unit, record: &DataRecord) -> Option<Finding> {
    let absence = standby::absence(view, unit)
        .filter(|_| view.fleet.agent().is_some() && duty::may_begin(view, unit, Activity::Copy))?;
    let Absence { member, remedy } = &absence;
    let failure = record.failures.get(&Activity::Copy);
    let next = match remedy {
        Remedy::Replace(Some(from)) if failure.is_some_and(|one| one.at >= *from) => return None,
        Remedy::Replace(_) => format!(
            "The agent chooses another standby within three minutes. It gives {member} ten minutes after a shutdown, or after a boot of the site."
        ),
        Remedy::AwaitNamed => format!(
            "The copies continue when {member} returns. To use another member, change or remove `standby.member`, and apply."
        ),
        Remedy::AwaitOnly => {
            format!("No other member could run it. Bring {member} back, and the copies continue.")
        }
        Remedy::AwaitHome => format!(
            "The agent chooses another standby once the member of {unit} is online. Or bring {member} back."
        ),
        Remedy::AwaitReboot => {
            format!(
                "If {member} stays away, the agent chooses another standby after the rolling reboot."
            )
        }
    };
    let finding = Finding::new(
        format!("The copy of {unit} waits for member {member}"),
        format!("Earlier copies are kept. {next}"),
    );
    Some(Finding {
        reason: Some(absence.reason()),
        since: view.fleet.failed_at(member),
        ..finding.about(Object::Data(unit.clone(), Activity::Copy))
    })
}

/// Returns when the copy or backup after `last` was due, if it is overdue.
pub fn overdue_since(
    view: &FleetView<'_>,
    unit: &Unit,
    last: Option<&Point>,
    every: Duration,
) -> Option<Moment> {
    let switched_at = || view.fleet.data_of(unit)?.switched_at;
    let due = last
        .map(|point| point.at)
        .or_else(switched_at)
        .or_else(|| view.fleet.creation_times(unit).max())?
        .plus(every);
    (view.now.since(due) > every.min(MAX_DELAY) + GRACE && !view.fleet.awaits_data(unit))
        .then_some(due)
}

fn notes(unit: &Unit, record: &DataRecord) -> Vec<Finding> {
    let stale = record.stale.iter().map(|stale| {
        if stale.volumes.is_empty() {
            return Finding::new(
                format!("Member {} still has the old workloads of {unit}", stale.member),
                "When the member returns, the agent deletes them.",
            );
        }
        Finding::new(
            format!("Member {} still has the data of {unit} from before the failover", stale.member),
            "When the member returns, the agent deletes the old workloads there, and keeps the data as a rescue volume.",
        )
    });
    let refused = record.refused_images.keys().map(|app| {
        Finding::new(
            format!("Applies refuse the image that the restore of app {app} has left"),
            format!("To try that image again, run `homelabctl allow-image {app}`."),
        )
    });
    stale.chain(refused).collect()
}
