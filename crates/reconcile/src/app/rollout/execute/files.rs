//! Writes the files of a workload into its root disk before it starts.

use bytes::Bytes;
use domain_spec::app::Owner;
use domain_workloads::render::Files;
use incus::file::{self, Content, File};

use crate::context::fence::Fence;
use crate::error::Error;

const FOLDER_MODE: u32 = 0o755;

/// Writes all files, and creates their missing parent folders.
pub(crate) async fn write(fence: &Fence<'_>, name: &str, files: &Files) -> Result<(), Error> {
    for folder in files.folders() {
        create_folder(fence, name, folder, Owner::ROOT).await?;
    }
    for one in &files.0 {
        // Delete first, because Incus keeps the owner and mode of an existing file, and follows a symlink.
        match fence
            .send(file::delete(&fence.cluster().project, name, &one.path))
            .await
        {
            Err(Error::Incus(error)) if error.is_not_found() => {}
            answer => answer?,
        }
        let content = Content::Regular(Bytes::copy_from_slice(&one.content));
        put(fence, name, &one.path, content, one.owner, one.mode).await?;
    }
    Ok(())
}

/// Creates a folder. An existing one keeps its owner.
pub(super) async fn create_folder(
    fence: &Fence<'_>,
    name: &str,
    path: &str,
    owner: Owner,
) -> Result<(), Error> {
    put(
        fence,
        name,
        path,
        Content::Folder(Vec::new()),
        owner,
        FOLDER_MODE,
    )
    .await
}

async fn put(
    fence: &Fence<'_>,
    name: &str,
    path: &str,
    content: Content,
    owner: Owner,
    mode: u32,
) -> Result<(), Error> {
    let (user, group) = owner.ids();
    let owner = file::Owner {
        user,
        group,
        mode: Some(mode),
    };
    fence
        .send(file::put(
            &fence.cluster().project,
            name,
            path,
            &File { content, owner },
        ))
        .await
}
