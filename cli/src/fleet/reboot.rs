//! `homelabctl reboot`: reboots members one at a time.

use core::time::Duration;

use clap::Args;
use domain::app::observation::Status;
use reconcile::observe::snapshot::{self, Snapshot};
use reconcile::reboot;
use serde_json::json;

use super::connection::Connection;
use super::steps::Steps;
use super::{Result, interruptible, text};
use crate::output;

#[derive(Args)]
pub(crate) struct Reboot {
    /// The members to reboot, in this order
    #[arg(required_unless_present = "all", conflicts_with = "all")]
    members: Vec<String>,
    /// Reboot all members
    #[arg(long)]
    all: bool,
    /// Only print what the reboot would do
    #[arg(long)]
    dry_run: bool,
    /// Print the dry run as a JSON object
    #[arg(long, requires = "dry_run")]
    json: bool,
    /// Don't ask for a confirmation
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(args: Reboot) -> Result<String> {
    let cluster = args.connection.cluster()?;
    let snapshot = snapshot::read(&cluster).await?;
    let known = snapshot.listing.machine_names();
    if let Some(unknown) = args.members.iter().find(|name| !known.contains(name)) {
        return Err(format!(
            "the cluster has no member {unknown:?}. Its members are: {}",
            known.join(", ")
        )
        .into());
    }
    let members = if args.all { known } else { args.members };
    reboot::check(&cluster, &snapshot)?;
    if args.json {
        let object = |member: &String| {
            let apps = interrupted_apps(&snapshot, &cluster.project, member);
            let moved = moved_apps(&snapshot, &cluster.project, member);
            json!({ "name": member, "interrupted_apps": apps, "moved_apps": moved })
        };
        return Ok(output::json(
            &json!({ "members": Vec::from_iter(members.iter().map(object)) }),
        )?);
    }
    let lines = members.iter().map(|member| {
        let sentence = |text: &str, apps: Vec<String>| match apps.as_slice() {
            [] => String::new(),
            apps => format!(" {text}: {}.", apps.join(", ")),
        };
        let moved = sentence(
            "These apps first move to their standby, and stop briefly",
            moved_apps(&snapshot, &cluster.project, member),
        );
        let interrupted = sentence(
            "These apps run only there, and are down meanwhile",
            interrupted_apps(&snapshot, &cluster.project, member),
        );
        format!("Reboot {member}.{moved}{interrupted}")
    });
    text::print(lines)?;
    if args.dry_run {
        return Ok("This was a dry run. Nothing was changed.".to_owned());
    }
    text::confirm("reboot", args.yes)?;
    let steps = Steps::begin(&format!("Rebooting {}", members.join(", ")));
    reboot::run(
        &interruptible(&cluster, Duration::MAX),
        members.clone(),
        &|activity| steps.show(activity),
    )
    .await?;
    Ok(format!(
        "Rebooted {}. All apps are healthy.",
        members.join(", ")
    ))
}

/// Returns the apps that move off `member` before it reboots.
fn moved_apps(snapshot: &Snapshot, project: &str, member: &str) -> Vec<String> {
    let units = domain::reboot::leaving(&snapshot.view(project), member);
    let apps = units.iter().flat_map(|unit| unit.apps(&snapshot.fleet));
    apps.collect()
}

/// Returns the apps that stay on `member`, and have no running workload elsewhere.
fn interrupted_apps(snapshot: &Snapshot, project: &str, member: &str) -> Vec<String> {
    let view = snapshot.view(project);
    let only_there = view.apps.iter().filter(|(_, seen)| {
        let mut running = seen
            .workloads
            .iter()
            .filter(|one| one.status == Status::Running)
            .peekable();
        running.peek().is_some()
            && running.all(|one| one.member.as_deref().is_none_or(|name| name == member))
    });
    let moved = moved_apps(snapshot, project, member);
    let names = only_there.map(|(app, _)| (*app).to_owned());
    names.filter(|app| !moved.contains(app)).collect()
}
