//! `homelabctl status`: reads the cluster, and prints the report as text or as JSON.

mod app;
pub(super) mod format;
mod waits;
mod watch;

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use domain_automation::agent::report;
use domain_automation::usage::{Usage, forecast};
use domain_devices::report::DeviceView;
use domain_fleet::report::Report;
use domain_fleet::unit::Unit;
use domain_spec::value::duration;
use domain_spec::value::moment::Moment;
use reconcile::cluster::Cluster;
use reconcile::snapshot::Snapshot;
use reconcile::usage::Meter;
use status::FleetStatus;

use super::connection::Connection;
use super::{Result, stack};
use crate::output::{self, Palette};

/// The exit code if the cluster differs from the declarations.
pub(super) const NOT_AS_DECLARED: u8 = 2;

#[derive(Args)]
pub(crate) struct Status {
    #[command(flatten)]
    scope: Scope,
    /// Print a JSON object, which also lists members, apps, running changes, copies, backups and the history
    #[arg(long)]
    json: bool,
    /// Keep showing the status and what each rollout waits for, until Ctrl-C. It also waits for a cluster that doesn't
    /// answer, and for the first apply. A pipe or a file gets the status only when it has changed. With --json, each
    /// change is one line
    #[arg(long)]
    watch: bool,
    /// The pause between two reads of --watch
    #[arg(long, value_name = "TIME", default_value = "2s", requires = "watch", value_parser = interval)]
    interval: Duration,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Args)]
struct Scope {
    /// Show this app in full, with its last crash
    app: Option<String>,
    /// Report only on this stack and its apps
    #[arg(long, value_name = "NAME", conflicts_with = "app")]
    stack: Option<String>,
}

/// The result of one read of the cluster.
#[derive(Clone)]
struct Reading {
    report: Report,
    status: FleetStatus,
    at: Moment,
}

pub(super) fn interval(text: &str) -> Result<Duration, String> {
    match duration::parse(text) {
        Ok(time) if time < Duration::from_secs(1) => Err("the shortest interval is 1s".to_owned()),
        parsed => parsed.map_err(|error| error.to_string()),
    }
}

pub(super) async fn run(args: Status) -> Result<ExitCode> {
    let cluster = args.connection.cluster()?;
    if args.watch {
        watch::run(&cluster, &args.scope, args.json, args.interval).await?;
        return Ok(ExitCode::SUCCESS);
    }
    let snapshot = reconcile::status::read(&cluster).await.map_err(explain)?;
    let mut reading = args.scope.select(&cluster, &snapshot).await?;
    let usage = reading
        .add_forecasts(&cluster, &snapshot, &args.scope)
        .await;
    let mut parts = vec![if args.json {
        output::json(&reading.status)?
    } else {
        reading.text()
    }];
    if args.scope.app.is_some() && !args.json {
        parts.extend(app::describe(&cluster, &snapshot, &reading.status, &usage).await);
    }
    writeln!(io::stdout(), "{}", parts.join("\n\n"))?;
    Ok(if reading.report.problems.is_empty() {
        ExitCode::SUCCESS
    } else {
        NOT_AS_DECLARED.into()
    })
}

/// Adds the next step to the error of a cluster without a quorum.
fn explain(error: reconcile::error::Error) -> Box<dyn std::error::Error> {
    match &error {
        reconcile::error::Error::Incus(cause) if cause.is_unreachable() && !cause.may_be_no_cluster() => format!(
            "{}\nThe cluster needs more than half of its members. Switch them on. Until then, apps with `failover = \"auto\"` \
             are cut off, unless you run `homelabctl release-leases MEMBER`",
            error.describe()
        )
        .into(),
        _ => error.into(),
    }
}

impl Scope {
    /// Fails if the fleet doesn't have the app or the stack.
    async fn select(&self, cluster: &Cluster, snapshot: &Snapshot) -> Result<Reading> {
        let (view, app) = (snapshot.view(&cluster.project), self.app.as_deref());
        let (mut report, subject, unit, apps) = match &self.stack {
            Some(stack) => (
                stack::report(cluster, snapshot, stack)?,
                Some(format!("Stack {stack}")),
                Some(Unit::Stack(stack.clone())),
                Some(Vec::from_iter(
                    snapshot.fleet.apps_of(stack).map(|(app, _)| app),
                )),
            ),
            None => {
                super::check_app_or_job(cluster, &snapshot.fleet, app)?;
                let unit = |app: &str| {
                    let spec = snapshot
                        .fleet
                        .apps
                        .get(app)
                        .and_then(|record| record.spec());
                    spec.map_or_else(|| Unit::App(app.to_owned()), Unit::of)
                };
                (
                    report::for_fleet(&view, app),
                    app.map(|app| {
                        format!(
                            "{} {app}",
                            if snapshot.fleet.has_job(app) {
                                "Job"
                            } else {
                                "App"
                            }
                        )
                    }),
                    app.map(unit),
                    app.map(|app| vec![app]),
                )
            }
        };
        domain_protection::report::add(
            &mut report,
            &view,
            &snapshot.volume_findings(&cluster.project),
            unit.as_ref(),
        );
        let meter = Meter::new(cluster, &view, apps.as_deref());
        report
            .problems
            .extend(Box::pin(meter.failed_pools(&snapshot.stored_volumes)).await);
        if subject.is_none() {
            // The rest of the status is useful without them.
            let certificates = reconcile::trust::certificates(cluster)
                .await
                .unwrap_or_default();
            report
                .notes
                .extend(certificates.iter().filter_map(|one| one.check(snapshot.at)));
        }
        let devices = self.devices().await;
        domain_devices::report::add(&mut report, &devices);
        let summary = report.summary(subject.as_deref());
        let mut status = FleetStatus {
            devices: devices.iter().flatten().map(Into::into).collect(),
            ..FleetStatus::new(&view, &report, summary, apps.as_deref())
        };
        waits::add(&mut status, cluster, &view).await;
        Ok(Reading {
            status,
            report,
            at: snapshot.at,
        })
    }

    /// Returns the devices, if the status is about the whole fleet and the user has named a NATS server.
    async fn devices(&self) -> Result<Vec<DeviceView>, String> {
        #[cfg(unix)]
        if self.app.is_none() && self.stack.is_none() && super::nats_server::is_configured() {
            return super::nats_server::devices()
                .await
                .map_err(|error| error.to_string());
        }
        Ok(Vec::new())
    }
}

impl Reading {
    /// Measures the use of resources, which would be too much work for each read of `--watch`.
    async fn add_forecasts(
        &mut self,
        cluster: &Cluster,
        snapshot: &Snapshot,
        scope: &Scope,
    ) -> Usage {
        let apps = Vec::from_iter(self.status.apps.iter().map(|app| app.name.as_str()));
        let only = scope
            .app
            .as_ref()
            .or(scope.stack.as_ref())
            .map(|_| &apps[..]);
        let usage = Meter::new(cluster, &snapshot.view(&cluster.project), only)
            .all(&snapshot.stored_volumes, &Usage::default())
            .await;
        let notes = forecast::notes(&usage);
        self.status.notes.extend(notes.iter().map(Into::into));
        self.report.notes.extend(notes);
        usage
    }

    fn text(&self) -> String {
        let text = format::text(
            &self.report,
            &self.status.summary,
            self.at,
            &Palette::stdout(),
        );
        // The waits follow the summary, because a small terminal shows only the first lines.
        let mut lines = Vec::from_iter(text.lines().map(str::to_owned));
        lines.splice(1..1, waits::lines(&self.status));
        lines.join("\n")
    }
}
