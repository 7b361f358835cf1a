//! Changes the size of a custom volume, and the owner and mode of its top folder. Used for both apps and stacks.
//!
//! Incus applies the keys `initial.uid`, `initial.gid` and `initial.mode` only when it creates a volume. We still
//! update these keys on each change, so that listing the volumes shows the owner and mode that we last set.

pub(crate) mod copies;
mod count;
pub(crate) mod guard;
mod relay;
pub(crate) mod root_disk;
pub(crate) mod space;
mod tree;

use std::collections::BTreeMap;
use std::time::Duration;

use domain_fleet::facts::Pool;
use domain_fleet::root_disk::carrier::is_root_disk;
use domain_fleet::volume_config::initial_keys;
use domain_spec::app::{Mode, Owner, key};
use incus::Request;
use incus::instance::Instance;
use incus::storage::volume;

use crate::context::fence::Fence;
use crate::error::{Error, ignore_not_found};

pub(crate) use count::{counted_bytes, file_bytes};
pub(crate) use relay::{sftp_location, used_bytes};
pub(crate) use tree::Tree;

/// A new ext4 file system has this folder.
pub(crate) const LOST_AND_FOUND: &str = "lost+found";

/// The lowest host uid or gid to which Incus maps the ids of a container.
const FIRST_HOST_ID: u32 = 100_000;

/// Incus ends the SFTP server of a volume at most this long after its last use.
pub const SFTP_IDLE_TIMEOUT: Duration = Duration::from_secs(21);

type Keys = BTreeMap<String, String>;

/// Where a volume is.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Location<'a> {
    pub(crate) pool: &'a str,
    pub(crate) name: &'a str,
    /// The member that stores the volume. `None` if all members share the pool, or if Incus is not clustered.
    pub(crate) member: Option<&'a str>,
}

impl Location<'_> {
    /// Targets a request at the volume's member.
    pub(crate) fn aim<T>(self, request: Request<T>) -> Request<T> {
        self.member.into_iter().fold(request, Request::target)
    }
}

/// Sets the owner and mode of a volume's top folder, even while it is in use. `None` leaves a value unchanged.
///
/// # Errors
/// If Incus refuses. It needs the API extension `custom_volume_sftp`, which Incus 6.0.4 lacks.
pub(crate) async fn set_owner(
    fence: &Fence<'_>,
    at: Location<'_>,
    owner: Option<Owner>,
    mode: Option<Mode>,
) -> Result<(), Error> {
    set_top_folder(fence, at, owner, mode).await?;
    configure(fence, at, &initial_keys(owner, mode)).await
}

/// Like [`set_owner`], but leaves the volume's keys unchanged.
pub(crate) async fn set_top_folder(
    fence: &Fence<'_>,
    at: Location<'_>,
    owner: Option<Owner>,
    mode: Option<Mode>,
) -> Result<(), Error> {
    let cluster = fence.cluster();
    let (ids, bits) = (owner.map(Owner::ids), mode.map(|mode| mode.0));
    let Some(at) = sftp_location(cluster, at).await? else {
        let (workload, path) = relay::running_writer(cluster, at).await?;
        return fence
            .send(incus::file::set_owner_and_mode(
                &cluster.project,
                &workload,
                &path,
                ids,
                bits,
            ))
            .await;
    };
    if owner.is_some() {
        wait_for_id_map(fence, at).await?;
    }
    let request = volume::set_top_folder(&cluster.project, at.pool, at.name, ids, bits);
    fence.send(at.aim(request)).await
}

/// Waits for Incus to end a volume's SFTP server, if that server shows host ids instead of container ids.
///
/// Incus shifts a volume's files to host ids when a container first starts with the volume. An SFTP server that was
/// started earlier doesn't translate ids, so a chown through it would set an owner that no container knows.
pub(crate) async fn wait_for_id_map(fence: &Fence<'_>, at: Location<'_>) -> Result<(), Error> {
    let (client, project) = (&fence.cluster().client, &fence.cluster().project);
    let request = volume::top_folder_uid(project, at.pool, at.name);
    if client.send(at.aim(request)).await? >= FIRST_HOST_ID {
        tokio::time::sleep(SFTP_IDLE_TIMEOUT).await;
    }
    Ok(())
}

/// Returns the user that an OCI container runs as (`oci.uid`, `oci.gid`). Returns `None` for root, so the volume's
/// owner stays unchanged: root can write anyway, and the entrypoint may chown the volume to another user.
pub(crate) fn process_user(instance: &Instance) -> Option<Owner> {
    let id = |key: &str| instance.expanded_config.as_ref()?.get(key)?.parse().ok();
    let uid = id("oci.uid").filter(|uid| *uid != 0)?;
    Some(Owner {
        uid,
        gid: id("oci.gid"),
    })
}

/// Deletes the empty [`LOST_AND_FOUND`] of a new volume. PostgreSQL refuses a data folder that has it.
pub(crate) async fn delete_lost_and_found(
    fence: &Fence<'_>,
    at: Location<'_>,
) -> Result<(), Error> {
    let cluster = fence.cluster();
    let facts = Box::pin(crate::observe::facts::known(cluster)).await?;
    if !facts.pools.get(at.pool).is_some_and(Pool::formats_volumes) {
        return Ok(());
    }
    let path = format!("/{LOST_AND_FOUND}");
    let request = volume::delete_file(&cluster.project, at.pool, at.name, &path);
    ignore_not_found(fence.send(at.aim(request)).await)
}

/// Removes the key [`key::NEW`] from a volume.
pub(crate) async fn unmark_new(fence: &Fence<'_>, at: Location<'_>) -> Result<(), Error> {
    configure(
        fence,
        at,
        &Keys::from([(key::NEW.to_owned(), String::new())]),
    )
    .await
}

/// Sets keys of a volume. Its other keys and its description stay.
pub(crate) async fn configure(
    fence: &Fence<'_>,
    at: Location<'_>,
    keys: &Keys,
) -> Result<(), Error> {
    if is_root_disk(at.name) {
        let disk = Box::pin(root_disk::get(fence.cluster(), at)).await?;
        return Box::pin(disk.configure(fence, keys)).await;
    }
    let (client, project) = (&fence.cluster().client, &fence.cluster().project);
    let seen = client
        .send(at.aim(volume::get(project, at.pool, at.name)))
        .await?;
    let request = volume::patch_config(project, at.pool, at.name, keys, &seen.description);
    fence.send(at.aim(request)).await
}
