//! `homelabctl delete-rescue`.

use clap::Args;
use domain_protection::rescue::{Request, Rescue};
use reconcile::cluster::Cluster;
use reconcile::protection::moves::TIMEOUT;
use reconcile::protection::rescue;

use super::connection::Connection;
use super::{Result, interruptible, text};

#[derive(Args)]
pub(crate) struct DeleteRescue {
    /// The rescue volumes, as `homelabctl status` names them. The id of a rescue or a retired set in `homelabctl snapshots` stands for all its volumes
    #[arg(required_unless_present = "outage", value_name = "VOLUME")]
    volumes: Vec<String>,
    /// Delete all rescue volumes that failovers have left on this member. Those that must stay don't keep the others
    #[arg(long, value_name = "MEMBER", conflicts_with_all = ["volumes", "member"])]
    outage: Option<String>,
    /// The member of the volumes, if several have one with that name
    #[arg(long, value_name = "NAME")]
    member: Option<String>,
    /// Also delete a volume that may have the last data of its app
    #[arg(long)]
    force: bool,
    /// Only print what the command would delete
    #[arg(long)]
    dry_run: bool,
    /// Don't ask first
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(args: DeleteRescue) -> Result<String> {
    let cluster = args.connection.cluster()?;
    let mut request = Request {
        names: args.volumes,
        member: args.member,
        is_forced: args.force,
    };
    let (rescues, refusals) = match args.outage {
        Some(member) => {
            let (rescues, refusals) = rescue::plan_outage(&cluster, &member, args.force).await?;
            // A volume that appears while the person is reading stays.
            request.names = rescues.iter().map(|one| one.volume.name.clone()).collect();
            request.member = Some(member);
            (rescues, refusals)
        }
        None => (rescue::plan(&cluster, &request).await?, Vec::new()),
    };
    if rescues.is_empty() {
        return Err(format!("{}. Nothing was deleted", refusals.join("; ")).into());
    }
    let mut lines = describe(&cluster, rescues).await?;
    lines.push("You can't undo that.".to_owned());
    lines.extend(refusals.iter().map(|why| format!("This stays: {why}.")));
    text::print(lines)?;
    if args.dry_run {
        return Ok("This was a dry run. Nothing was changed.".to_owned());
    }
    text::confirm("delete", args.yes)?;
    rescue::delete(&interruptible(&cluster, TIMEOUT), &request).await?;
    let deleted = format!("Deleted {}.", request.names.join(", "));
    if refusals.is_empty() {
        return Ok(deleted);
    }
    text::print([deleted])?;
    Err(format!("not all volumes were deleted: {}", refusals.join("; ")).into())
}

async fn describe(cluster: &Cluster, rescues: Vec<Rescue>) -> Result<Vec<String>> {
    let mut lines = Vec::new();
    for Rescue {
        volume,
        unit,
        origin,
        risk,
    } in rescues
    {
        lines.push(format!(
            "This deletes {}/{}, which has earlier data of volume {origin} of {unit}.",
            volume.pool, volume.name
        ));
        let snapshots = rescue::snapshots(cluster, &volume).await?;
        if !snapshots.is_empty() {
            lines.push(format!(
                "Its snapshots go with it: {}.",
                snapshots.join(", ")
            ));
        }
        lines.extend(risk.map(|risk| format!("That may be the last data, because {risk}.")));
    }
    Ok(lines)
}
