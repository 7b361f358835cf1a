//! Ensures that the cluster has an app's image before the rollout stops anything.
//!
//! All pulls go through one member, because Incus can fail if two members download the same image. Different images
//! download concurrently. If a pull fails or collides while others are running, it is retried alone.

use std::collections::BTreeMap;
use std::time::Duration;

use domain_spec::app::Kind;
use domain_spec::image::{Image, ImageServer, Protocol};
use incus::Outcome;
use incus::image::{self, Remote};

use super::Pulls;
use super::locks::InUse;
use super::mark::{self, Mark};
use super::permits::{LockMode, PullPermit};
use super::{all, check_oci, disk, exact_name, login, no_image, shipped};
use crate::cluster::Cluster;
use crate::context::deadline::Deadline;
use crate::error::{Error, ImageError};

/// The maximum number of pulls of one image: the first try, a retry after deleting an existing image with the same
/// layers, and a retry after colliding with another process's pull.
const ATTEMPTS: usize = 3;

/// How often a pull checks whether it can delete an existing image with the same layers, which another rollout uses.
const PAUSE: Duration = Duration::from_millis(500);

/// The name of this rollout phase in messages.
const PHASE: &str = "pulling its image";

/// The app for which an image is pulled, and the deadline.
pub(crate) struct PullContext<'a> {
    pub(crate) app: &'a str,
    pub(crate) kind: Kind,
    pub(crate) deadline: &'a Deadline,
}

/// The image with this digest, if the cluster has it.
pub(super) async fn find(
    cluster: &Cluster,
    image: &Image,
    digest: &str,
) -> Result<Option<image::Image>, Error> {
    Ok(all(cluster)
        .await?
        .iter()
        .find(|one| has_digest(one, image, digest))
        .cloned())
}

/// Whether `image` comes from a server, and is not among the cluster's `images`.
pub(crate) fn must_pull(images: &[image::Image], image: &Image) -> bool {
    let digest = image.digest.as_deref().unwrap_or_default();
    image.server.is_some() && !images.iter().any(|one| has_digest(one, image, digest))
}

fn has_digest(existing: &image::Image, image: &Image, digest: &str) -> bool {
    if is_oci(image) {
        mark::oci_digest(existing) == Some(digest)
    } else {
        existing.fingerprint == digest
    }
}

fn is_oci(image: &Image) -> bool {
    image.server.as_ref().map(|server| server.protocol) == Some(Protocol::Oci)
}

/// Pulls the image unless the cluster has it, and marks it as pulled by homelab.
///
/// Returns exactly the image that the digest names. Incus confuses images that have the same layers, so such an image
/// is deleted first, but only if homelab has pulled it or Incus has cached it. After an error the next apply retries.
pub(crate) async fn ensure(
    cluster: &Cluster,
    image: &Image,
    pull_context: &PullContext<'_>,
) -> Result<InUse, Error> {
    let Some(server) = &image.server else {
        let digest = image.digest.clone().unwrap_or_default();
        // Fail now if the local image is gone, before the rollout stops a workload.
        let mut found = find(cluster, image, &digest).await?;
        if found.is_none()
            && let Some(fingerprint) = shipped::ensure(cluster, image, None).await?
        {
            found = find(cluster, image, &fingerprint).await?;
        }
        if let Some(found) = &found {
            disk::mark_declared(cluster, found).await?;
        }
        return found.as_ref().map(InUse::unguarded).ok_or_else(|| {
            Error::Image(ImageError::ImageGone {
                written: image.reference.as_str().to_owned(),
                digest,
                project: cluster.project.clone(),
            })
        });
    };
    let digest = image.digest.as_deref().unwrap_or_default();
    let mut mode = LockMode::Shared;
    loop {
        if let Some(image) = lock_existing(cluster, image).await? {
            return Ok(image);
        }
        let permit = pull_context
            .until_deadline(Pulls::of(cluster).permits.acquire(digest, mode))
            .await?;
        match find_or_pull(cluster, image, server, pull_context, &permit).await {
            Ok(Some(image)) => return Ok(image),
            Ok(None) => {}
            // The other downloads may be the cause, for example by filling the disk with their temporary files.
            Err(Error::Image(ImageError::Pull { cause, .. }))
                if permit.has_overlapped() && !cause.is_rate_limit() => {}
            Err(error) => return Err(error),
        }
        drop(permit);
        mode = LockMode::Exclusive;
        pull_context
            .until_deadline(tokio::time::sleep(PAUSE))
            .await?;
    }
}

/// Locks and returns the image if the cluster already has it. Doesn't wait for the pulls of other apps.
async fn lock_existing(cluster: &Cluster, image: &Image) -> Result<Option<InUse>, Error> {
    let digest = image.digest.as_deref().unwrap_or_default();
    let Some(found) = find(cluster, image, digest).await? else {
        return Ok(None);
    };
    let Some(in_use) = Pulls::of(cluster).lock_for_use(&found) else {
        return Ok(None);
    };
    // Another task may have deleted the image before it was locked, so check again.
    let again = find(cluster, image, digest).await?;
    if again.as_ref().map(|image| &image.fingerprint) != Some(&found.fingerprint) {
        return Ok(None);
    }
    adopt(cluster, image, &found).await?;
    Ok(Some(in_use))
}

/// Finds or pulls the image. Returns `None` if an existing image with the same layers must be deleted first, but
/// another rollout still uses it or may have just pulled it.
async fn find_or_pull(
    cluster: &Cluster,
    image: &Image,
    server: &ImageServer,
    pull_context: &PullContext<'_>,
    permit: &PullPermit<'_>,
) -> Result<Option<InUse>, Error> {
    let digest = image.digest.as_deref().unwrap_or_default();
    let mut failed = None;
    for attempt in 0..=ATTEMPTS {
        if let Some(found) = find(cluster, image, digest).await? {
            adopt(cluster, image, &found).await?;
            return Ok(Pulls::of(cluster).lock_for_use(&found));
        }
        if attempt == ATTEMPTS {
            break;
        }
        let existing = match pull(cluster, image, server, pull_context, permit).await {
            Ok(existing) => existing,
            Err(Error::Image(ImageError::Pull { cause, .. })) if cause.is_conflict() => {
                let existing = find_conflicting(cluster, &cause).await?;
                failed = Some(pull_error(image, server, *cause));
                existing
            }
            Err(error) => return Err(error),
        };
        let Some(existing) = existing else { continue };
        if !permit.try_make_exclusive() {
            return Ok(None);
        }
        let Some(deletion) = Pulls::of(cluster).lock_for_deletion(&existing.fingerprint) else {
            return Ok(None);
        };
        delete_conflicting(cluster, image, &existing, pull_context).await?;
        drop(deletion);
    }
    Err(failed.unwrap_or_else(|| no_image(cluster, image.reference.as_str())))
}

impl PullContext<'_> {
    /// Awaits a future until the deadline.
    async fn until_deadline<T>(&self, waiting: impl Future<Output = T>) -> Result<T, Error> {
        self.deadline.wait_for(self.app, PHASE, waiting).await
    }

    fn deadline_error(&self) -> Error {
        self.deadline.error(self.app, PHASE)
    }
}

/// Pulls an image. Returns `Some(other)` if the pull collided with an existing image `other` that has the same layers.
async fn pull(
    cluster: &Cluster,
    image: &Image,
    server: &ImageServer,
    pull_context: &PullContext<'_>,
    permit: &PullPermit<'_>,
) -> Result<Option<image::Image>, Error> {
    if Pulls::of(cluster).is_limited(&server.url) {
        return Err(Error::Image(ImageError::RateLimit {
            server: server.url.clone(),
        }));
    }
    if server.protocol == Protocol::Oci {
        check_oci(cluster).await?;
    }
    let digest = image.digest.as_deref().unwrap_or_default();
    let name = exact_name(image, digest);
    let credentials = login::credentials(cluster, server);
    let remote = Remote {
        server: &server.url,
        credentials: credentials.as_ref(),
        protocol: server.protocol.as_str(),
        name: &name,
        r#type: match pull_context.kind {
            Kind::Container => "container",
            Kind::Vm => "virtual-machine",
        },
    };
    // Don't mark an OCI image as ours during the pull: Incus may return a user's image with the same layers.
    let properties = if is_oci(image) {
        BTreeMap::new()
    } else {
        Mark::of(image)
            .map(|mark| mark.properties())
            .unwrap_or_default()
    };
    let request = image::pull(&cluster.project, &remote, &properties);
    let download = async {
        let doing = request.doing().to_owned();
        let operation = cluster.client.send(request).await?;
        permit.set_operation(&operation.id);
        // The pull continues after Ctrl-C or a timeout, and the next apply finds its result.
        match pull_context
            .until_deadline(cluster.client.follow(&doing, &operation))
            .await
        {
            Ok(ended) => ended.map(Some),
            Err(_) => Ok(None),
        }
    };
    let downloaded: Result<_, incus::Error> = download.await;
    let operation = match downloaded {
        Ok(Some(operation)) => operation,
        Ok(None) => return Err(pull_context.deadline_error()),
        Err(mut cause) => {
            if let Some(credentials) = &credentials {
                credentials.redact(&mut cause);
            }
            if cause.is_rate_limit() {
                Pulls::of(cluster).limit(&server.url);
            }
            return Err(pull_error(image, server, cause));
        }
    };
    let fingerprint = operation.metadata.get("fingerprint");
    let Some(fingerprint) = fingerprint.and_then(|value| value.as_str()) else {
        return Ok(None);
    };
    let existing = cluster
        .client
        .send(image::get(&cluster.project, fingerprint))
        .await?;
    let is_match = !is_oci(image) || mark::oci_digest(&existing) == Some(digest);
    Ok((!is_match).then_some(existing))
}

fn pull_error(image: &Image, server: &ImageServer, cause: incus::Error) -> Error {
    Error::Image(ImageError::Pull {
        written: image.reference.as_str().to_owned(),
        server: server.url.clone(),
        protocol: server.protocol,
        cause: Box::new(cause),
    })
}

/// Finds the existing image that made a pull fail by having the same layers. The error message of Incus ends with an
/// alias of that image. Returns `None` if no alias matches: another process has then pulled the wanted image first.
async fn find_conflicting(
    cluster: &Cluster,
    cause: &incus::Error,
) -> Result<Option<image::Image>, Error> {
    let message = cause.to_string();
    let images = all(cluster).await?;
    let is_conflicting = |image: &&image::Image| {
        let mut names = image.aliases.iter().map(|alias| alias.name.as_str());
        mark::is_oci(image) && names.any(|name| message.ends_with(name))
    };
    Ok(images.iter().find(is_conflicting).cloned())
}

/// Marks an OCI image as pulled by homelab if an interrupted pull has left it unmarked. Skips an image that has an
/// alias or the `cached` flag, because an image that homelab pulls has neither.
async fn adopt(cluster: &Cluster, image: &Image, found: &image::Image) -> Result<(), Error> {
    let ours = is_oci(image) && !found.cached && found.aliases.is_empty();
    let Some(mark) = Mark::of(image).filter(|_| ours && Mark::on(found).is_none()) else {
        return Ok(());
    };
    let properties = mark.properties();
    let request = image::patch_properties(&cluster.project, &found.fingerprint, &properties);
    Ok(cluster.client.send(request).await?)
}

/// Deletes `existing`, which blocks the pull of `image` by having the same layers. Running instances are unaffected.
async fn delete_conflicting(
    cluster: &Cluster,
    image: &Image,
    existing: &image::Image,
    pull_context: &PullContext<'_>,
) -> Result<(), Error> {
    if Mark::on(existing).is_none() && mark::belongs_to_user(existing) {
        let aliases = existing.aliases.iter().map(|alias| alias.name.clone());
        return Err(Error::Image(ImageError::SameLayers {
            written: image.reference.as_str().to_owned(),
            fingerprint: existing.fingerprint.clone(),
            aliases: aliases.collect(),
        }));
    }
    let request = image::delete(&cluster.project, &existing.fingerprint);
    match cluster
        .client
        .finish_until(request, pull_context.deadline.expired())
        .await
    {
        Ok(Outcome::Finished(_)) => Ok(()),
        Ok(Outcome::Running(_)) => Err(pull_context.deadline_error()),
        Err(error) if error.is_not_found() => Ok(()),
        Err(error) => Err(error.into()),
    }
}
