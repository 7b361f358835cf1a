//! The lines of `homelabctl ps` for jobs.

use domain_fleet::job::JobRecord;
use domain_fleet::job::record::Outcome;
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_spec::job::{Action, JobSpec};
use domain_spec::value::moment::Moment;
use jiff::Timestamp;
use serde::Serialize;

use super::age;
use crate::fleet::text;

const COLUMNS: [&str; 7] = [
    "STACK", "JOB", "STATE", "RUNS", "MEMBER", "LAST RUN", "NEXT RUN",
];

#[derive(Serialize)]
pub(super) struct Row<'a> {
    name: &'a str,
    stack: Option<String>,
    /// `new`, `running`, `succeeded` or `failed`; `unknown` if the record of the runs is unreadable.
    state: &'static str,
    image: Option<&'a str>,
    /// The app in which the command runs.
    app: Option<&'a str>,
    schedule: Option<&'a str>,
    timezone: Option<&'a str>,
    /// Of the running run, or else of the last one.
    member: Option<&'a str>,
    started_at: Option<Timestamp>,
    ended_at: Option<Timestamp>,
    exit_code: Option<u8>,
    next_run: Option<Timestamp>,
    is_held: bool,
}

/// Returns the jobs of the fleet, or of one stack.
pub(super) fn rows<'a>(view: &FleetView<'a>, stack: Option<&str>) -> Vec<Row<'a>> {
    let jobs = view.fleet.live_jobs();
    let all = jobs.filter_map(|(_, job)| Some(Row::new(view, job, job.spec()?)));
    all.filter(|row| stack.is_none() || row.stack.as_deref() == stack)
        .collect()
}

pub(super) fn table(rows: &[Row<'_>], now: Timestamp) -> String {
    let cells = rows.iter().map(|row| row.cells(now));
    text::table(
        [COLUMNS.map(str::to_owned)]
            .into_iter()
            .chain(cells)
            .collect(),
    )
}

impl<'a> Row<'a> {
    fn new(view: &FleetView<'_>, job: &'a JobRecord, spec: &'a JobSpec) -> Self {
        let time = |at: Moment| Timestamp::from_second(at.0 / 1000).ok();
        let run = job.runs.current.as_ref().or(job.runs.last.as_ref());
        let outcome = run.and_then(|run| run.outcome());
        Self {
            name: &spec.name,
            stack: match view.fleet.unit_of_job(spec) {
                Some(Unit::Stack(name)) => Some(name),
                _ => None,
            },
            state: match outcome {
                _ if job.runs.current.is_some() => "running",
                None if job.unread.is_some() => "unknown",
                None => "new",
                Some(outcome) if outcome.is_success() => "succeeded",
                Some(_) => "failed",
            },
            image: spec.container().map(|spec| spec.image.reference.as_str()),
            app: match &spec.action {
                Action::Exec(exec) => Some(&exec.app),
                Action::Container(_) => None,
            },
            schedule: spec.schedule.as_ref().map(|one| one.cron.as_str()),
            timezone: spec.schedule.as_ref().map(|one| one.timezone.as_str()),
            member: run.and_then(|run| run.member.as_deref()),
            started_at: run.and_then(|run| time(run.started_at.unwrap_or(run.began_at))),
            ended_at: run.and_then(|run| time(run.ended_at()?)),
            exit_code: match outcome {
                Some(Outcome::Exited(exit)) => Some(exit.code),
                _ => None,
            },
            next_run: job.time_after_current(view.in_zone).and_then(time),
            is_held: view.fleet.hold(&spec.name, view.now).is_some(),
        }
    }

    fn cells(&self, now: Timestamp) -> [String; COLUMNS.len()] {
        let code = self
            .exit_code
            .filter(|code| *code != 0)
            .map(|code| format!(" ({code})"));
        let next = |at| {
            if self.is_held {
                "on hold".to_owned()
            } else if at > now {
                format!("in {}", age(now, at))
            } else {
                "due".to_owned()
            }
        };
        [
            self.stack.clone(),
            Some(self.name.to_owned()),
            Some(self.state.to_owned() + &code.unwrap_or_default()),
            self.image
                .map(str::to_owned)
                .or(self.app.map(|app| format!("in app {app}"))),
            self.member.map(str::to_owned),
            self.started_at.map(|at| format!("{} ago", age(at, now))),
            self.next_run.map(next),
        ]
        .map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
    }
}
