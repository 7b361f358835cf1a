//! The image of the agent, which ships as a file with the provider and with `homelabctl`.
//!
//! The fingerprint is computed from that file, so the agent's spec can be stored before Incus has the image.

use std::collections::BTreeMap;
use std::path::PathBuf;

use bytes::Bytes;
use domain_spec::app::agent;
use domain_spec::image::Image;
use incus::image::{self, kernel_name};

use super::{all, architecture};
use crate::cluster::Cluster;
use crate::error::{Error, ImageError};
use crate::observe;

/// The agent's image archive for one CPU architecture.
struct Shipped {
    fingerprint: String,
    archive: Bytes,
}

/// Returns the fingerprint if the image is the agent that ships with this program.
pub(super) async fn resolve(cluster: &Cluster, image: &Image) -> Result<Option<String>, Error> {
    let shipped = read(cluster, image, None).await?;
    Ok(shipped.map(|shipped| shipped.fingerprint))
}

/// Maps members to the fingerprint of their agent image. Omits members with the architecture of the image `declared`.
pub(crate) async fn of_members(
    cluster: &Cluster,
    image: &Image,
    declared: &str,
) -> Result<BTreeMap<String, String>, Error> {
    let mut fingerprints = BTreeMap::new();
    if image.agent_version().is_none() {
        return Ok(fingerprints);
    }
    let images = all(cluster).await?;
    let Some(declared) = images.iter().find(|one| one.fingerprint == declared) else {
        return Ok(fingerprints);
    };
    for member in observe::members(cluster).await? {
        if member.architecture != kernel_name(&declared.architecture)
            && let Some(fingerprint) = ensure(cluster, image, Some(member.architecture)).await?
        {
            fingerprints.insert(member.name, fingerprint);
        }
    }
    Ok(fingerprints)
}

/// Uploads the shipped agent image if the cluster lacks it, and returns its fingerprint. `of` is the architecture, by
/// default the most common one among the members. Returns `None` if `image` is not the shipped agent image.
pub(super) async fn ensure(
    cluster: &Cluster,
    image: &Image,
    of: Option<String>,
) -> Result<Option<String>, Error> {
    if image.agent_version().is_none() {
        return Ok(None);
    }
    let version = image.reference.as_str();
    let alias = &of
        .as_ref()
        .map_or_else(|| version.to_owned(), |of| format!("{version}/{of}"));
    let has_alias = |one: &&image::Image| one.aliases.iter().any(|one| one.name == *alias);
    if let Some(found) = all(cluster).await?.iter().find(has_alias) {
        return Ok(Some(found.fingerprint.clone()));
    }
    let Some(shipped) = read(cluster, image, of).await? else {
        return Ok(None);
    };
    let (client, project) = (&cluster.client, &cluster.project);
    let uploaded = image::upload(project, shipped.archive, &BTreeMap::new());
    match client.finish(uploaded).await {
        Ok(_) => {}
        // Another apply has uploaded it.
        Err(error) if error.is_conflict() => {}
        Err(error) => return Err(error.into()),
    }
    match client
        .send(image::create_alias(project, alias, &shipped.fingerprint))
        .await
    {
        Err(error) if !error.is_conflict() => Err(error.into()),
        _ => Ok(Some(shipped.fingerprint)),
    }
}

async fn read(
    cluster: &Cluster,
    image: &Image,
    of: Option<String>,
) -> Result<Option<Shipped>, Error> {
    let Some(folder) = &cluster.agent_images else {
        return Ok(None);
    };
    if image.agent_version() != Some(agent::VERSION) {
        return Ok(None);
    }
    let architecture = match of {
        Some(of) => of,
        None => architecture(cluster).await?,
    };
    let path = folder.join(file_name(&architecture));
    let archive =
        std::fs::read(&path).map_err(|cause| Error::Image(ImageError::NoAgent { path, cause }))?;
    Ok(Some(Shipped {
        fingerprint: agent::fingerprint(&archive),
        archive: Bytes::from(archive),
    }))
}

fn file_name(architecture: &str) -> String {
    format!("homelab-agent_{architecture}.tar.gz")
}

/// Returns the folder with the agent's images: `agent` next to the running program. If that folder is missing and
/// `../share/homelab/agent` exists, returns the latter, which `make install` creates for `homelabctl`.
pub fn folder() -> Option<PathBuf> {
    let program = std::env::current_exe().ok()?;
    // macOS returns the path of a symbolic link to the program.
    #[cfg(target_os = "macos")]
    let program = program.canonicalize().unwrap_or(program);
    let beside = program.parent()?.join("agent");
    let shared = program.parent()?.parent()?.join("share/homelab/agent");
    Some(if !beside.is_dir() && shared.is_dir() {
        shared
    } else {
        beside
    })
}
