//! `homelabctl ps`: one line for each app and each job.

mod jobs;

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use domain_automation::agent::report;
use domain_automation::usage::{AppUsage, Usage, cpu_percent, size};
use jiff::Timestamp;
use reconcile::snapshot;
use reconcile::usage::Meter;
use serde::Serialize;
use status::FleetStatus;
use status::model::{App, Job};

use super::connection::Connection;
use super::{Result, check_known, stack, text};
use crate::output;

/// Longer than Incus caches its metrics.
const SAMPLE_TIME: Duration = Duration::from_secs(10);
pub(super) const COLUMNS: [&str; 11] = [
    "Stack", "App", "State", "Image", "Member", "Endpoint", "Uptime", "Restarts", "CPU", "Memory",
    "Disk",
];

#[derive(Args)]
pub(crate) struct Ps {
    /// List only the apps of this stack
    #[arg(long, value_name = "NAME")]
    stack: Option<String>,
    /// Measure the CPU for ten seconds. Otherwise it is the average since the app's start
    #[arg(long)]
    sample: bool,
    /// List only the jobs
    #[arg(long, conflicts_with = "sample")]
    jobs: bool,
    /// Print a JSON list of the apps, or with --jobs of the jobs
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Serialize)]
pub(super) struct Row<'a> {
    #[serde(flatten)]
    pub(super) app: &'a App,
    #[serde(flatten)]
    pub(super) usage: AppUsage,
}

pub(super) async fn run(args: Ps) -> Result<String> {
    let cluster = args.connection.cluster()?;
    let snapshot = snapshot::read(&cluster).await?;
    check_known(&cluster, &snapshot.fleet, None)?;
    let only = args
        .stack
        .as_ref()
        .map(|name| stack::apps_of(&snapshot.fleet, name))
        .transpose()?;
    let (view, only) = (snapshot.view(&cluster.project), only.as_deref());
    if let Some(shutdown) = domain_fleet::store::shutdown::current(&view) {
        let finding = shutdown.finding();
        super::logs::note(&format!("{}. {}", finding.summary, finding.help));
    }
    // The tables lack an app or a job whose revision is unreadable.
    let revisions = snapshot.fleet.unreadable_revisions.values();
    for finding in revisions.cloned().chain(snapshot.fleet.blocking_findings()) {
        super::logs::note(&format!("{}. Run `homelabctl status`.", finding.summary));
    }
    let mut jobs = Job::list(&view, None);
    jobs.retain(|job| args.stack.is_none() || job.stack == args.stack);
    let job_table = jobs::table(&jobs, Timestamp::from_millisecond(view.now.0)?);
    if args.jobs {
        return Ok(if args.json {
            output::json(&jobs)?
        } else {
            job_table
        });
    }
    let (meter, mut first) = (Meter::new(&cluster, &view, only), Usage::default());
    if args.sample {
        first = meter.apps(&[], &first).await;
        tokio::time::sleep(SAMPLE_TIME).await;
    }
    let usage = meter.apps(&snapshot.stored_volumes, &first).await;
    let (status, sums) = (
        FleetStatus::new(&view, &report::for_apps(&view, only), String::new(), only),
        usage.by_app(),
    );
    let mut rows = Vec::from_iter(status.apps.iter().map(|app| Row {
        app,
        usage: sums.get(app.name.as_str()).copied().unwrap_or_default(),
    }));
    rows.sort_by_key(|row| (row.app.stack.is_none(), &row.app.stack));
    if args.json {
        return Ok(output::json(&rows)?);
    }
    let table = text::table(
        [COLUMNS.map(str::to_uppercase)]
            .into_iter()
            .chain(rows.iter().map(|row| row.cells(status.read_at)))
            .collect(),
    );
    Ok(if jobs.is_empty() {
        table
    } else {
        format!("{table}\n\n{job_table}")
    })
}

impl Row<'_> {
    /// Returns a text for each of [`COLUMNS`].
    pub(super) fn cells(&self, now: Timestamp) -> [String; COLUMNS.len()] {
        let Self { app, usage } = self;
        let members =
            BTreeSet::from_iter(app.workloads.iter().filter_map(|one| one.member.as_deref()));
        let replicas = (app.replicas > 1 || app.healthy_replicas == 0)
            .then(|| format!(" {}/{}", app.healthy_replicas, app.replicas));
        let more = (app.endpoints.len() > 1).then(|| format!(" +{}", app.endpoints.len() - 1));
        [
            app.stack.clone(),
            Some(app.name.clone()),
            Some(app.state.keyword().to_owned() + &replicas.unwrap_or_default()),
            Some(app.image.clone()),
            (!members.is_empty()).then(|| Vec::from_iter(members).join(",")),
            app.endpoints
                .first()
                .map(|first| first.address.clone() + &more.unwrap_or_default()),
            app.workloads
                .iter()
                .filter_map(|one| one.started_at)
                .max()
                .map(|start| age(start, now)),
            Some(
                app.workloads
                    .iter()
                    .map(|one| one.restarts)
                    .sum::<u32>()
                    .to_string(),
            ),
            usage.cpu_millicores.map(cpu_percent),
            usage.memory_bytes.map(size),
            usage.disk_bytes.map(size),
        ]
        .map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
    }
}

/// Rounds down to one unit.
fn age(since: Timestamp, now: Timestamp) -> String {
    let seconds = now.duration_since(since).as_secs().max(0);
    let (length, unit) = [(86_400, "d"), (3600, "h"), (60, "m")]
        .into_iter()
        .find(|(length, _)| seconds >= 2 * length)
        .unwrap_or((1, "s"));
    format!("{}{unit}", seconds / length)
}
