//! Fills a newly declared volume with the files that the previous workload wrote at the volume's mount path.
//!
//! The files go into the root disk of the new workload. At its first start, Incus copies them into the empty volume.

use domain_spec::app::Extension;
use domain_spec::app::place::Place;
use domain_workloads::edited_files::editors;
use domain_workloads::preflight::changed_mounts::carried;
use domain_workloads::render::parents;
use domain_workloads::rollout::step::AttachedVolume;
use incus::file::{self, Content, File};
use incus::instance;
use incus::storage::volume::top_folder;

use super::Template;
use super::files::create_folder;
use crate::error::Error;
use crate::volume::{LOST_AND_FOUND, Location, Tree};

/// Copies the files into the stopped workload `name`.
pub(super) async fn fill(
    template: &Template<'_>,
    place: &Place,
    name: &str,
    volumes: &[AttachedVolume],
) -> Result<(), Error> {
    let Template { fence, spec, .. } = template;
    let can_fill = template.render.target.has(Extension::INITIAL_COPY);
    let Some(before) = template.last_good.filter(|_| can_fill) else {
        return Ok(());
    };
    let mut earlier = editors(before, template.observation).into_iter();
    let Some(old) = earlier.find(|one| one.place == *place && one.name != name) else {
        return Ok(());
    };
    let (cluster, carried) = (fence.cluster(), carried(spec, before));
    let (client, project) = (&cluster.client, &cluster.project);
    for attached in volumes {
        let new = attached.owner_change.as_ref().filter(|one| one.is_new);
        let Some(new) = new.filter(|_| carried.contains_key(attached.volume.as_str())) else {
            continue;
        };
        let path = &new.path;
        match client.send(file::get(project, &old.name, path)).await {
            Err(error) if error.is_not_found() => continue,
            Ok(folder) if is_empty(&folder) => continue,
            answer => drop(answer?),
        }
        let (pool, volume) = (attached.pool.as_str(), attached.source.as_str());
        let at = Location {
            pool,
            name: volume,
            member: new.member.as_deref(),
        };
        if !is_empty(
            &client
                .send(at.aim(top_folder(project, pool, volume)))
                .await?,
        ) {
            return Err(Error::refused(format!(
                "the volume {volume} has an older copy of {path:?} from a start that has failed. \
                 Delete it with `incus storage volume delete {pool} {volume}`, and apply again"
            )));
        }
        for folder in parents(path) {
            create_folder(fence, name, folder, domain_spec::app::Owner::ROOT).await?;
        }
        let from = Tree::of_instance(cluster, &old.name).await?;
        let to = Tree::of_instance(cluster, name).await?;
        // If another process has started the workload, the volume is already mounted at the path.
        if client.send(instance::get(project, name)).await?.status != "Stopped" {
            return Ok(());
        }
        fence.check_now().await?;
        // Skip declared files. They may be secrets, which must not end up in backups.
        let is_declared = |path: &str| before.files.contains_key(path);
        from.copy(&to, path, is_declared).await.map_err(|error| {
            Error::refused(format!(
                "can't copy {path:?} of {} into the volume {volume}: {error}",
                old.name
            ))
        })?;
    }
    Ok(())
}

/// Whether there is nothing to copy: `file` is a regular file, or a folder that holds at most `lost+found`.
fn is_empty(file: &File) -> bool {
    match &file.content {
        Content::Folder(names) => names.iter().all(|name| name == LOST_AND_FOUND),
        Content::Link(_) => false,
        Content::Regular(_) => true,
    }
}
