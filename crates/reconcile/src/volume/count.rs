//! Measures the data in a volume by walking its files. In a `dir` pool without project quotas, Incus doesn't know its
//! size.

use std::collections::BTreeMap;

use domain_fleet::root_disk::carrier::is_root_disk;
use domain_spec::app::Extension;
use incus::storage::volume;
use incus::{Request, file, instance};
use russh_sftp::client::SftpSession;

use super::{Location, sftp_location, used_bytes};
use crate::cluster::Cluster;
use crate::error::Error;

/// The minimum size that is counted for a file. This also bounds how long a count takes.
const BLOCK: u64 = 4096;

/// Returns how many bytes a volume uses. Stops counting once the total exceeds `limit`.
pub(crate) async fn counted_bytes(
    cluster: &Cluster,
    at: Location<'_>,
    limit: u64,
) -> Result<u64, Error> {
    // Some versions of Incus answer with an error instead of 0.
    let bytes = used_bytes(cluster, at).await.unwrap_or(0);
    if bytes > 0 || is_root_disk(at.name) {
        return Ok(bytes);
    }
    file_bytes(cluster, at, |bytes| bytes <= limit).await
}

/// Adds up the sizes of a volume's files, for as long as `continues` accepts the total.
pub(crate) async fn file_bytes(
    cluster: &Cluster,
    at: Location<'_>,
    continues: impl Fn(u64) -> bool,
) -> Result<u64, Error> {
    let mut bytes = 0_u64;
    for (request, top) in ways_in(cluster, at).await? {
        let session = SftpSession::new(cluster.client.open_stream(request).await?).await;
        let session = session.map_err(|error| {
            Error::refused(format!("can't read the volume {}: {error}", at.name))
        })?;
        let mut folders = vec![top];
        while let Some(folder) = folders.pop().filter(|_| continues(bytes)) {
            // The app may have deleted the folder meanwhile.
            for entry in session.read_dir(&folder).await.into_iter().flatten() {
                bytes = bytes.saturating_add(entry.metadata().len().max(BLOCK));
                if entry.file_type().is_dir() {
                    folders.push(format!("{folder}/{}", entry.file_name()));
                }
            }
        }
    }
    Ok(bytes)
}

/// Returns the SFTP requests that reach the volume's files, each with the folder to start in. If Incus has no SFTP for
/// the volume, only the files that a running container mounts can be reached.
async fn ways_in(cluster: &Cluster, at: Location<'_>) -> Result<Vec<(Request<()>, String)>, Error> {
    let (client, project) = (&cluster.client, &cluster.project);
    let extensions = &cluster.server().await?.api_extensions;
    if extensions
        .iter()
        .any(|one| one == Extension::VOLUME_SFTP.name)
        && let Some(at) = sftp_location(cluster, at).await?
    {
        let request = at.aim(volume::sftp(project, at.pool, at.name));
        return Ok(vec![(request, "/".to_owned())]);
    }
    let seen = client
        .send(at.aim(volume::get(project, at.pool, at.name)))
        .await?;
    // Collect the mounts by `source`, which may be a subfolder of the volume.
    let mut mounts = BTreeMap::new();
    for name in seen.instances(project) {
        let instance = client.send(instance::get(project, name)).await?;
        if instance.location != seen.location || instance.r#type != "container" {
            continue;
        }
        for mut disk in instance.expanded_devices.unwrap_or_default().into_values() {
            if let (Some(source), Some(path)) = (disk.remove("source"), disk.remove("path"))
                && source.split('/').next() == Some(at.name)
                && instance.status == "Running"
            {
                mounts.insert(source, (file::sftp(project, name), path));
            }
        }
    }
    Ok(mounts.into_values().collect())
}
