//! `homelabctl history --runs`: lists the last runs of jobs and backups.

use domain_automation::agent::report;
use domain_spec::value::duration;
use domain_spec::value::output::printable;
use reconcile::cluster::Cluster;
use reconcile::snapshot;
use serde::Serialize;
use status::FleetStatus;
use status::model::Run;

use crate::fleet::{Result, check_app_or_job, text};
use crate::output;

const COLUMNS: [&str; 7] = ["STARTED", "OF", "ID", "RESULT", "TOOK", "MEMBER", "REASON"];

#[derive(Serialize)]
struct Row<'a> {
    /// `job` or `backup`.
    kind: &'static str,
    /// Such as `job dump`, or `stack wiki` for its backup.
    object: String,
    #[serde(flatten)]
    run: &'a Run,
}

pub(super) async fn list(cluster: &Cluster, name: Option<&str>, is_json: bool) -> Result<String> {
    let snapshot = snapshot::read_basic(cluster).await?;
    check_app_or_job(cluster, &snapshot.fleet, name)?;
    let (view, only) = (snapshot.view(&cluster.project), name.map(|name| [name]));
    let only = only.as_ref().map(|only| &only[..]);
    let status = FleetStatus::new(&view, &report::for_apps(&view, only), String::new(), only);
    let of_jobs = (status.jobs.iter()).map(|job| ("job", format!("job {}", job.name), &job.runs));
    let of_backups = (status.backups.iter()).map(|one| ("backup", one.object.clone(), &one.runs));
    let mut rows = Vec::new();
    for (kind, object, runs) in of_jobs.chain(of_backups) {
        rows.extend(runs.iter().rev().map(|run| Row {
            kind,
            object: object.clone(),
            run,
        }));
    }
    rows.sort_by_key(|row| row.run.started_at);
    if is_json {
        return Ok(output::json(&rows)?);
    }
    if rows.is_empty() {
        return Ok("No run of a job or a backup is on record.".to_owned());
    }
    let head = [COLUMNS.map(str::to_owned)].into_iter();
    Ok(text::table(
        head.chain(rows.iter().map(Row::cells)).collect(),
    ))
}

impl Row<'_> {
    fn cells(&self) -> [String; COLUMNS.len()] {
        let Self { kind, object, run } = self;
        let took = |end: jiff::Timestamp| end.duration_since(run.started_at).unsigned_abs();
        let first_line = |reason: &str| Some(printable(reason.lines().next()?));
        [
            Some(run.started_at.to_string()),
            Some(match *kind {
                "backup" => format!("backup of {object}"),
                _ => object.clone(),
            }),
            run.id.clone(),
            Some(run.result.keyword().to_owned()),
            run.ended_at.map(|end| duration::format(took(end))),
            run.member.clone(),
            run.reason.as_deref().and_then(first_line),
        ]
        .map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
    }
}
