//! Ensures that the cluster has an app's image before the rollout stops anything.
//!
//! Pulls run one at a time and through one member, because concurrent pulls can fail in Incus.

use std::collections::BTreeMap;
use std::time::Duration;

use domain::app::spec::Kind;
use domain::image::{Image, ImageServer, Protocol};
use incus::Outcome;
use incus::image::{self, Remote};

use super::mark::{self, Mark};
use super::turns::InUse;
use super::{all, check_oci, exact_name, login, no_image, shipped};
use crate::cluster::Cluster;
use crate::context::deadline::Deadline;
use crate::error::{Error, ImageError};

/// The maximum number of pulls. One retry covers a conflicting image with the same layers, another a race with another
/// process.
const ATTEMPTS: usize = 3;

/// The poll interval while another rollout still uses a conflicting image.
const PAUSE: Duration = Duration::from_millis(500);

/// The name of this rollout phase in messages.
const PHASE: &str = "pulling its image";

/// The app for which an image is pulled, and the deadline.
pub(crate) struct Pulling<'a> {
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
    let is_it = |there: &&image::Image| {
        if is_oci(image) {
            mark::oci_digest(there) == Some(digest)
        } else {
            there.fingerprint == digest
        }
    };
    Ok(all(cluster).await?.iter().find(is_it).cloned())
}

fn is_oci(image: &Image) -> bool {
    image.server.as_ref().map(|server| server.protocol) == Some(Protocol::Oci)
}

/// Pulls the image unless the cluster has it, and marks it as pulled by homelab.
///
/// The result is exactly the image that the digest names. Only images that homelab has pulled or Incus has cached may
/// be deleted to make room. After an error the next apply retries.
pub(crate) async fn ensure(
    cluster: &Cluster,
    image: &Image,
    pulling: &Pulling<'_>,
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
        return found.as_ref().map(InUse::unguarded).ok_or_else(|| {
            Error::Image(ImageError::ImageGone {
                written: image.reference.as_str().to_owned(),
                digest,
                project: cluster.project.clone(),
            })
        });
    };
    loop {
        if let Some(image) = at_hand(cluster, image).await? {
            return Ok(image);
        }
        let turn = pulling.or_end(cluster.pulls.turn.lock()).await?;
        if let Some(image) = ensure_alone(cluster, image, server, pulling).await? {
            return Ok(image);
        }
        drop(turn);
        pulling.or_end(tokio::time::sleep(PAUSE)).await?;
    }
}

/// The image, if the cluster has it. This waits for no pull of another app.
async fn at_hand(cluster: &Cluster, image: &Image) -> Result<Option<InUse>, Error> {
    let digest = image.digest.as_deref().unwrap_or_default();
    let Some(found) = find(cluster, image, digest).await? else {
        return Ok(None);
    };
    let Some(held) = cluster.pulls.take(&found) else {
        return Ok(None);
    };
    // Another task may have deleted the image before `take` locked it, so check again.
    let again = find(cluster, image, digest).await?;
    if again.as_ref().map(|image| &image.fingerprint) != Some(&found.fingerprint) {
        return Ok(None);
    }
    adopt(cluster, image, &found).await?;
    Ok(Some(held))
}

/// Finds or pulls the image while the caller holds the pull lock. `None`: another rollout still uses a conflicting
/// image.
async fn ensure_alone(
    cluster: &Cluster,
    image: &Image,
    server: &ImageServer,
    pulling: &Pulling<'_>,
) -> Result<Option<InUse>, Error> {
    let digest = image.digest.as_deref().unwrap_or_default();
    let mut failed = None;
    for attempt in 0..=ATTEMPTS {
        if let Some(found) = find(cluster, image, digest).await? {
            adopt(cluster, image, &found).await?;
            return Ok(cluster.pulls.take(&found));
        }
        if attempt == ATTEMPTS {
            break;
        }
        let there = match pull(cluster, image, server, pulling).await {
            Ok(there) => there,
            Err(Error::Image(ImageError::Pull { cause, .. })) if cause.is_conflict() => {
                let there = in_the_way(cluster, &cause).await?;
                failed = Some(pull_error(image, server, *cause));
                there
            }
            Err(error) => return Err(error),
        };
        let Some(there) = there else { continue };
        let Some(going) = cluster.pulls.let_go(&there.fingerprint) else {
            return Ok(None);
        };
        make_way(cluster, image, &there, pulling).await?;
        drop(going);
    }
    Err(failed.unwrap_or_else(|| no_image(cluster, image.reference.as_str())))
}

impl Pulling<'_> {
    /// Awaits a future until the deadline.
    async fn or_end<T>(&self, waiting: impl Future<Output = T>) -> Result<T, Error> {
        self.deadline.wait_for(self.app, PHASE, waiting).await
    }

    fn end(&self) -> Error {
        self.deadline.error(self.app, PHASE)
    }
}

/// Pulls an image. Returns the conflicting image if Incus kept one with the same layers instead, and otherwise `None`.
async fn pull(
    cluster: &Cluster,
    image: &Image,
    server: &ImageServer,
    pulling: &Pulling<'_>,
) -> Result<Option<image::Image>, Error> {
    if cluster.pulls.is_limited(&server.url) {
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
        r#type: match pulling.kind {
            Kind::Container => "container",
            Kind::Vm => "virtual-machine",
        },
    };
    // Don't mark an OCI image yet: its pull may yield another image with the same layers.
    let properties = if is_oci(image) {
        BTreeMap::new()
    } else {
        Mark::of(image)
            .map(|mark| mark.properties())
            .unwrap_or_default()
    };
    let request = image::pull(&cluster.project, &remote, &properties);
    // The pull continues after Ctrl-C or a timeout, and the next apply finds its result.
    let operation = match cluster
        .client
        .finish_until(request, pulling.deadline.expired())
        .await
    {
        Ok(Outcome::Finished(operation)) => operation,
        Ok(Outcome::Running(_)) => return Err(pulling.end()),
        Err(mut cause) => {
            if let Some(credentials) = &credentials {
                credentials.redact(&mut cause);
            }
            if cause.is_rate_limit() {
                cluster.pulls.limit(&server.url);
            }
            return Err(pull_error(image, server, cause));
        }
    };
    let fingerprint = operation.metadata.get("fingerprint");
    let Some(fingerprint) = fingerprint.and_then(|value| value.as_str()) else {
        return Ok(None);
    };
    let there = cluster
        .client
        .send(image::get(&cluster.project, fingerprint))
        .await?;
    let is_it = !is_oci(image) || mark::oci_digest(&there) == Some(digest);
    Ok((!is_it).then_some(there))
}

fn pull_error(image: &Image, server: &ImageServer, cause: incus::Error) -> Error {
    Error::Image(ImageError::Pull {
        written: image.reference.as_str().to_owned(),
        server: server.url.clone(),
        protocol: server.protocol,
        cause: Box::new(cause),
    })
}

/// Finds the image that made a pull fail. Incus copies the aliases of an image with the same layers to the new image,
/// and then reports them as taken. `None`: another process pulled the image first.
async fn in_the_way(
    cluster: &Cluster,
    cause: &incus::Error,
) -> Result<Option<image::Image>, Error> {
    let told = cause.to_string();
    let images = all(cluster).await?;
    let is_met = |image: &&image::Image| {
        let mut names = image.aliases.iter().map(|alias| alias.name.as_str());
        mark::is_oci(image) && names.any(|name| told.ends_with(name))
    };
    Ok(images.iter().find(is_met).cloned())
}

/// Marks a pulled OCI image that has no mark yet, for example after an interrupted pull. Such an image has no alias and
/// is not cached.
async fn adopt(cluster: &Cluster, image: &Image, found: &image::Image) -> Result<(), Error> {
    let ours = is_oci(image) && !found.cached && found.aliases.is_empty();
    let Some(mark) = Mark::of(image).filter(|_| ours && Mark::on(found).is_none()) else {
        return Ok(());
    };
    let properties = mark.properties();
    let request = image::patch_properties(&cluster.project, &found.fingerprint, &properties);
    Ok(cluster.client.send(request).await?)
}

/// Deletes an image with the same layers, which Incus confuses with the wanted image. Running instances don't need it.
async fn make_way(
    cluster: &Cluster,
    image: &Image,
    there: &image::Image,
    pulling: &Pulling<'_>,
) -> Result<(), Error> {
    if Mark::on(there).is_none() && mark::is_wanted(there) {
        let aliases = there.aliases.iter().map(|alias| alias.name.clone());
        return Err(Error::Image(ImageError::SameLayers {
            written: image.reference.as_str().to_owned(),
            fingerprint: there.fingerprint.clone(),
            aliases: aliases.collect(),
        }));
    }
    let request = image::delete(&cluster.project, &there.fingerprint);
    match cluster
        .client
        .finish_until(request, pulling.deadline.expired())
        .await
    {
        Ok(Outcome::Finished(_)) => Ok(()),
        Ok(Outcome::Running(_)) => Err(pulling.end()),
        Err(error) if error.is_not_found() => Ok(()),
        Err(error) => Err(error.into()),
    }
}
