//! `homelabctl uninstall`: lists what a `tofu destroy` has left in Incus, and deletes it after a confirmation.

use std::mem;
use std::time::Duration;

use clap::Args;
use domain_automation::uninstall::Leftovers;
use domain_fleet::volume_copy::StoredVolume;
use reconcile::uninstall;

use super::connection::Connection;
use super::{Result, interruptible, text};

#[derive(Args)]
pub(crate) struct Uninstall {
    /// Also delete the volumes of apps and stacks, with their snapshots, copies and rescue volumes. Backups stay
    #[arg(long)]
    delete_data: bool,
    /// Only print what the command would delete
    #[arg(long)]
    dry_run: bool,
    /// Don't ask for a confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(args: Uninstall) -> Result<String> {
    let cluster = args.connection.cluster()?;
    let find = async || -> Result<_> {
        let mut found = uninstall::find(&cluster).await?;
        let kept = if args.delete_data {
            Vec::new()
        } else {
            mem::take(&mut found.data)
        };
        Ok((found, kept))
    };
    let (found, kept) = find().await?;
    text::print(
        describe(&found).chain(
            kept.iter()
                .map(|one| format!("Keep the data in {}.", name(one))),
        ),
    )?;
    if args.dry_run {
        return Ok("This was a dry run. Nothing was changed.".to_owned());
    }
    if found != Leftovers::default() {
        text::confirm(
            if found.data.is_empty() {
                "uninstall"
            } else {
                "delete-data"
            },
            args.yes,
        )?;
        // An apply may have run while the command waited for the answer.
        if find().await?.0 != found {
            return Err("nothing was deleted, because the cluster has changed meanwhile. Run the command again".into());
        }
        uninstall::delete(&interruptible(&cluster, Duration::MAX), &found).await?;
    }
    Ok(if kept.is_empty() {
        "Incus has nothing left of this fleet."
    } else {
        "Only the data is left. `homelabctl uninstall --delete-data` deletes it."
    }
    .to_owned())
}

fn describe(found: &Leftovers) -> impl Iterator<Item = String> {
    let mut objects = Vec::from_iter(
        found
            .instances
            .iter()
            .map(|name| format!("instance {name}")),
    );
    objects.extend(found.firewalls.iter().map(|member| {
        let machine = member.as_deref().unwrap_or("the server");
        format!("homelab's rules in Docker's firewall on {machine}")
    }));
    objects.extend(found.volumes.iter().map(name));
    objects.extend(
        found
            .images
            .iter()
            .map(|fingerprint| format!("image {fingerprint:.12}")),
    );
    objects.extend(found.bridges.iter().map(|name| format!("bridge {name}")));
    objects.extend(
        (!found.profiles.is_empty())
            .then(|| "the profiles with the fleet's records and secrets".to_owned()),
    );
    objects.extend(found.project.iter().map(|name| format!("project {name}")));
    objects.extend(
        found
            .data
            .iter()
            .map(|one| format!("the data in {}", name(one))),
    );
    objects
        .into_iter()
        .map(|object| format!("Delete {object}."))
}

fn name(
    StoredVolume {
        pool, name, member, ..
    }: &StoredVolume,
) -> String {
    if member.is_empty() {
        format!("volume {pool}/{name}")
    } else {
        format!("volume {pool}/{name} on {member}")
    }
}
