//! Gives new shared volumes their first content and owner from an image. `domain_workloads::stack::first_content` decides.

use std::collections::BTreeMap;

use domain_spec::app::Owner;
use domain_workloads::stack::first_content::{self, FirstContent, Folder};
use domain_workloads::stack::observed::ObservedVolume;
use incus::file::{self, Content, File};
use incus::instance::{self, Instance};
use incus::storage::volume::top_folder;

use super::location;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::volume;

/// Prepares the new volume that a stopped workload mounts with `device`. Returns whether the start will fill it.
pub(super) async fn prepare(
    fence: &Fence<'_>,
    workload: &Instance,
    device: &str,
    shared: &ObservedVolume,
) -> Result<bool, Error> {
    let (client, project) = (&fence.cluster().client, &fence.cluster().project);
    // After a rollback, the workload may have other disks than the spec.
    let disk = workload.devices.as_ref().and_then(|all| all.get(device));
    let disk = disk.filter(|disk| disk.get("source") == Some(&shared.name));
    let Some((disk, path)) = disk.and_then(|disk| Some((disk, disk.get("path")?))) else {
        return Ok(false);
    };
    let at = location(shared);
    let Some(top) = folder(
        &client
            .send(at.aim(top_folder(project, at.pool, at.name)))
            .await?,
    ) else {
        return Ok(false);
    };
    if top.is_empty {
        volume::delete_lost_and_found(fence, at).await?;
    }
    let in_image = match client.send(file::get(project, &workload.name, path)).await {
        Err(error) if error.is_not_found() => None,
        file => folder(&file?),
    };
    let decision = first_content::decide(shared, top, in_image);
    match decision {
        FirstContent::Nothing => {}
        FirstContent::Present => volume::unmark_new(fence, at).await?,
        // Don't record this owner in the volume's config keys, so that the first non-root writer can still become the
        // owner.
        FirstContent::OwnerOnly(owner) => {
            volume::set_top_folder(fence, at, Some(owner), None).await?
        }
        FirstContent::Copy(owner, mode) => {
            // Set them on the workload's folder, because Incus also copies that folder's owner and mode to the volume.
            let (ids, bits) = (Some(owner.ids()), mode.map(|mode| mode.0));
            fence
                .send(file::set_owner_and_mode(
                    project,
                    &workload.name,
                    path,
                    ids,
                    bits,
                ))
                .await?;
            let mut disk = disk.clone();
            disk.insert("initial.copy".to_owned(), "true".to_owned());
            let devices = BTreeMap::from([(device.to_owned(), disk)]);
            fence
                .send(instance::patch_devices(
                    project,
                    workload,
                    &devices,
                    &BTreeMap::new(),
                ))
                .await?;
        }
    }
    Ok(matches!(decision, FirstContent::Copy(..)))
}

fn folder(file: &File) -> Option<Folder> {
    let Content::Folder(names) = &file.content else {
        return None;
    };
    Some(Folder {
        owner: Owner {
            uid: file.owner.user,
            gid: Some(file.owner.group),
        },
        is_empty: names.iter().all(|name| name == volume::LOST_AND_FOUND),
    })
}
