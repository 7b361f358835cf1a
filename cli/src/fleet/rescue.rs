//! `homelabctl delete-rescue`.

use clap::Args;
use domain_protection::rescue::{Request, Rescue};
use reconcile::moves::TIMEOUT;
use reconcile::protection::rescue;

use super::connection::Connection;
use super::{Result, interruptible, text};

#[derive(Args)]
pub(crate) struct DeleteRescue {
    /// The rescue volumes, as `homelabctl status` names them. The id of a rescue in `homelabctl snapshots` stands for all its volumes
    #[arg(required = true, value_name = "VOLUME")]
    volumes: Vec<String>,
    /// The member of the volumes, if several have one with that name
    #[arg(long, value_name = "NAME")]
    member: Option<String>,
    /// Also delete a volume that may have the last data of its app
    #[arg(long)]
    force: bool,
    /// Don't ask first
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(args: DeleteRescue) -> Result<String> {
    let cluster = args.connection.cluster()?;
    let request = Request {
        names: args.volumes,
        member: args.member,
        is_forced: args.force,
    };
    let mut lines = Vec::new();
    for Rescue {
        volume,
        unit,
        origin,
        risk,
    } in rescue::plan(&cluster, &request).await?
    {
        lines.push(format!(
            "This deletes {}/{}, which has earlier data of volume {origin} of {unit}.",
            volume.pool, volume.name
        ));
        let snapshots = rescue::snapshots(&cluster, &volume).await?;
        if !snapshots.is_empty() {
            lines.push(format!(
                "Its snapshots go with it: {}.",
                snapshots.join(", ")
            ));
        }
        lines.extend(risk.map(|risk| format!("That may be the last data, because {risk}.")));
    }
    lines.push("You can't undo that.".to_owned());
    text::print(lines)?;
    text::confirm("delete", args.yes)?;
    rescue::delete(&interruptible(&cluster, TIMEOUT), &request).await?;
    Ok(format!("Deleted {}.", request.names.join(", ")))
}
