//! Resolves image references to digests, and pulls and deletes images. A published declaration carries the digest, so
//! moving a tag or alias later changes nothing by itself.

mod builds;
mod config;
pub mod disk;
mod keep;
pub(crate) mod launcher;
mod locks;
mod login;
mod mark;
pub mod newer;
mod permits;
mod preload;
mod shipped;
mod sweep;

use std::collections::BTreeMap;
use std::sync::Arc;

use domain_spec::app::{AppSpec, Kind};
use domain_spec::image::{
    Image, ImageConfig, ImageReference, ImageServer, OciName, Protocol, Version,
};
use incus::image;
use incus::image_server::{self, ImageQuery, Name};

use crate::cluster::Cluster;
use crate::cluster::single_flight::SingleFlight;
use crate::error::{Error, ImageError};
use crate::observe;

pub(crate) use builds::known_equivalent;
pub use config::config;
pub use config::disk::folder as cache_folder;
pub(crate) use keep::{PullContext, ensure, must_pull};
pub(crate) use locks::{InUse, Pulls};
pub use login::changed_login;
pub(crate) use login::check_login;
pub(crate) use preload::preload;
pub use shipped::folder as agent_images;
pub(crate) use shipped::of_members;
pub(crate) use sweep::{discard, pulled, sweep, sweep_after_rollout};

/// The feature of Incus that OCI images need.
const OCI_EXTENSION: &str = "instance_oci";

/// Sets `spec.image.digest` if it is missing. Keeps an existing digest, even if the tag now points to another image.
pub(crate) async fn pin(cluster: &Cluster, mut spec: AppSpec) -> Result<AppSpec, Error> {
    if spec.image.digest.is_none() {
        spec.image.digest = Some(resolve(cluster, &spec).await?);
    }
    Ok(spec)
}

/// The current digest of a declared image: its fingerprint, or the digest of its OCI manifest. This downloads no image.
pub async fn resolve(cluster: &Cluster, spec: &AppSpec) -> Result<String, Error> {
    match &spec.image.server {
        None => resolve_local_or_shipped(cluster, &spec.image).await,
        Some(server) => resolve_remote(cluster, spec, server).await,
    }
}

/// Returns the image digest for new workloads, normally `digest`. If `digest` names a local image that has been
/// deleted, resolves the app's image reference again.
pub async fn renew(cluster: &Cluster, spec: &AppSpec, digest: String) -> Result<String, Error> {
    let image = &spec.image;
    if image.server.is_some() || keep::find(cluster, image, &digest).await?.is_some() {
        return Ok(digest);
    }
    match resolve_local_or_shipped(cluster, image).await {
        // A missing image is no error here, because the rollout may not need to create a workload.
        Err(Error::Image(ImageError::NoImage { .. })) => Ok(digest),
        resolved => resolved,
    }
}

/// Fails unless the cluster has the image with the digest of `spec`, or can pull it. Returns its OCI configuration, if
/// that is known.
pub(crate) async fn check_available(
    cluster: &Cluster,
    spec: &AppSpec,
) -> Result<Option<ImageConfig>, Error> {
    let digest = spec.image.digest.as_deref().unwrap_or_default();
    let is_here = keep::find(cluster, &spec.image, digest).await?.is_some();
    if is_here && spec.image.config.is_some() {
        return Ok(spec.image.config.clone());
    }
    if !is_here && !spec.image.is_oci() {
        let mut exact = spec.clone();
        exact.image.reference = ImageReference::Fingerprint(digest.to_owned());
        resolve(cluster, &exact).await?;
    }
    match config(cluster, spec, digest).await {
        Err(_) if is_here && !spec.needs_image_config() => Ok(None),
        config => config,
    }
}

/// Resolves an image in the cluster. If it is missing, tries the agent image that ships with this program.
async fn resolve_local_or_shipped(cluster: &Cluster, image: &Image) -> Result<String, Error> {
    match resolve_local(cluster, &image.reference).await {
        Err(missing @ Error::Image(ImageError::NoImage { .. })) => {
            shipped::resolve(cluster, image).await?.ok_or(missing)
        }
        resolved => resolved,
    }
}

async fn resolve_local(cluster: &Cluster, reference: &ImageReference) -> Result<String, Error> {
    let images = all(cluster).await?;
    let mut images = images.iter();
    let image = match reference {
        ImageReference::Alias(name) => images.find(|image| {
            image.aliases.iter().any(|alias| alias.name == *name) || disk::has_name(image, name)
        }),
        ImageReference::Fingerprint(start) => {
            images.find(|image| image.fingerprint.starts_with(start))
        }
    };
    let image = image.ok_or_else(|| no_image(cluster, reference.as_str()))?;
    Ok(image.fingerprint.clone())
}

/// Returns the fingerprints of the images that Incus has cached for other instances, and will delete when they expire.
pub async fn expiring(cluster: &Cluster) -> Result<Vec<String>, Error> {
    let images = cluster
        .shared::<SingleFlight<Vec<image::Image>>>()
        .last_or_read(list(cluster))
        .await?;
    let cached = images.iter().filter(|image| image.cached);
    Ok(cached.map(|image| image.fingerprint.clone()).collect())
}

/// Lists the cluster's images. Concurrent callers share one request.
pub(crate) async fn all(cluster: &Cluster) -> Result<Arc<Vec<image::Image>>, Error> {
    cluster
        .shared::<SingleFlight<Vec<image::Image>>>()
        .read(list(cluster))
        .await
}

async fn list(cluster: &Cluster) -> Result<Vec<image::Image>, Error> {
    match cluster.client.send(image::list(&cluster.project)).await {
        // The project doesn't exist. The preflight check reports that, so don't fail here.
        Err(error) if error.is_not_found() => Ok(Vec::new()),
        images => Ok(images?),
    }
}

fn no_image(cluster: &Cluster, written: &str) -> Error {
    Error::Image(ImageError::NoImage {
        written: written.to_owned(),
        project: cluster.project.clone(),
    })
}

async fn resolve_remote(
    cluster: &Cluster,
    spec: &AppSpec,
    server: &ImageServer,
) -> Result<String, Error> {
    let written = spec.image.reference.as_str();
    let failed = |cause| {
        Error::Image(ImageError::ImageServer {
            written: written.to_owned(),
            server: server.url.clone(),
            cause: Arc::new(cause),
        })
    };
    if server.protocol == Protocol::Oci {
        check_oci(cluster).await?;
        return oci_digest(cluster, server, written).await.map_err(failed);
    }
    let architecture = architecture(cluster).await?;
    let wanted = ImageQuery {
        name: match &spec.image.reference {
            ImageReference::Alias(alias) => Name::Alias(alias),
            ImageReference::Fingerprint(fingerprint) => Name::Fingerprint(fingerprint),
        },
        is_vm: spec.workload.kind == Kind::Vm,
        architecture: &architecture,
    };
    let found = match server.protocol {
        Protocol::Simplestreams => image_server::simplestreams::look_up(&server.url, &wanted).await,
        Protocol::Incus | Protocol::Oci => {
            image_server::public::look_up(&server.url, &wanted).await
        }
    };
    found.map_err(failed)
}

async fn oci_digest(
    cluster: &Cluster,
    server: &ImageServer,
    written: &str,
) -> Result<String, image_server::Error> {
    match OciName::parse(written) {
        Some(OciName {
            version: Version::Digest(digest),
            ..
        }) => Ok(digest),
        Some(OciName {
            repository,
            version: Version::Tag(tag),
        }) => {
            login::repository(cluster, server, &repository)
                .digest(&tag)
                .await
        }
        // This version of homelab rejects unparsable image names, so another version must have stored this one.
        None => Err(image_server::Error::NotFound {
            wanted: format!("{written:?}"),
        }),
    }
}

/// Fails early if this Incus cannot run OCI images. An older Incus would only fail at the pull.
async fn check_oci(cluster: &Cluster) -> Result<(), Error> {
    let server = cluster.server().await?;
    let has = |name: &String| name == OCI_EXTENSION;
    if server.api_extensions.iter().any(has) {
        Ok(())
    } else {
        Err(Error::Image(ImageError::NoOci {
            version: server.environment.server_version.clone(),
        }))
    }
}

/// Returns the most common architecture of the members. Offline members count, so that an image name resolves to the
/// same digest while a machine is off.
async fn architecture(cluster: &Cluster) -> Result<String, Error> {
    let server = cluster.server().await?;
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for member in observe::members(cluster).await? {
        *counts.entry(member.architecture).or_default() += 1;
    }
    let most = counts.into_iter().max_by_key(|(_, count)| *count);
    let own = || server.environment.architectures.first().cloned();
    Ok(most.map(|(name, _)| name).or_else(own).unwrap_or_default())
}

/// Returns the name that makes Incus pull exactly this digest.
fn exact_name(image: &Image, digest: &str) -> String {
    let is_oci = |server: &&ImageServer| server.protocol == Protocol::Oci;
    let registry = image.server.as_ref().filter(is_oci);
    match (registry, OciName::parse(image.reference.as_str())) {
        (Some(registry), Some(name)) => {
            let repository = image_server::oci::repository_to_pull(&registry.url, &name.repository);
            format!("{repository}@{digest}")
        }
        _ => digest.to_owned(),
    }
}
