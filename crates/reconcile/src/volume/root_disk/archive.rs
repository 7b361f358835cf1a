//! Transfers a root disk into restic's container and back, as an `incus export` archive.

use bytes::Bytes;
use domain_fleet::data::backup::stored::backup_path;
use domain_fleet::root_disk::carrier::ARCHIVE;
use domain_fleet::volume_copy::StoredVolume;
use domain_workloads::render::parents;
use incus::file::{self, Content, File, Owner};
use incus::instance::{self, backup};

use super::copy::{carrier_of, set_keys};
use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::protection::moves::TIMEOUT;

/// Without `--rsyncable`, a small change of the disk would change all of the archive that follows it.
const COMPRESSION: &str = "gzip -1 --rsyncable";

/// The name of the export in Incus.
const EXPORT: &str = "homelab";

/// Returns the path of the archive in a backup of the live volume `origin`.
fn path(origin: &str) -> String {
    format!("{}/{ARCHIVE}", backup_path(origin))
}

/// Writes the archive of the disk `clone` into `container`.
pub(crate) async fn export(
    fence: &Fence<'_>,
    clone: &StoredVolume,
    origin: &str,
    container: &str,
) -> Result<(), Error> {
    let Cluster {
        client, project, ..
    } = fence.cluster();
    let (carrier, path) = (&carrier_of(clone)?, &path(origin));
    fence
        .finish(backup::create(project, carrier, EXPORT, COMPRESSION))
        .await?;
    let put = |path, content, mode| {
        file::put(
            project,
            container,
            path,
            &File {
                content,
                owner: Owner {
                    mode: Some(mode),
                    ..Owner::default()
                },
            },
        )
    };
    for folder in parents(path) {
        fence
            .send(put(folder, Content::Folder(Vec::new()), 0o755))
            .await?;
    }
    let write = put(path, Content::Regular(Bytes::new()), 0o600).with_timeout(TIMEOUT);
    Ok(client
        .pipe(&backup::download(project, carrier, EXPORT), &write)
        .await?)
}

/// Creates the disk `new` from the archive that restic has restored in `container`.
pub(crate) async fn import(
    fence: &Fence<'_>,
    new: &StoredVolume,
    origin: &str,
    container: &str,
) -> Result<(), Error> {
    let Cluster {
        client, project, ..
    } = fence.cluster();
    let carrier = &carrier_of(new)?;
    let import = backup::import(project, &new.pool, carrier).with_timeout(TIMEOUT);
    fence.check_now().await?;
    let operation = client
        .pipe(&file::get(project, container, &path(origin)), &import)
        .await?;
    client.follow(import.doing(), &operation).await?;
    let imported = client.send(instance::get(project, carrier)).await?;
    if !new.is_on(&imported.location) {
        fence
            .finish(instance::migrate(project, carrier, false).target(&new.member))
            .await?;
    }
    set_keys(fence, new, &imported.r#type).await
}
