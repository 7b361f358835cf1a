//! Finds and uploads disk images. The provider reads and converts them, because only it has the file or the URL.

use std::collections::BTreeMap;

use domain_spec::image::disk::Checksum;
use incus::image::{self, Image, SplitImage};

use super::Pulls;
use super::permits::LockMode;
use super::{InUse, all, architecture, no_image};
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::error::Error;

/// The image property with the checksum of the published file.
const CHECKSUM: &str = "homelab-ops.checksum";

/// The image property that allows a sweep to delete the image. An apply imports the image before it publishes the
/// revision that uses it. Without this mark, another process could delete the new image as unused.
const WAS_DECLARED: &str = "homelab-ops.declared";

const PHASE: &str = "importing its disk image";

/// A guard that keeps this process from deleting a disk image.
pub struct Imported {
    _image: InUse,
}

/// Uploads the result of `convert`, unless the cluster has the image. `convert` gets the text of `metadata.yaml`.
/// Imports of the same image are serialized, so only the first app reads the image file.
pub async fn import<E, F>(
    context: &Context,
    app: &str,
    checksum: &Checksum,
    convert: impl FnOnce(String) -> F,
) -> Result<Imported, E>
where
    E: From<Error>,
    F: Future<Output = Result<SplitImage, E>>,
{
    let cluster = &context.cluster;
    let importing = async {
        let _permit = Pulls::of(cluster)
            .permits
            .acquire(checksum.digits(), LockMode::Shared)
            .await;
        if let Some(imported) = find(cluster, checksum).await? {
            return Ok(imported);
        }
        let architecture = retry_transient(|| architecture(cluster)).await?;
        let converted = convert(metadata(checksum, &architecture)).await?;
        Ok(upload(cluster, checksum, converted).await?)
    };
    context.deadline.wait_for(app, PHASE, importing).await?
}

/// Returns `metadata.yaml`. It is part of the fingerprint, so this text must never change. Incus refuses the date 0.
fn metadata(checksum: &Checksum, architecture: &str) -> String {
    format!(
        "architecture: {architecture}\ncreation_date: 1\nproperties:\n  description: \"{}\"\n  {CHECKSUM}: \"{checksum}\"\n",
        checksum.image_name()
    )
}

async fn upload(
    cluster: &Cluster,
    checksum: &Checksum,
    converted: SplitImage,
) -> Result<Imported, Error> {
    match cluster
        .client
        .finish(image::upload_split(&cluster.project, converted))
        .await
    {
        // A conflict means that another apply has uploaded the image.
        Err(error) if !error.is_conflict() => Err(error.into()),
        _ => find(cluster, checksum)
            .await?
            .ok_or_else(|| no_image(cluster, &checksum.image_name())),
    }
}

async fn find(cluster: &Cluster, checksum: &Checksum) -> Result<Option<Imported>, Error> {
    let images = retry_transient(|| all(cluster)).await?;
    let found = images
        .iter()
        .find(|image| checksum_of(image).as_ref() == Some(checksum));
    let locked = found.and_then(|image| Pulls::of(cluster).lock_for_use(image));
    Ok(locked.map(|image| Imported { _image: image }))
}

/// Returns the checksum of an uploaded disk image. Also checks the file name, because `incus publish` copies the
/// properties of an instance's image to a new image, but not the upload's file name.
fn checksum_of(image: &Image) -> Option<Checksum> {
    Checksum::parse(image.properties.get(CHECKSUM)?)
        .filter(|_| image.filename == SplitImage::DISK_NAME)
}

/// Whether `image` is the disk image that specs call `name`.
pub(super) fn has_name(image: &Image, name: &str) -> bool {
    checksum_of(image).is_some_and(|checksum| checksum.image_name() == name)
}

/// Whether `image` is a disk image that a revision has referred to.
pub(super) fn was_declared(image: &Image) -> bool {
    checksum_of(image).is_some() && image.properties.contains_key(WAS_DECLARED)
}

/// Records that a revision refers to `image`, if that is a disk image.
pub(super) async fn mark_declared(cluster: &Cluster, image: &Image) -> Result<(), Error> {
    if checksum_of(image).is_none() || was_declared(image) {
        return Ok(());
    }
    let properties = BTreeMap::from([(WAS_DECLARED.to_owned(), "true".to_owned())]);
    let request = image::patch_properties(&cluster.project, &image.fingerprint, &properties);
    Ok(cluster.client.send(request).await?)
}
