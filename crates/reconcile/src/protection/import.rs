//! Replaces the data of a volume with files that the user uploads through the CLI.

use core::time::Duration;

use domain_fleet::root_disk::carrier::is_root_disk;
use domain_fleet::store::history::Author;
use domain_fleet::store::scratch::Purpose;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{Role, StoredVolume, is_copy_on_write};
use domain_protection::import::{Import, has_arrived, with_owner};
use domain_spec::app::Extension;
use incus::UpgradedStream;
use tokio::time::sleep;

use super::{files, restore, scratch};
use crate::clock;
use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::context::{self, Context};
use crate::error::Error;
use crate::protection::moves::{self, Activity, OnProgress};
use crate::volume::{self, copies, space};

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Fails if files of this size can't replace the volume. Changes nothing.
pub async fn check(
    cluster: &Cluster,
    unit: &Unit,
    live: &StoredVolume,
    bytes: u64,
) -> Result<(), Error> {
    if is_root_disk(&live.name) {
        return Err(Error::refused(
            "--replace can't replace a root disk. Copy the files without it".to_owned(),
        ));
    }
    let mut site = moves::site(cluster, unit).await?;
    let needed = Extension::VOLUME_SFTP;
    if !site.facts.server.extensions.contains(needed.name) {
        return Err(Error::refused(format!(
            "--replace needs Incus {} or later",
            needed.since
        )));
    }
    let Import {
        scratch,
        mut request,
        ..
    } = Import::new(unit, live, site.now);
    site.volumes.push(scratch);
    request.point.bytes = Some(bytes);
    let record = request
        .plan(
            &site,
            &Author {
                name: context::person(),
                at: site.now,
            },
            None,
        )
        .map_err(|reasons| Error::refused(reasons.join("; ")))?;
    let mut spaces = space::of_copies(
        cluster,
        &site,
        core::slice::from_ref(live),
        &live.member,
        false,
    )
    .await;
    for space in &mut spaces {
        space.data = if is_copy_on_write(&space.driver) {
            bytes
        } else {
            2 * bytes
        };
    }
    record
        .restore
        .iter()
        .try_for_each(|restore| {
            restore.check_space(
                &restore.new_volumes(&site, unit, &record.copy, Role::Clone)?,
                &spaces,
            )
        })
        .map_err(Error::refused)
}

/// Lets `fill` write a new volume over SFTP while the unit runs, and then switches to that data.
pub async fn run<E: From<Error>>(
    context: &Context,
    unit: &Unit,
    live: &StoredVolume,
    fill: impl AsyncFnOnce(UpgradedStream) -> Result<(), E>,
    on_progress: OnProgress<'_>,
) -> Result<(), E> {
    let Import {
        id,
        scratch,
        request,
    } = Import::new(unit, live, clock::unique());
    let work = async {
        copies::create(&Fence::new(context), &scratch).await?;
        fill(files::connect(&context.cluster, &scratch).await?).await?;
        match restore::run(context, unit, &request.point, &request.options, on_progress).await {
            Err(error) if error.is_overtaken() => {
                on_progress(Activity::new(
                    "Waiting for the apply or the agent that has taken the switch over",
                ));
                let following = Box::pin(follow(&context.cluster, unit, &scratch));
                Ok(context
                    .deadline
                    .wait_for(unit.name(), "being switched", following)
                    .await??)
            }
            result => Ok(result?),
        }
    };
    scratch::with(context, unit, Purpose::Files, &id, work).await
}

/// Stores the owner of the files that were copied straight into `live`, so that no app takes the volume over.
pub async fn keep_owner(
    context: &Context,
    live: &StoredVolume,
    owner: (u32, u32),
) -> Result<(), Error> {
    let mut keys = with_owner(live, owner).config;
    keys.retain(|key, _| !live.config.contains_key(key));
    if keys.is_empty() {
        return Ok(());
    }
    volume::configure(&Fence::new(context), copies::location(live), &keys).await
}

/// Waits until another process has ended the switch. Fails unless the unit then has the files of `scratch`.
async fn follow(cluster: &Cluster, unit: &Unit, scratch: &StoredVolume) -> Result<(), Error> {
    loop {
        let site = retry_transient(|| moves::site(cluster, unit)).await?;
        match site.fleet.moves.get(unit).map(|(_, record)| record) {
            Some(record) if record.obstacle.is_none() => sleep(POLL_INTERVAL).await,
            Some(record) if record.owns_apps() => {
                return Err(Error::refused(format!(
                    "the switch of {unit} is paused. `homelabctl status` says why"
                )));
            }
            _ if site.volumes.iter().any(|one| has_arrived(scratch, one)) => return Ok(()),
            _ => {
                return Err(Error::refused(format!(
                    "another command has cancelled the switch, so {unit} doesn't have the new data. Run this command again"
                )));
            }
        }
    }
}
