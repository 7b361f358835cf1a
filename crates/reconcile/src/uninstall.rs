//! Finds and deletes what a `tofu destroy` leaves in Incus. `domain_automation::uninstall` decides what is ours.

use core::time::Duration;

use domain_automation::uninstall::{self, Leftovers};
use domain_fleet::helper::is_helper;
use domain_fleet::observation::BASE_IMAGE;
use domain_fleet::store::project::DESCRIPTION;
use domain_spec::app::agent::shipped_version;
use incus::instance::{self, Instance};
use incus::{image, profile, project};

use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::{Error, ignore_not_found};
use crate::networking::docker;
use crate::service::bridge;
use crate::volume::copies;
use crate::{observe, store};

/// Returns the leftovers. Fails while the fleet still has an app or a stack.
pub async fn find(cluster: &Cluster) -> Result<Leftovers, Error> {
    let client = &cluster.client;
    cluster.server().await?;
    let everywhere = client.send(instance::list_everywhere()).await?;
    let (helpers, staying): (Vec<_>, Vec<_>) = everywhere
        .into_iter()
        .partition(|one| one.project == cluster.project && is_helper(&one.name, &one.description));
    let own = staying.iter().filter(|one| one.project == cluster.project);
    let fleet = store::read_fleet(cluster).await?;
    uninstall::check(
        &fleet,
        own.map(|one| (one.name.as_str(), one.config.as_ref())),
    )
    .map_err(Error::refused)?;

    let bridges = crate::observe::networks::complete(cluster)
        .await?
        .into_iter();
    let mut found = Leftovers {
        instances: helpers.into_iter().map(|one| one.name).collect(),
        images: images(cluster, &staying).await?,
        bridges: bridges
            .filter(|one| uninstall::is_our_bridge(&cluster.project, &one.name, &one.description))
            .map(|one| one.name)
            .collect(),
        ..Leftovers::default()
    };
    for volume in observe::stored::read(cluster).await? {
        found.add_volume(volume);
    }
    let projects = client.send(project::list()).await?.into_iter();
    for project in
        projects.filter(|one| [&cluster.project, &cluster.fleet_project].contains(&&one.name))
    {
        let profiles = client.send(profile::list(&project.name)).await?.into_iter();
        let ours = profiles.filter(|one| {
            uninstall::is_our_profile(
                &one.name,
                &one.config,
                project.name == cluster.fleet_project,
            )
        });
        found
            .profiles
            .extend(ours.map(|one| (project.name.clone(), one.name)));
        // Keep a fleet project that also held the workloads, because it may contain the user's own objects.
        if project.description == DESCRIPTION && project.name != cluster.project {
            found.project = Some(project.name);
        }
    }
    // The API can't show the rules. They go before the fleet's records, so none are left without those.
    if found.project.is_some() || !found.profiles.is_empty() {
        found.firewalls = firewalls(cluster, &staying).await?;
    }
    Ok(found)
}

/// Returns the members with Docker, unless one of the instances that stay needs our rules there.
pub(crate) async fn firewalls(
    cluster: &Cluster,
    staying: &[Instance],
) -> Result<Vec<Option<String>>, Error> {
    if uninstall::needs_firewall(staying.iter().map(|one| one.config.as_ref())) {
        return Ok(Vec::new());
    }
    Box::pin(docker::members(cluster)).await
}

/// Returns the agent's images and those that we have pulled. Skips images that are in use, because projects can share
/// images.
async fn images(cluster: &Cluster, staying: &[Instance]) -> Result<Vec<String>, Error> {
    let all = cluster.client.send(image::list(&cluster.project)).await?;
    let agents = all.iter().filter(|one| {
        one.aliases
            .iter()
            .any(|alias| shipped_version(&alias.name).is_some())
    });
    let pulled = crate::image::pulled(&all)
        .into_iter()
        .map(|(fingerprint, _)| fingerprint);

    let used = Vec::from_iter(
        staying
            .iter()
            .filter_map(|one| one.config.as_ref()?.get(BASE_IMAGE)),
    );
    Ok(agents
        .map(|one| one.fingerprint.clone())
        .chain(pulled)
        .filter(|one| !used.contains(&one))
        .collect())
}

/// Deletes everything in `leftovers`, including its data. After an error, a new [`find`] returns the rest.
pub async fn delete(context: &Context, leftovers: &Leftovers) -> Result<(), Error> {
    let (fence, project) = (Fence::new(context), &context.cluster.project);
    for name in &leftovers.instances {
        // The instance may be stopped already.
        let _ = fence
            .finish(instance::set_state(
                project,
                name,
                instance::Action::Stop,
                Duration::ZERO,
                true,
            ))
            .await;
        ignore_not_found(fence.finish(instance::delete(project, name)).await)?;
    }
    for member in &leftovers.firewalls {
        Box::pin(docker::close(&fence, member)).await?;
    }
    for volume in &leftovers.volumes {
        copies::delete_temporary(&fence, volume).await?;
    }
    for fingerprint in &leftovers.images {
        ignore_not_found(fence.finish(image::delete(project, fingerprint)).await)?;
    }
    for name in &leftovers.bridges {
        bridge::isolated::delete_named(&context.cluster, name).await?;
    }
    for (project, name) in &leftovers.profiles {
        ignore_not_found(fence.send(profile::delete(project, name)).await)?;
    }
    for volume in &leftovers.data {
        #[expect(
            clippy::disallowed_methods,
            reason = "the user has passed --delete-data, or the volume belongs to a throw-away app"
        )]
        copies::delete(&fence, volume).await?;
    }
    if let Some(name) = &leftovers.project {
        ignore_not_found(fence.send(project::delete(name)).await)?;
    }
    Ok(())
}
