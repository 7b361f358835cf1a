//! Reports the jobs that have failed or missed a run, and builds the history events for their runs.

use core::time::Duration;

use domain_fleet::job::JobRecord;
use domain_fleet::job::record::{Outcome, Run, Trigger};
use domain_fleet::report::object::Object;
use domain_fleet::report::{Finding, Report, in_seconds};
use domain_fleet::store::Fleet;
use domain_fleet::store::entry::Kind;
use domain_fleet::store::failed_upgrades::before_upgrade;
use domain_fleet::store::history::{Author, Event, EventKind};
use domain_fleet::store::unreadable::Blocked;
use domain_fleet::view::FleetView;
use domain_spec::job::JobSpec;
use domain_spec::value::moment::Moment;
use domain_spec::value::output::printable;

use super::start::obstacle;

/// The maximum number of characters that a finding quotes from a failed run's output.
const LONGEST_QUOTE: usize = 300;

/// A run that is this late counts as missed.
const MISSED_AFTER: Duration = Duration::from_secs(5 * 60);

/// Adds the problems of all jobs, or of those that belong to the apps and jobs in `only`.
pub(crate) fn add(report: &mut Report, view: &FleetView<'_>, only: Option<&[&str]>) {
    for (name, job) in view.fleet.live_jobs_among(only) {
        if view.jobs.contains_key(name) {
            let mut found = unreadable(view.fleet, name, job);
            // Skip duplicates: the report of the cluster or of an app may already name the same record.
            found.retain(|one| {
                report
                    .problems
                    .iter()
                    .all(|known| known.summary != one.summary)
            });
            found.extend(failed(name, job));
            found.extend(delayed(view, name, job));
            let about = |finding: Finding| finding.about(Object::Job(name.to_owned()));
            report.problems.extend(found.into_iter().map(about));
            let hold = view.fleet.hold(name, view.now);
            report
                .notes
                .extend(hold.map(|hold| about(hold.note(&format!("Job {name}")))));
        }
    }
}

fn unreadable(fleet: &Fleet, name: &str, job: &JobRecord) -> Vec<Finding> {
    let unit = job.spec().and_then(|spec| fleet.unit_of_job(spec));
    let mut found =
        fleet.findings_that_block(&unit.map_or(Blocked::Job(name.to_owned()), Blocked::Unit));
    found.extend(fleet.revision_finding(Kind::Job, name));
    found
}

fn failed(name: &str, job: &JobRecord) -> Option<Finding> {
    let (run, outcome) = job.failure()?;
    let again = match run.trigger {
        Trigger::Apply => "`tofu apply`".to_owned(),
        Trigger::Schedule(_) | Trigger::Manual => format!("`homelabctl run {name}`"),
    };
    let help = format!(
        "Read `homelabctl logs {name}`. {}, and run {again}.",
        outcome.remedy()
    );
    let finding = match outcome {
        Outcome::NotStarted(reason) => Finding {
            reason: Some(reason.clone()),
            ..Finding::new(format!("Job {name} could not start"), help)
        },
        _ => Finding {
            reason: last_line(job, run.number),
            ..Finding::new(format!("Job {name} {outcome}"), help)
        },
    };
    Some(finding.since(run.ended_at()?))
}

/// Quotes the last output line of a run. The status page and the notifications recognize this wording and strip the
/// quote.
fn last_line(job: &JobRecord, run: u64) -> Option<String> {
    let output = job.output.as_ref().filter(|output| output.run == run)?;
    let line = printable(output.text.trim().lines().next_back()?);
    let line = String::from_iter(line.chars().take(LONGEST_QUOTE));
    Some(format!("run {run} has failed; its last output: {line}"))
}

fn delayed(view: &FleetView<'_>, name: &str, job: &JobRecord) -> Option<Finding> {
    let current = job.runs.current.as_ref();
    if let Some(member) = current.and_then(|run| run.offline_member(view)) {
        return Some(Finding::new(
            format!("Job {name} was running on {member}, which is offline"),
            format!(
                "No further run begins until {member} is back. If it is off, run `homelabctl fence-confirm {member}`."
            ),
        ));
    }
    job.spec()
        .filter(|spec| spec.schedule.is_some() && !view.fleet.is_job_paused(spec))?;
    if view.fleet.agent().is_none() {
        return Some(Finding::new(
            format!("Job {name} has a schedule, but the fleet has no agent"),
            "Add a `homelab_app` with `type = \"agent\"` and `replicas = \"per-node\"`.",
        ));
    }
    let time = job.time_after_current(view.in_zone);
    let time = time.filter(|time| view.now.since(*time) > MISSED_AFTER)?;
    let obstacle = obstacle(view, name, time);
    let finding = Finding {
        reason: obstacle.map(|obstacle| obstacle.reason().to_owned()),
        ..Finding::new(
            format!("Job {name} has missed a run"),
            "The agent runs the job once, as soon as it can.",
        )
    };
    Some(finding.since(time))
}

/// Returns advice on restoring the data that a job may have damaged when it failed during an apply.
pub fn way_back(spec: &JobSpec, fleet: &Fleet) -> Option<String> {
    let unit = fleet.unit_of_job(spec)?;
    fleet
        .protection(&unit)
        .filter(|one| !one.declines_snapshots())?;
    let point = before_upgrade(fleet.data_of(&unit)?).filter(|point| !point.is_incomplete)?;
    Some(format!(
        "If the job has damaged the data, run `homelabctl restore {} {}`.",
        unit.argument(),
        point.id
    ))
}

/// Returns the history events of a finished run. Successful scheduled runs get none, because they would crowd
/// everything else out of the history.
pub fn events(name: &str, run: &Run, at: Moment) -> Vec<Event> {
    let author = Author {
        name: run.by.clone(),
        at,
    };
    let event = |kind, text: String| author.event(kind, format!("job {name}"), text);
    let Some(outcome) = run.outcome().filter(|one| **one != Outcome::Abandoned) else {
        return Vec::new();
    };
    let ended = event(EventKind::Job, outcome.to_string());
    match run.trigger {
        Trigger::Apply => vec![ended.because("`tofu apply`")],
        Trigger::Manual => vec![ended.because("`homelabctl run`")],
        Trigger::Schedule(time) => {
            let late = (run.began_at.since(time) > MISSED_AFTER).then(|| {
                let text = format!(
                    "has missed its time, and was tried once, {} late",
                    in_seconds(run.began_at, time)
                );
                event(EventKind::Missed, text)
            });
            late.into_iter()
                .chain((!outcome.is_success()).then_some(ended))
                .collect()
        }
    }
}
