//! `homelabctl shutdown`: stops all apps until the next boot, and powers IncusOS off.

use core::time::Duration;

use clap::Args;
use domain_automation::shutdown::Plan;
use reconcile::cluster::Cluster;
use reconcile::context::Context;
use reconcile::context::deadline::Deadline;
use reconcile::{shutdown, snapshot};

use super::connection::Connection;
use super::steps::Steps;
use super::{Result, interruptible, text};

#[derive(Args)]
pub(crate) struct Shutdown {
    /// Start the apps again, and let the agent continue
    #[arg(long, conflicts_with_all = ["no_power_off", "dry_run"])]
    cancel: bool,
    /// Only stop the apps, also on IncusOS
    #[arg(long)]
    no_power_off: bool,
    /// Only print what the shutdown would do
    #[arg(long)]
    dry_run: bool,
    /// Don't ask for a confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(args: Shutdown) -> Result<String> {
    let cluster = args.connection.cluster()?;
    if args.cancel {
        return cancel(&cluster).await;
    }
    let snapshot = snapshot::read_basic(&cluster).await?;
    // A typo in the fleet project would otherwise power the members off under their running apps.
    super::check_app_or_job(&cluster, &snapshot.fleet, None)?;
    let plan = Plan::new(
        &snapshot.view(&cluster.project),
        &uninterrupted(&cluster).author(),
    );
    let mut powered = Vec::new();
    if !args.no_power_off {
        powered = shutdown::incusos_members(&cluster, &snapshot).await;
    }
    let mut others = snapshot.listing.machine_names();
    others.retain(|member| !powered.contains(member));
    text::print(plan.notices)?;
    text::print(naming("Then IncusOS powers these members off", &powered))?;
    text::print(naming(
        "The command doesn't power these members off",
        &others,
    ))?;
    if args.dry_run {
        return Ok("This was a dry run. Nothing was changed.".to_owned());
    }
    text::confirm("shutdown", args.yes)?;

    let (context, steps) = (
        interruptible(&cluster, Duration::MAX),
        Steps::begin("Stopping the apps"),
    );
    let mut faults = Box::pin(shutdown::prepare(&context)).await.map_err(|error| {
        format!("{}. Some apps may be stopped. Run the command again, or `homelabctl shutdown --cancel`", error.describe())
    })?;
    drop(steps);
    if context.deadline.stop.is_cancelled() {
        text::print([cancel(&cluster).await?])?;
        return Err("the shutdown was interrupted".into());
    }
    // An orderly end of the machine is still better than an empty battery.
    faults.extend(shutdown::power_off(&cluster, &powered).await?);
    let advice = naming(
        "Now shut these members down, for example with `systemctl poweroff`",
        &others,
    );
    if !faults.is_empty() {
        text::print(advice)?;
        return Err(format!(
            "the shutdown was not clean. {}",
            faults.join(" ").trim_end_matches('.')
        )
        .into());
    }
    let done = "The apps stay stopped until the next boot, or until you run `homelabctl shutdown --cancel`.";
    let lines = [
        Some(done.to_owned()),
        naming("These members are powering off", &powered),
        advice,
    ];
    Ok(text::wrap(lines.into_iter().flatten()))
}

async fn cancel(cluster: &Cluster) -> Result<String> {
    let _steps = Steps::begin("Starting the apps");
    let text = if Box::pin(shutdown::cancel(&uninterrupted(cluster))).await? {
        "The shutdown is cancelled, and the apps have started. `homelabctl status` shows when they are healthy."
    } else {
        "No shutdown is prepared. Nothing was changed."
    };
    Ok(text.to_owned())
}

fn uninterrupted(cluster: &Cluster) -> Context {
    Context::new(cluster, &Deadline::new(Default::default(), Duration::MAX))
}

fn naming(sentence: &str, members: &[String]) -> Option<String> {
    (!members.is_empty()).then(|| format!("{sentence}: {}.", members.join(", ")))
}
