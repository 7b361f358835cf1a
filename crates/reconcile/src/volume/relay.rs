//! Reaches a volume on another member. Incus doesn't relay two kinds of volume request to the target member: SFTP and
//! usage. It does relay every request about an instance, so these can go through a workload that mounts the volume.

use domain_fleet::root_disk::carrier::is_root_disk;
use domain_spec::app::device::is_true;
use incus::storage::copy;
use incus::storage::volume::{self, Volume, VolumeName};
use incus::{instance, server};

use super::Location;
use crate::cluster::Cluster;
use crate::error::Error;
use crate::volume::root_disk;

/// A disk device that attaches a volume to an instance.
struct Disk {
    instance: String,
    device: String,
    /// The mount path, if the instance runs and may write there.
    writable_path: Option<String>,
}

/// Returns the location to use in an SFTP request for a volume. `None` if several members have a volume of that name,
/// and this one is not on the member that we are connected to.
pub(crate) async fn sftp_location<'a>(
    cluster: &Cluster,
    at: Location<'a>,
) -> Result<Option<Location<'a>>, Error> {
    let Some(member) = at.member else {
        return Ok(Some(at));
    };
    let volumes = cluster
        .client
        .send(volume::names(&cluster.project, at.pool))
        .await?;
    let is_namesake = |one: &VolumeName| one.name == at.name && one.member != member;
    if !volumes.iter().any(is_namesake) {
        return Ok(Some(Location { member: None, ..at }));
    }
    Ok(is_on_endpoint(cluster, at).await?.then_some(at))
}

/// Returns a running instance that may write to a volume, and the volume's path there.
pub(super) async fn running_writer(
    cluster: &Cluster,
    at: Location<'_>,
) -> Result<(String, String), Error> {
    let Location { pool, name, .. } = at;
    let seen = cluster
        .client
        .send(at.aim(volume::get(&cluster.project, pool, name)))
        .await?;
    let mut disks = disks(cluster, pool, &seen).await?.into_iter();
    let writer = disks.find_map(|disk| Some((disk.instance, disk.writable_path?)));
    writer.ok_or_else(|| {
        Error::refused(format!(
            "Incus can't set the owner or mode of the volume {name} on {}, because another member has a volume of \
             the same name. Rename that one with `incus storage volume rename {pool} {name} NEW --target MEMBER`",
            seen.location
        ))
    })
}

/// Returns how many bytes a volume uses, or 0 if Incus doesn't say.
pub(crate) async fn used_bytes(cluster: &Cluster, at: Location<'_>) -> Result<u64, Error> {
    if is_root_disk(at.name) {
        return root_disk::get(cluster, at).await?.used_bytes(cluster).await;
    }
    let (client, project) = (&cluster.client, &cluster.project);
    let seen = client
        .send(at.aim(volume::get_with_state(project, at.pool, at.name)))
        .await?;
    let used = if let Some(state) = seen.state {
        state.space().used
    } else if is_on_endpoint(cluster, at).await? {
        client
            .send(at.aim(copy::volume_space(project, at.pool, at.name)))
            .await?
            .used
    } else if let Some(disk) = disks(cluster, at.pool, &seen).await?.first() {
        let state = client
            .send(instance::state(project, &disk.instance))
            .await?;
        state.disk.get(&disk.device).map_or(0, |disk| disk.usage)
    } else {
        0
    };
    Ok(used.max(0).unsigned_abs())
}

/// Whether the volume is on the member that we are connected to. Not cached, because the client may switch endpoints.
async fn is_on_endpoint(cluster: &Cluster, at: Location<'_>) -> Result<bool, Error> {
    let Some(member) = at.member else {
        return Ok(true);
    };
    Ok(cluster
        .client
        .send(server::get())
        .await?
        .environment
        .server_name
        == member)
}

async fn disks(cluster: &Cluster, pool: &str, volume: &Volume) -> Result<Vec<Disk>, Error> {
    let mut disks = Vec::new();
    for name in volume.instances(&cluster.project) {
        let instance = cluster
            .client
            .send(instance::get(&cluster.project, name))
            .await?;
        for (device, settings) in instance.expanded_devices.unwrap_or_default() {
            let setting = |key: &str| settings.get(key).map_or("", String::as_str);
            if instance.location == volume.location
                && setting("pool") == pool
                && setting("source") == volume.name
            {
                let is_writable = instance.status == "Running" && !is_true(setting("readonly"));
                disks.push(Disk {
                    instance: name.to_owned(),
                    device,
                    writable_path: is_writable.then(|| setting("path").to_owned()),
                });
            }
        }
    }
    Ok(disks)
}
