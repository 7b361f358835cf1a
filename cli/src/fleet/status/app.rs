//! The details of `homelabctl status APP`.

use domain_automation::usage::Usage;
use domain_fleet::report::in_seconds;
use reconcile::cluster::Cluster;
use reconcile::logs;
use reconcile::snapshot::Snapshot;
use status::FleetStatus;

use crate::fleet::ps::{COLUMNS, Row};
use crate::output::plain;

const CRASH_LINES: usize = 15;

/// Describes the only app of `status`.
pub(super) async fn describe(
    cluster: &Cluster,
    snapshot: &Snapshot,
    status: &FleetStatus,
    usage: &Usage,
) -> Option<String> {
    let app = status.apps.first()?;
    let row = Row {
        app,
        usage: usage.by_app().remove(app.name.as_str()).unwrap_or_default(),
    };
    let cells = COLUMNS
        .into_iter()
        .zip(row.cells(status.read_at))
        .filter(|(name, cell)| !["App", "Endpoint", "Member"].contains(name) && cell != "-");
    let endpoints = app
        .endpoints
        .iter()
        .map(|one| ("Endpoint", one.url.as_ref().unwrap_or(&one.address).clone()));
    let (record, observation) = (snapshot.fleet.app(&app.name), snapshot.app(&app.name));
    let workloads = observation.workloads.iter().map(|one| {
        (
            "Workload",
            format!(
                "{}: {}, {}",
                one.name_and_member(),
                one.status.word(),
                one.image
            ),
        )
    });
    let volumes = observation
        .volumes
        .iter()
        .map(|one| ("Volume", format!("{}/{}", one.pool, one.name)));
    let pending = record
        .pending()
        .map(|spec| ("At start", spec.image.reference.as_str().to_owned()));
    let mut lines = Vec::from_iter(
        cells
            .chain(pending)
            .chain(endpoints)
            .chain(workloads)
            .chain(volumes)
            .map(|(name, text)| format!("  {:10}{text}", format!("{name}:"))),
    );
    match logs::last_crash(cluster, &record, &observation).await {
        Ok(None) => {}
        Ok(Some((crash, output))) => {
            let exit = crash
                .exit
                .map(|exit| format!(" with {exit}"))
                .unwrap_or_default();
            let quote = if output.is_empty() {
                "No log has its output."
            } else {
                "Its last lines:"
            };
            lines.extend([
                String::new(),
                format!(
                    "Last crash: {} ended{exit}, {} ago. {quote}",
                    crash.workload,
                    in_seconds(snapshot.at, crash.at)
                ),
            ]);
            lines.extend(
                output
                    .lines()
                    .skip(output.lines().count().saturating_sub(CRASH_LINES))
                    .map(|line| format!("  {line}")),
            );
        }
        Err(error) => lines.push(format!(
            "The last crash can't be read: {}.",
            error.describe()
        )),
    }
    Some(Vec::from_iter(lines.iter().map(|line| plain(line))).join("\n"))
}
