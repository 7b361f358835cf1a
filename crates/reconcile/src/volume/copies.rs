//! Takes, copies, clones and deletes the snapshots of custom volumes, and changes the roles of volumes.
//! A volume that is a kept root disk needs other requests, which `root_disk` sends.

mod snapshot;

use domain_fleet::moves::round::Round;
use domain_fleet::moves::volumes::Rename;
use domain_fleet::root_disk::carrier::is_root_disk;
use domain_fleet::volume_config::{SIZE, size_of_copy};
use domain_fleet::volume_copy::{Role, StoredVolume, VolumeCopy};
use futures_util::future::try_join_all;
use incus::storage::copy::{self, CopySource};
use incus::storage::volume;

use crate::cluster::{Cluster, on};
use crate::context::fence::Fence;
use crate::error::Error;
use crate::volume::{Location, configure, root_disk};

pub(crate) use snapshot::{delete_snapshot, snapshots, take_snapshot};

/// How many times a refresh is tried. On a `dir` pool, it reads the live volume with rsync, and fails if the app
/// deletes a file meanwhile. On ZFS, it fails if a backup or an upgrade takes a snapshot meanwhile.
const REFRESH_ATTEMPTS: u32 = 5;

pub(crate) fn location(volume: &StoredVolume) -> Location<'_> {
    Location {
        pool: &volume.pool,
        name: &volume.name,
        member: Some(volume.member.as_str()).filter(|member| !member.is_empty()),
    }
}

/// Takes the snapshots of a move's next round, and refreshes the copies. The snapshots of several volumes show the
/// same moment only if the caller has stopped the workloads.
pub(crate) async fn run_round(fence: &Fence<'_>, round: &Round<'_>) -> Result<(), Error> {
    let set = round.set;
    let copy_one = |index: usize| async move {
        let source = &set.volumes[index];
        let at = Location {
            pool: &source.pool,
            name: &source.name,
            member: Some(&set.from),
        };
        take_snapshot(fence, at, &round.snapshot).await?;
        refresh(fence, set, round.role, index).await
    };
    try_join_all((0..set.volumes.len()).map(copy_one))
        .await
        .map(drop)
}

/// Creates or updates the copy of `job.volumes[index]`, with all its snapshots.
pub(crate) async fn refresh(
    fence: &Fence<'_>,
    job: &VolumeCopy,
    role: Role,
    index: usize,
) -> Result<(), Error> {
    let mut attempt = 1;
    loop {
        let from = CopySource {
            pool: &job.volumes[index].pool,
            name: &job.volumes[index].name,
            member: &job.from,
            refresh: true,
        };
        match copy_with_live_config(fence, job, (role, index), from).await {
            Err(Error::Incus(error))
                if (error.has_vanished_files() || error.has_newer_snapshot())
                    && attempt < REFRESH_ATTEMPTS =>
            {
                attempt += 1
            }
            result => return result,
        }
    }
}

/// Clones the snapshots of a move's `round` on the new member.
pub(crate) async fn clone(
    fence: &Fence<'_>,
    job: &VolumeCopy,
    round: &Round<'_>,
) -> Result<(), Error> {
    let clone_one = |index: usize| async move {
        let name = round.copied_snapshot(&job.volumes[index]);
        let name = name.map_err(Error::refused)?;
        copy_with_live_config(
            fence,
            job,
            (Role::Clone, index),
            CopySource {
                pool: &job.volumes[index].pool,
                name: &name,
                member: &job.to,
                refresh: false,
            },
        )
        .await
    };
    try_join_all((0..job.volumes.len()).map(clone_one))
        .await
        .map(drop)
}

async fn copy_with_live_config(
    fence: &Fence<'_>,
    job: &VolumeCopy,
    (role, index): (Role, usize),
    from: CopySource<'_>,
) -> Result<(), Error> {
    let (cluster, source) = (fence.cluster(), &job.volumes[index]);
    if is_root_disk(&source.name) {
        return Box::pin(root_disk::copy(fence, job, (role, index), from)).await;
    }
    let live = cluster
        .client
        .send(volume::get(&cluster.project, &source.pool, &source.name).target(&job.from))
        .await?;
    let config = job.config(role, source, live.config);
    let request = copy::copy(
        &cluster.project,
        &source.pool,
        &job.name(role, index),
        &config,
        from,
    );
    fence.finish(request.target(&job.to)).await.map(drop)
}

/// Clones `holder`, or one of its snapshots, on its own member. The clone gets the name of `job.volumes[index]` in `role`.
pub(crate) async fn clone_in_place(
    fence: &Fence<'_>,
    job: &VolumeCopy,
    (role, index): (Role, usize),
    holder: &StoredVolume,
    snapshot: Option<&str>,
) -> Result<(), Error> {
    let new = StoredVolume {
        name: job.name(role, index),
        config: job.config(role, &job.volumes[index], holder.config.clone()),
        ..holder.clone()
    };
    clone_to(fence, holder, snapshot, new).await
}

/// Creates the volume `new` with the data of `holder`, or of one of its snapshots.
pub(crate) async fn clone_to(
    fence: &Fence<'_>,
    holder: &StoredVolume,
    snapshot: Option<&str>,
    mut new: StoredVolume,
) -> Result<(), Error> {
    let Cluster {
        client, project, ..
    } = fence.cluster();
    if is_root_disk(&holder.name) {
        return Box::pin(root_disk::clone(fence, location(holder), snapshot, &new)).await;
    }
    let mut name = holder.name.clone();
    if let Some(snapshot) = snapshot {
        // Use the snapshot's id map, because its files have the owners from the time when it was taken.
        let then = client
            .send(on(
                copy::get_snapshot(project, &holder.pool, &holder.name, snapshot),
                &holder.member,
            ))
            .await?;
        new.config.extend(
            then.config
                .into_iter()
                .filter(|(key, _)| key.starts_with("volatile.idmap.")),
        );
        name = format!("{name}/{snapshot}");
    }
    let from = CopySource {
        pool: &holder.pool,
        name: &name,
        member: &holder.member,
        refresh: false,
    };
    let request = copy::copy(project, &new.pool, &new.name, &new.config, from);
    fence.finish(on(request, &new.member)).await.map(drop)
}

/// Resizes a copy, so that the data of `live` fits. A refresh doesn't do that, because it keeps the copy's original
/// config.
pub(crate) async fn resize_copy(
    fence: &Fence<'_>,
    copy: &StoredVolume,
    live: &StoredVolume,
) -> Result<(), Error> {
    let size = size_of_copy(&live.config);
    if copy.config.get(SIZE).is_none_or(|own| own == size) {
        return Ok(());
    }
    configure(
        fence,
        location(copy),
        &[(SIZE.to_owned(), size.to_owned())].into(),
    )
    .await
}

/// Creates an empty volume.
pub(crate) async fn create(fence: &Fence<'_>, new: &StoredVolume) -> Result<(), Error> {
    let request =
        volume::create(&new.pool, &new.name, &new.config).project(&fence.cluster().project);
    fence.send(on(request, &new.member)).await
}

/// Deletes a volume or a kept root disk, with all its data. Treats a missing one as success.
pub(crate) async fn delete(fence: &Fence<'_>, volume: &StoredVolume) -> Result<(), Error> {
    let at = location(volume);
    if is_root_disk(at.name) {
        return Box::pin(root_disk::delete(fence, at)).await;
    }
    #[expect(
        clippy::disallowed_methods,
        reason = "each caller of this function says why"
    )]
    let request = volume::delete(at.pool, at.name).project(&fence.cluster().project);
    match fence.send(at.aim(request)).await {
        Err(Error::Incus(error)) if error.is_not_found() || error.is_interrupted() => Ok(()),
        answer => answer,
    }
}

/// Like [`delete`], but refuses any volume that isn't temporary, because it may hold data that exists nowhere else.
pub(crate) async fn delete_temporary(
    fence: &Fence<'_>,
    volume: &StoredVolume,
) -> Result<(), Error> {
    let roles = [Role::Cache, Role::Backup, Role::Scratch];
    if roles.iter().all(|role| role.set_of(volume).is_none()) {
        return Err(Error::refused(format!(
            "volume {} is no temporary volume",
            volume.name
        )));
    }
    #[expect(
        clippy::disallowed_methods,
        reason = "it is a cache, or a clone for a reader"
    )]
    delete(fence, volume).await
}

/// Gives a volume another role, by setting its keys and renaming it. The keys are sent with the ETag, so that a request
/// that arrives late can't change a later volume with this name. Incus itself refuses to rename a volume that is in
/// use.
pub(crate) async fn rename(
    fence: &Fence<'_>,
    Rename { volume, keys, name }: &Rename,
) -> Result<(), Error> {
    let (
        at,
        Cluster {
            client, project, ..
        },
    ) = (location(volume), fence.cluster());
    if is_root_disk(at.name) {
        return Box::pin(root_disk::rename(fence, at, keys, name)).await;
    }
    let seen = client
        .send(at.aim(volume::get_with_etag(project, at.pool, at.name)))
        .await?;
    let patch = volume::patch_config(project, at.pool, at.name, keys, &seen.volume.description);
    fence.send(at.aim(seen.unless_changed(patch))).await?;
    fence
        .send(at.aim(copy::rename(project, at.pool, at.name, name)))
        .await
}
