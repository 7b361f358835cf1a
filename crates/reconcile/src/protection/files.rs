//! Lets the CLI read the files in a point (a snapshot, a copy, rescue volumes or a backup) while the unit keeps
//! running.

use domain_fleet::data::point::Point;
use domain_fleet::root_disk::carrier::is_root_disk;
use domain_fleet::site::Site;
use domain_fleet::store::record::Record as _;
use domain_fleet::store::scratch::{Purpose, Scratch};
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{Role, Source, StoredVolume, VolumeCopy};
use domain_protection::snapshot;
use domain_spec::app::Extension;
use incus::UpgradedStream;
use incus::storage::volume;

use super::restic::Container;
pub use super::restic::Restic;
use super::scratch;
use crate::clock;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
pub use crate::volume::SFTP_IDLE_TIMEOUT;
use crate::volume::{copies, root_disk, sftp_location};

/// Runs `read` with a restic container that can open the unit's repository.
pub async fn with_restic<T, E: From<Error>>(
    context: &Context,
    site: &Site,
    unit: &Unit,
    read: impl AsyncFnOnce(&Restic<'_>) -> Result<T, E>,
) -> Result<T, E> {
    let (fence, id) = (&Fence::new(context), clock::unique().0.to_string());
    let work = async {
        read(
            &Container::new(fence, site, unit, (Scratch::KEY, id.clone()))
                .start()
                .await?,
        )
        .await
    };
    scratch::with(context, unit, Purpose::Files, &id, work).await
}

/// Runs `read` with an SFTP connection to the data of the volume `source` in `point`. The point must be stored in the
/// cluster.
pub async fn with_volume<T, E: From<Error>>(
    context: &Context,
    (site, unit): (&Site, &Unit),
    point: &Point,
    source: &Source,
    read: impl AsyncFnOnce(UpgradedStream) -> Result<T, E>,
) -> Result<T, E> {
    let (cluster, holder) = (
        &context.cluster,
        holder(site, point, source).map_err(Error::refused)?,
    );
    let read = async |stream| {
        context
            .deadline
            .wait_for(unit.name(), "being read", read(stream))
            .await?
    };
    let Some(name) = &point.snapshot else {
        return read(connect(cluster, holder).await?).await;
    };
    // Incus serves no files of a snapshot, so this reads a clone.
    for space in crate::volume::space::of_copies(
        cluster,
        site,
        core::slice::from_ref(holder),
        &holder.member,
        false,
    )
    .await
    {
        if space.data > 0 {
            snapshot::check_space(&space, &holder.member, 0).map_err(Error::refused)?;
        }
    }
    let job = VolumeCopy {
        id: clock::unique().0.to_string(),
        owner: unit.key(),
        from: holder.member.clone(),
        to: holder.member.clone(),
        volumes: vec![source.clone()],
        rounds: 0,
    };
    let work = async {
        copies::clone_in_place(
            &Fence::new(context),
            &job,
            (Role::Scratch, 0),
            holder,
            Some(name),
        )
        .await?;
        let clone = StoredVolume {
            name: job.name(Role::Scratch, 0),
            ..holder.clone()
        };
        read(connect(cluster, &clone).await?).await
    };
    scratch::with(context, unit, Purpose::Files, &job.id, work).await
}

fn holder<'a>(site: &'a Site, point: &Point, source: &Source) -> Result<&'a StoredVolume, String> {
    let (needed, server) = (Extension::VOLUME_SFTP, &site.facts.server);
    if !server.extensions.contains(needed.name) {
        return Err(format!(
            "reading the files of a volume needs Incus {} or later, and the server runs {}",
            needed.since, server.version
        ));
    }
    match point.holder(source, &site.volumes) {
        Some(holder) if site.is_reachable(&holder.member) => Ok(holder),
        Some(holder) => Err(format!(
            "member {}, which has {point}, is offline",
            holder.member
        )),
        None => Err(format!(
            "the data of volume {} in {point} is gone",
            source.name
        )),
    }
}

/// Opens an SFTP connection to a volume.
pub async fn connect(cluster: &Cluster, volume: &StoredVolume) -> Result<UpgradedStream, Error> {
    let StoredVolume { name, member, .. } = volume;
    if is_root_disk(name) {
        return root_disk::get(cluster, copies::location(volume))
            .await?
            .open_files(cluster)
            .await;
    }
    let at = sftp_location(cluster, copies::location(volume)).await?;
    let at = at.ok_or_else(|| {
        Error::refused(format!(
            "several members have a volume {name}. Connect to {member} with --endpoint"
        ))
    })?;
    Ok(cluster
        .client
        .open_stream(at.aim(volume::sftp(&cluster.project, at.pool, at.name)))
        .await?)
}
