//! `homelabctl reboot`: reboots members one at a time.

use core::time::Duration;

use clap::Args;
use domain_automation::maintenance::{MemberWork, only_on};
use reconcile::{reboot, snapshot};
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
    #[arg(short, long)]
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
    let view = snapshot.view(&cluster.project);
    let effects =
        |member: &str| MemberWork::Reboot.describe(&view, &snapshot.stored_volumes, member);
    if args.json {
        let object = |member: &String| {
            let units = domain_automation::reboot::leaving(&view, member);
            let moved = Vec::from_iter(units.iter().flat_map(|unit| unit.apps(view.fleet)));
            let mut apps = only_on(&view, member);
            apps.retain(|app| !moved.contains(app));
            json!({ "name": member, "interrupted_apps": apps, "moved_apps": moved, "effects": effects(member) })
        };
        return Ok(output::json(
            &json!({ "members": Vec::from_iter(members.iter().map(object)) }),
        )?);
    }
    let lines = members.iter().flat_map(|member| {
        let details = effects(member).into_iter().map(|line| format!("  {line}"));
        [format!("Reboot {member}.")].into_iter().chain(details)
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
