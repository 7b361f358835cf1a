//! Writes the files of a workload into its root disk before it starts.

use bytes::Bytes;
use domain_spec::app::file::{MAX_FILE_BYTES, original_path};
use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, Owner};
use domain_workloads::edited_files::{editable, editors, offered};
use domain_workloads::render::Files;
use incus::file::{self, Content, File};
use incus::instance;

use super::Template;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::rollout::edited_files;
use crate::volume::root_disk::machine;

const FOLDER_MODE: u32 = 0o755;
const ORIGINAL_MODE: u32 = 0o600;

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

/// Returns `files` with the edits that the predecessor of the new workload `name` has made. An edit is dropped if the
/// file's declared content has changed. A new app has a predecessor only if it replaces an app of its name.
pub(super) async fn with_edits(
    template: &Template<'_>,
    place: &Place,
    name: &str,
    mut files: Files,
) -> Result<Files, Error> {
    let (fence, before) = (&template.fence, template.last_good.unwrap_or(template.spec));
    let predecessor = match template.last_good {
        Some(before) if before.files.is_empty() => Vec::new(),
        Some(before) => editors(before, template.observation),
        None => template.observation.editors.iter().rev().cloned().collect(),
    };
    let Some(predecessor) = predecessor
        .into_iter()
        .find(|editor| editor.place == *place && editor.name != name)
    else {
        return Ok(files);
    };
    let new = template.render.secrets.for_place(place);
    let old = match template.last_good {
        Some(_) => template
            .last_secrets
            .map(|all| all.for_place(place))
            .unwrap_or_default(),
        None => new.clone(),
    };
    let mut editable = editable(
        (before, &old),
        (template.spec, &new),
        &template.render.target,
    );
    if template.last_good.is_none() {
        let (_, rescue) = Box::pin(machine::read(fence.cluster(), &predecessor.name)).await?;
        let is_all;
        (editable, is_all) = offered(&rescue.own.config, editable);
        if !is_all {
            Box::pin(edited_files::keep_as_rescue(fence, &predecessor.name)).await?;
        }
    }
    for edited in editable {
        let mut rendered = files.0.iter_mut();
        if let Some(file) = rendered.find(|file| Some(file.path.as_str()) == edited.carried_to())
            && let Some(content) =
                edited_files::read(fence.cluster(), &predecessor.name, &edited).await?
        {
            file.content = content;
        }
    }
    Ok(files)
}

/// Saves the image's version of each file with `write_once`. A new volume is filled with that version, and the hook
/// must not mistake it for one that the app has written.
pub(super) async fn keep_originals(
    fence: &Fence<'_>,
    name: &str,
    spec: &AppSpec,
) -> Result<(), Error> {
    let (client, project) = (&fence.cluster().client, &fence.cluster().project);
    let files = spec.files.iter().enumerate();
    for (index, (path, _)) in files.filter(|(_, (_, file))| file.write_once) {
        let request = file::get(project, name, path).with_size_limit(MAX_FILE_BYTES);
        let content = match client.send(request).await {
            Err(error) if error.is_not_found() => continue,
            answer => answer?.content,
        };
        // If another process has started the workload, the read above returned the volume's file, not the image's.
        if client.send(instance::get(project, name)).await?.status != "Stopped" {
            break;
        }
        match content {
            Content::Regular(_) => {
                put(
                    fence,
                    name,
                    &original_path(index),
                    content,
                    Owner::ROOT,
                    ORIGINAL_MODE,
                )
                .await?
            }
            Content::Link(_) => fence.send(file::delete(project, name, path)).await?,
            Content::Folder(_) => {}
        }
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
