//! The lines of `homelabctl ps` for jobs.

use jiff::Timestamp;
use status::model::Job;

use super::age;
use crate::fleet::text;

const COLUMNS: [&str; 7] = [
    "STACK", "JOB", "STATE", "RUNS", "MEMBER", "LAST RUN", "NEXT RUN",
];

pub(super) fn table(jobs: &[Job], now: Timestamp) -> String {
    let cells = jobs.iter().map(|job| cells(job, now));
    text::table(
        [COLUMNS.map(str::to_owned)]
            .into_iter()
            .chain(cells)
            .collect(),
    )
}

fn cells(job: &Job, now: Timestamp) -> [String; COLUMNS.len()] {
    let code = job
        .exit_code
        .filter(|code| *code != 0)
        .map(|code| format!(" ({code})"));
    let next = |at| {
        if job.is_held {
            "on hold".to_owned()
        } else if at > now {
            format!("in {}", age(now, at))
        } else {
            "due".to_owned()
        }
    };
    let in_app = job.app.as_ref().map(|app| format!("in app {app}"));
    [
        job.stack.clone(),
        Some(job.name.clone()),
        Some(job.state.keyword().to_owned() + &code.unwrap_or_default()),
        job.image.clone().or(in_app),
        job.member.clone(),
        job.started_at.map(|at| format!("{} ago", age(at, now))),
        job.next_run.map(next),
    ]
    .map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
}
