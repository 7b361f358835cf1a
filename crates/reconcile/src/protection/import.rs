//! Replaces the data of a volume with files that a person sends.

use domain_fleet::store::history::Author;
use domain_fleet::store::scratch::Purpose;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{Role, StoredVolume, is_copy_on_write};
use domain_protection::import::Import;
use domain_spec::app::Extension;
use incus::UpgradedStream;

use super::{files, restore, scratch};
use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::context::{Context, clock};
use crate::error::Error;
use crate::moves::{self, OnProgress};
use crate::store::hold;
use crate::{volume_copy, volume_space};

/// Fails if files of this size can't replace the volume. Changes nothing.
pub async fn check(
    cluster: &Cluster,
    unit: &Unit,
    live: &StoredVolume,
    bytes: u64,
) -> Result<(), Error> {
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
                name: hold::person(),
                at: site.now,
            },
            None,
        )
        .map_err(|reasons| Error::refused(reasons.join("; ")))?;
    let mut spaces = volume_space::of_copies(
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
        volume_copy::create(&Fence::new(context), &scratch).await?;
        fill(files::connect(&context.cluster, &scratch).await?).await?;
        Ok(restore::run(context, unit, &request.point, &request.options, on_progress).await?)
    };
    scratch::with(context, unit, Purpose::Files, &id, work).await
}
