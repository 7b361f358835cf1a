//! Tells whether a folder or a volume has any data.

use std::io;

use domain_fleet::volume_copy::StoredVolume;
use domain_protection::rescue::Request;
use reconcile::context::Context;
use reconcile::protection::{files, rescue};

use super::filesystem::Filesystem;
use super::remote::Remote;
use crate::fleet::Result;
use crate::fleet::files::entry::FileType;

/// Whether anything but folders lies below `root`.
pub(in crate::fleet) async fn has_files(
    filesystem: &impl Filesystem,
    root: &str,
) -> io::Result<bool> {
    let mut folders = vec![root.to_owned()];
    while let Some(folder) = folders.pop() {
        for (entry, _) in filesystem.list(&folder).await? {
            if entry.r#type != FileType::Folder {
                return Ok(true);
            }
            folders.push(format!("{}/{}", folder.trim_end_matches('/'), entry.name));
        }
    }
    Ok(false)
}

/// Deletes a rescue volume that has neither files nor snapshots. Returns whether it has done so.
pub(super) async fn delete_if_empty(context: &Context, volume: &StoredVolume) -> Result<bool> {
    let cluster = &context.cluster;
    if !rescue::snapshots(cluster, volume).await?.is_empty()
        || has_files(
            &Remote::open(files::connect(cluster, volume).await?).await?,
            "/",
        )
        .await?
    {
        return Ok(false);
    }
    let request = Request {
        names: vec![volume.name.clone()],
        member: Some(volume.member.clone()),
        is_forced: false,
    };
    rescue::delete(context, &request).await?;
    Ok(true)
}
