//! `homelabctl logs`: prints the output of an app or a stack. With `--follow`, it continues across rollouts.

mod console;
mod job;
mod printer;
mod sources;

use std::io;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use domain_fleet::store::Progress;
use domain_fleet::unit::Unit;
use domain_spec::value::duration;
use domain_spec::value::moment::Moment;
use jiff::tz::TimeZone;
use reconcile::cluster::Cluster;
use reconcile::{clock, snapshot};

use super::connection::Connection;
use super::replica::Selection;
use super::{Apps, Result};
pub(super) use job::JobOutput;
pub(super) use printer::note;
use printer::{Filter, Printer};
use sources::Sources;

/// How often `--follow` reads. Short enough to get the last lines of a console before a rollout deletes its workload.
const READ_INTERVAL: Duration = Duration::from_millis(250);
/// The number of reads after which `--follow` lists the workloads again.
const READS_PER_REFRESH: usize = 4;

#[derive(Args)]
pub(crate) struct Logs {
    #[command(flatten)]
    apps: Apps,
    /// Select only this replica: its number, counted from 0, or the name of its member for a per-node app
    #[arg(long, value_name = "REPLICA", conflicts_with = "stack")]
    replica: Option<String>,
    /// Keep printing new lines, also across rollouts, until Ctrl-C
    #[arg(short, long)]
    follow: bool,
    /// Begin with the last LINES lines of each replica
    #[arg(short = 'n', long, value_name = "LINES")]
    tail: Option<usize>,
    /// Leave out older lines: a duration such as 2h, or a time such as 2026-12-30T08:00+01:00. Without an offset it is in UTC
    #[arg(long, value_name = "TIME", value_parser = parse_since)]
    since: Option<Moment>,
    /// Print the time of each line, in UTC
    #[arg(short, long)]
    timestamps: bool,
    /// Print this run of a job, by its id in `homelabctl history --runs`
    #[arg(long, value_name = "ID", conflicts_with_all = ["follow", "stack"])]
    run: Option<u64>,
    /// Also read a console while a rollout checks its workload. If that rollout fails, its error will lack the lines
    /// you read
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    connection: Connection,
}

fn parse_since(text: &str) -> Result<Moment, &'static str> {
    let ago = || {
        Some(Moment(
            clock::now().0 - i64::try_from(duration::parse(text).ok()?.as_millis()).ok()?,
        ))
    };
    let in_utc = || {
        Some(Moment(
            text.parse::<jiff::civil::DateTime>()
                .ok()?
                .to_zoned_datetime(TimeZone::UTC)
                .ok()?
                .timestamp()
                .as_millisecond(),
        ))
    };
    clock::parse(text)
        .or_else(ago)
        .or_else(in_utc)
        .ok_or("expected a duration such as 90m or 2d, or a time such as 2026-12-30T08:00")
}

pub(super) async fn run(logs: Logs) -> Result<ExitCode> {
    match Box::pin(print(logs)).await {
        // The reader of our output, such as `head`, has closed the pipe.
        Err(error)
            if error.downcast_ref().map(io::Error::kind) == Some(io::ErrorKind::BrokenPipe) =>
        {
            Ok(ExitCode::SUCCESS)
        }
        result => result,
    }
}

async fn print(logs: Logs) -> Result<ExitCode> {
    let cluster = logs.connection.clone().cluster()?;
    let mut snapshot = snapshot::read_basic(&cluster).await?;
    if let Unit::App(name) = logs.apps.unit()
        && snapshot.fleet.has_job(&name)
    {
        return print_job(&logs, &cluster, &name).await;
    }
    let apps = super::apps::resolve(&cluster, &snapshot.fleet, &logs.apps.unit())?;
    if logs.run.is_some() {
        return Err("an app has no runs. Leave out --run, or name a job".into());
    }
    let selections = Vec::from_iter(apps.iter().map(|app| Selection {
        app: app.clone(),
        replica: logs.replica.clone(),
    }));
    for selection in &selections {
        selection.check(&cluster, &snapshot)?;
    }
    let mut printer = Printer::new(logs.timestamps);
    let mut sources = Sources::new(&cluster, selections.clone(), logs.force);
    sources.refresh(&snapshot).await;
    let failed = sources.failed_outputs(&snapshot);
    if let ([only], false, []) = (&selections[..], logs.follow, &failed[..]) {
        only.existing(&cluster, &snapshot)?;
    }
    if logs.timestamps || logs.since.is_some() {
        sources.note_missing_times(&snapshot);
    }
    let mut entries = sources.read(!logs.follow).await;
    entries.extend(failed);
    printer.print(
        entries,
        Filter {
            since: logs.since,
            tail: logs.tail,
        },
    )?;
    if !logs.follow {
        return Ok(if sources.is_complete {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        });
    }
    while apps
        .iter()
        .any(|app| snapshot.fleet.app(app).progress() != Progress::Gone)
    {
        for _ in 0..READS_PER_REFRESH {
            tokio::time::sleep(READ_INTERVAL).await;
            printer.print(
                sources.read(false).await,
                Filter {
                    since: logs.since,
                    tail: None,
                },
            )?;
        }
        match snapshot::read_basic(&cluster).await {
            Ok(new) => snapshot = new,
            Err(error) => sources.note(format!("{error}. Trying again.")),
        }
        sources.refresh(&snapshot).await;
    }
    sources.note(format!("app {} was destroyed.", apps.join(", ")));
    Ok(ExitCode::SUCCESS)
}

async fn print_job(logs: &Logs, cluster: &Cluster, name: &str) -> Result<ExitCode> {
    if logs.timestamps || logs.since.is_some() || logs.replica.is_some() {
        return Err("a job has no replicas, and its output has no times. Leave out --replica, --since and --timestamps".into());
    }
    if let Some(number) = logs.run
        && job::print_ended(cluster, name, number, logs.tail).await?
    {
        return Ok(ExitCode::SUCCESS);
    }
    let (mut output, mut tail, mut reported) = (JobOutput::new(name), logs.tail, None);
    while let Some(job) = output.print(cluster, tail.take()).await? {
        let last = job
            .runs
            .last
            .as_ref()
            .filter(|_| job.runs.current.is_none());
        if let Some(run) = last
            && reported.replace(run.number) != Some(run.number)
        {
            job::note_outcome(name, run)?;
        }
        if !logs.follow {
            if let Some(run) = &job.runs.current {
                note(&format!("run {} of job {name} has not ended.", run.number));
            } else if job.runs.last.is_none() {
                note(&format!("job {name} has not run yet."));
            }
            return Ok(ExitCode::SUCCESS);
        }
        tokio::time::sleep(READ_INTERVAL * 4).await;
    }
    note(&format!("job {name} was destroyed."));
    Ok(ExitCode::SUCCESS)
}
