//! Saves the files that an in-place edit overwrites or deletes in a workload with a kept root disk, so that a revert
//! can restore them along with the settings.

use domain_workloads::root_disk::SavedFile;
use incus::file::{self, Content};

use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::error::{Error, ignore_not_found};
use crate::volume::root_disk::machine;

/// Holds the saved copies. Only root may enter it, because an original may have been protected by its parent folder.
const FOLDER: &str = "/.homelab-previous";

/// Saves a copy of each file at `paths` in the stopped workload.
pub(super) async fn save(
    fence: &Fence<'_>,
    name: &str,
    paths: &[String],
) -> Result<Vec<SavedFile>, Error> {
    if !paths.is_empty() {
        let owner = file::Owner {
            mode: Some(0o700),
            ..file::Owner::default()
        };
        let folder = file::File {
            content: Content::Folder(Vec::new()),
            owner,
        };
        fence
            .send(file::put(&fence.cluster().project, name, FOLDER, &folder))
            .await?;
    }
    let mut saved = Vec::new();
    for (index, path) in paths.iter().enumerate() {
        let to = format!("{FOLDER}/{index}");
        let exists = copy(fence, name, path, &to).await?;
        saved.push(SavedFile {
            path: path.clone(),
            copy: exists.then_some(to),
        });
    }
    Ok(saved)
}

/// Returns the files that the unfinished edit of the workload has saved.
pub(super) async fn saved(fence: &Fence<'_>, name: &str) -> Result<Vec<SavedFile>, Error> {
    let (_, machine) = machine::read(fence.cluster(), name).await?;
    Ok(machine
        .previous()
        .map(|previous| previous.files)
        .unwrap_or_default())
}

pub(super) async fn restore(
    fence: &Fence<'_>,
    name: &str,
    saved: &[SavedFile],
) -> Result<(), Error> {
    for one in saved {
        match &one.copy {
            Some(from) => drop(copy(fence, name, from, &one.path).await?),
            None => delete(fence, name, &one.path).await?,
        }
    }
    Ok(())
}

pub(super) async fn discard(
    fence: &Fence<'_>,
    name: &str,
    saved: &[SavedFile],
) -> Result<(), Error> {
    for one in saved {
        if let Some(copy) = &one.copy {
            delete(fence, name, copy).await?;
        }
    }
    Ok(())
}

/// Returns false if `from` doesn't exist.
async fn copy(fence: &Fence<'_>, name: &str, from: &str, to: &str) -> Result<bool, Error> {
    let Cluster {
        client, project, ..
    } = fence.cluster();
    let original = match client.send(file::get(project, name, from)).await {
        Err(error) if error.is_not_found() => return Ok(false),
        answer => answer?,
    };
    // Delete first, because Incus keeps the owner and mode of an existing file, and follows a symlink.
    delete(fence, name, to).await?;
    fence.send(file::put(project, name, to, &original)).await?;
    Ok(true)
}

pub(super) async fn delete(fence: &Fence<'_>, name: &str, path: &str) -> Result<(), Error> {
    ignore_not_found(
        fence
            .send(file::delete(&fence.cluster().project, name, path))
            .await,
    )
}
