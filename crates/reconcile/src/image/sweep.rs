//! Deletes unused images after a rollout or a destroy. Only deletes images that homelab itself has pulled.

use std::collections::BTreeSet;

use domain_fleet::observation::BASE_IMAGE;
use domain_fleet::store::Progress;
use domain_spec::app::key;
use domain_spec::image::Image;
use incus::{image, instance};

use super::Pulls;
use super::all;
use super::mark::Mark;
use crate::cluster::Cluster;
use crate::cluster::single_flight::SingleFlight;
use crate::error::Error;
use crate::store::{self, Fleet};

#[derive(Default)]
struct Sweeps(SingleFlight<()>);

/// Deletes the pulled images that no app declares and no instance was created from. An instance whose app is being
/// destroyed doesn't protect its image. Concurrent callers share one sweep.
pub(crate) async fn sweep(cluster: &Cluster) -> Result<(), Error> {
    cluster
        .shared::<Sweeps>()
        .0
        .read(run(cluster))
        .await
        .map(drop)
}

/// Like [`sweep`], but sends no request if the cached image list contains no image that homelab has pulled.
pub(crate) async fn sweep_after_rollout(cluster: &Cluster) -> Result<(), Error> {
    let images = cluster
        .shared::<SingleFlight<Vec<incus::image::Image>>>()
        .last_or_read(super::list(cluster))
        .await?;
    if pulled(&images).is_empty() {
        return Ok(());
    }
    sweep(cluster).await
}

/// Deletes an image that Incus can't unpack, but only if homelab has pulled it and can pull it again.
pub(crate) async fn discard(
    cluster: &Cluster,
    declared: &Image,
    fingerprint: &str,
) -> Result<(), Error> {
    let ours = pulled(&all(cluster).await?);
    if declared.server.is_some() && ours.iter().any(|(one, _)| one == fingerprint) {
        delete(cluster, fingerprint).await
    } else {
        Ok(())
    }
}

async fn run(cluster: &Cluster) -> Result<(), Error> {
    // If another app is pulling, skip the sweep. That app sweeps when its rollout ends.
    let Some(_permit) = Pulls::of(cluster).permits.try_block() else {
        return Ok(());
    };
    // List images before apps. An apply publishes its app before it pulls the image, so an image that was just pulled
    // can't look unused.
    let ours = pulled(&all(cluster).await?);
    if ours.is_empty() {
        return Ok(());
    }
    let fleet = store::read_fleet(cluster).await?;
    let has_tombstone = |app: &String| {
        let record = fleet.apps.get(app);
        let entry = record.and_then(|record| record.entry.as_ref());
        entry.is_some_and(|entry| entry.deleted.is_some())
    };
    // List the instances of all projects, because projects can share their images.
    let instances = cluster.client.send(instance::list_everywhere()).await?;
    let base_images = instances.iter().map(|instance| {
        let config = instance.config.as_ref()?;
        let base = config.get(BASE_IMAGE).map_or("", String::as_str);
        let is_leaving =
            instance.project == cluster.project && config.get(key::APP).is_some_and(has_tombstone);
        Some(if is_leaving { "" } else { base })
    });
    let (Some(declared), Some(running)) = (declared(&fleet), base_images.collect()) else {
        return Ok(());
    };
    for fingerprint in unused(&ours, &declared, &running) {
        delete(cluster, fingerprint).await?;
    }
    Ok(())
}

/// Deletes an image, unless a rollout of this process uses it.
async fn delete(cluster: &Cluster, fingerprint: &str) -> Result<(), Error> {
    let Some(_deletion) = Pulls::of(cluster).lock_for_deletion(fingerprint) else {
        return Ok(());
    };
    match cluster
        .client
        .finish(image::delete(&cluster.project, fingerprint))
        .await
    {
        Err(error) if !error.is_not_found() => Err(error.into()),
        _ => Ok(()),
    }
}

/// Returns the fingerprint and digest of each image that homelab has pulled, unless a user has given it an alias.
pub(crate) fn pulled(images: &[image::Image]) -> Vec<(String, String)> {
    let unnamed = images.iter().filter(|image| image.aliases.is_empty());
    unnamed
        .filter_map(|image| Some((image.fingerprint.clone(), Mark::digest_on(image)?)))
        .collect()
}

/// Returns the digests that apps and jobs declare, or that a restore may need. `None` if any declaration is unreadable.
fn declared(fleet: &Fleet) -> Option<BTreeSet<&str>> {
    let entries = fleet.apps.values().filter_map(|app| app.entry.as_ref());
    let live = entries.filter(|entry| entry.deleted.is_none());
    let digests: Option<Vec<Option<&str>>> = live
        .map(|entry| Some(entry.spec.as_ref()?.image.digest.as_deref()))
        .collect();
    // After a failed rollout the agent creates lost workloads from the last good declaration.
    let failed = fleet
        .apps
        .values()
        .filter(|app| matches!(app.progress(), Progress::Failed(_)));
    let last_good = failed.map(|app| app.last_good()?.image.digest.as_deref());
    // Keep restic's image, so that backups and restores don't depend on its registry.
    let restic = fleet
        .protected_units()
        .into_iter()
        .map(|unit| fleet.backup(&unit)?.image.digest.as_deref());
    let restorable = fleet
        .restorable_images()
        .map(|image| image.digest.as_deref());
    let jobs: Option<Vec<Option<&str>>> = fleet
        .live_jobs()
        .map(|(_, job)| {
            Some(
                job.spec()?
                    .container()
                    .and_then(|spec| spec.image.digest.as_deref()),
            )
        })
        .collect();
    Some(
        digests?
            .into_iter()
            .chain(jobs?)
            .chain(last_good)
            .chain(restic)
            .chain(restorable)
            .flatten()
            .collect(),
    )
}

/// Returns the fingerprints in `ours` that no app declares and no instance was created from. `running` must hold the
/// base image of every instance, including those on offline members.
fn unused<'a>(
    ours: &'a [(String, String)],
    declared: &BTreeSet<&str>,
    running: &BTreeSet<&str>,
) -> Vec<&'a str> {
    ours.iter()
        .filter(|(fingerprint, digest)| {
            // An app may refer to a pulled image as a local image, by fingerprint.
            let names = [digest, fingerprint].map(String::as_str);
            names.iter().all(|name| !declared.contains(name))
                && !running.contains(fingerprint.as_str())
        })
        .map(|(fingerprint, _)| fingerprint.as_str())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unused_excludes_declared_and_running_images() {
        let ours = [("f1", "d1"), ("f2", "d2"), ("f3", "d3")]
            .map(|(fingerprint, digest)| (fingerprint.to_owned(), digest.to_owned()));
        let gone = |declared: &[&'static str], running: &[&'static str]| {
            let (declared, running) = (declared.iter().copied(), running.iter().copied());
            unused(&ours, &declared.collect(), &running.collect()).join(" ")
        };
        assert_eq!(gone(&[], &[]), "f1 f2 f3");
        assert_eq!(gone(&["d1"], &["f2", "other"]), "f3");
        assert_eq!(gone(&["f1", "d3"], &[]), "f2");
        assert_eq!(gone(&["d1", "d2", "d3"], &[]), "");
    }
}
