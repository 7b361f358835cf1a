//! Chooses whether an app gets the launcher, and writes it into a new workload.

use bytes::Bytes;
use domain_fleet::store::AppRecord;
use domain_spec::app::AppSpec;
use domain_spec::app::oci::launcher::{DOCKER_MARK, PATH};
use domain_spec::image::supports_architecture;
use domain_workloads::process_model;
use futures_util::future::try_join;
use incus::file::{self, Content, File};
use incus::instance::Instance;

use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::error::{Error, RolloutError};
use crate::observe::Listing;

/// Each architecture, as the kernel names it, and its launcher. That is empty if `build.rs` couldn't compile it.
static LAUNCHERS: [(&str, &[u8]); 2] = [
    (
        "x86_64",
        include_bytes!(concat!(env!("OUT_DIR"), "/x86_64")),
    ),
    (
        "aarch64",
        include_bytes!(concat!(env!("OUT_DIR"), "/aarch64")),
    ),
];

/// Returns the value of `image.has_launcher` with which an apply publishes `spec`.
pub(crate) async fn choose(
    cluster: &Cluster,
    spec: &AppSpec,
    before: &AppRecord,
    listing: &Listing,
) -> Result<bool, Error> {
    let server = cluster.server().await?;
    // A single server has no entry among the members.
    let own = server.environment.architectures.first();
    let of_members = listing.members.iter().map(|member| &member.architecture);
    let architectures = Vec::from_iter(of_members.chain(own).cloned());
    let launchers = LAUNCHERS.map(|(name, program)| (name, !program.is_empty()));
    process_model::has_launcher(spec, before, &architectures, &launchers).map_err(|issue| {
        Error::Preflight {
            app: spec.name.clone(),
            issues: vec![issue],
        }
    })
}

/// Writes the launcher and Docker's mark into the root disk of a stopped instance.
pub(crate) async fn write(fence: &Fence<'_>, instance: &Instance) -> Result<(), Error> {
    let (_, program) = LAUNCHERS
        .into_iter()
        .filter(|(_, program)| !program.is_empty())
        .find(|(name, _)| supports_architecture(name, &instance.architecture))
        .ok_or_else(|| RolloutError::NoLauncher(instance.architecture.clone()))?;
    let put = |path, bytes| {
        let file = File {
            content: Content::Regular(Bytes::from_static(bytes)),
            owner: file::Owner {
                user: 0,
                group: 0,
                mode: Some(0o755),
            },
        };
        let project = &fence.cluster().project;
        fence.send(file::put(project, &instance.name, path, &file))
    };
    try_join(put(PATH, program), put(DOCKER_MARK, &[])).await?;
    Ok(())
}
