//! A restore test starts an isolated copy of a unit (an app or a stack) on the data of a backup, and runs its health
//! checks. This file schedules the tests and reports their results.

mod plan;
mod sandbox;
mod trial;

use core::time::Duration;

use domain_fleet::operation::{self, Kind, Target};
use domain_fleet::report::object::Object;
use domain_fleet::report::{Finding, Report, in_seconds};
use domain_fleet::store::restore_test::TestRecord;
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_spec::value::moment::Moment;

use super::report::last_backup;

pub use plan::TestPlan;
pub use sandbox::{Sandbox, TestApp};
pub use trial::{Sighting, Trial, Verdict, judge_network_check, network_check};

/// The longest time until the agent retries a failed test.
const RETRY_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);

const EMPTY_ADVICE: &str = "Check that the app writes its data below the `path` of a volume. A virtual machine mounts volumes only if it runs incus-agent. If the app has no data, remove its `backup`.";

/// Returns when the agent's next test is due; `None` if the unit has none, or can't be tested now.
pub fn next(view: &FleetView<'_>, unit: &Unit) -> Option<Moment> {
    let fleet = view.fleet;
    let every = Duration::from_secs(fleet.backup(unit)?.test_every_seconds?);
    // Don't test a backup of a different set of apps. The first apply of a stack creates its apps one by one.
    last_backup(fleet, unit)
        .filter(|backup| backup.images.keys().eq(fleet.images_of(unit).keys()))?;
    operation::check(
        fleet,
        Kind::RestoreTest,
        &[Target::Unit(unit), Target::AllMembers],
        view.now,
    )
    .ok()?;
    // A time far in the future comes from a wrong clock.
    Some(
        match fleet
            .restore_tests
            .get(unit)
            .filter(|last| last.at.since(view.now) < every)
        {
            None => Moment(0),
            Some(last) if last.error.is_some() => last.at.plus(every.min(RETRY_INTERVAL)),
            Some(last) => last.at.plus(every),
        },
    )
}

pub(crate) fn report(report: &mut Report, view: &FleetView<'_>, unit: &Unit) {
    let Some(declared) = view.fleet.backup(unit) else {
        return;
    };
    match view.fleet.restore_tests.get(unit) {
        None => report.data.extend(
            declared
                .test_every_seconds
                .map(|_| format!("No restore test of {unit} has ended yet.")),
        ),
        Some(TestRecord {
            at,
            backup,
            error: None,
            empty_backup: Some(empty),
            ..
        }) if empty == backup => {
            report.data.push(format!(
                "The restore test of {unit} {} ago found no data in backup {backup}.",
                in_seconds(view.now, *at)
            ));
            let summary = format!("Backup {backup} of {unit} has no file, or only empty ones");
            report
                .problems
                .push(Finding::new(summary, EMPTY_ADVICE).about(Object::RestoreTest(unit.clone())));
        }
        Some(TestRecord {
            at,
            backup,
            error: None,
            ..
        }) => {
            report.data.push(format!(
                "Backup {backup} of {unit} passed a restore test {} ago.",
                in_seconds(view.now, *at)
            ));
        }
        Some(TestRecord {
            at, backup, error, ..
        }) => {
            let name = unit.argument();
            let help = format!(
                "Backup {backup} may not bring the {unit} back. Correct the cause, run `homelabctl backup {name}`, and then `homelabctl restore {name} --test`."
            );
            let problem = Finding::new(format!("The restore test of {unit} has failed"), help)
                .about(Object::RestoreTest(unit.clone()))
                .since(*at);
            report.problems.push(Finding {
                reason: error.clone(),
                next_attempt: next(view, unit),
                ..problem
            });
        }
    }
    if view
        .fleet
        .running_tests(view.now)
        .any(|test| test.unit == *unit)
    {
        report
            .data
            .push(format!("A restore test of {unit} is running."));
    }
}
