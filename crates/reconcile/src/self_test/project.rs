//! Creates and removes the Incus project of a self-test. The removal is idempotent.

use core::time::Duration;

use domain_automation::self_test::project::{self as ours, DESCRIPTION, NAME};
use domain_automation::uninstall::{Leftovers, is_our_bridge};
use domain_fleet::facts::Facts;
use futures_util::future::join_all;
use incus::profile::ProfilePut;
use incus::{image, instance, profile, project};

use super::apps::OWNER;
use crate::cluster::{Cluster, Settings};
use crate::context::Context;
use crate::context::deadline::Deadline;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::networking::{docker, private_network};
use crate::observe::facts;
use crate::{app, observe, store, uninstall};

const TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// Returns a cluster with the user's connection and pool, which uses the self-test's project for both workloads and
/// records.
pub(super) fn cluster(user: &Cluster) -> Cluster {
    let settings = Settings {
        project: NAME.to_owned(),
        fleet_project: NAME.to_owned(),
        storage_pool: Some(user.storage_pool().to_owned()),
        shared_pool: None,
    };
    Cluster::new(user.client.clone(), settings)
}

/// Whether the self-test's project exists. Fails if one of the user's own projects has that name.
pub async fn is_left_over(user: &Cluster) -> Result<bool, Error> {
    ours::is_left_over(description(user).await?.as_deref()).map_err(Error::refused)
}

pub(crate) async fn description(user: &Cluster) -> Result<Option<String>, Error> {
    let mut projects = user.client.send(project::list()).await?.into_iter();
    Ok(projects
        .find(|one| one.name == NAME)
        .map(|one| one.description))
}

/// Creates the project, with a default profile that is derived from `facts` about the user's project.
pub(super) async fn create(cluster: &Cluster, facts: &Facts) -> Result<(), Error> {
    let client = &cluster.client;
    client
        .send(project::create(NAME, DESCRIPTION, &ours::config()))
        .await?;
    let default = ProfilePut {
        config: facts
            .profile_config
            .get("default")
            .cloned()
            .unwrap_or_default(),
        devices: ours::default_devices(facts),
        ..ProfilePut::default()
    };
    Ok(client
        .send(profile::replace(NAME, "default", &default))
        .await?)
}

/// Removes the project, if it exists, and everything that its apps have created outside of it.
pub async fn remove(user: &Cluster) -> Result<(), Error> {
    if !is_left_over(user).await? {
        return Ok(());
    }
    facts::read(user).await?;
    let context = Context::new(&cluster(user), &Deadline::new(Default::default(), TIMEOUT));
    Box::pin(destroy_shared(&context)).await?;
    retry_transient(|| Box::pin(delete_rest(&context))).await
}

/// Destroys the apps and the network as `tofu destroy` would, because they have rules in the members' forwards and tunnels.
async fn destroy_shared(context: &Context) -> Result<(), Error> {
    let fleet = store::read_fleet(&context.cluster).await?;
    let destroys = fleet.apps.keys().map(|app| {
        let destroy = app::Destroy {
            app: app.clone(),
            owner: Some(OWNER.to_owned()),
            volumes: None,
            keeps_unfinished: false,
        };
        Box::pin(app::destroy(context, destroy))
    });
    for destroyed in join_all(Vec::from_iter(destroys)).await {
        destroyed?;
    }
    for network in fleet.networks.keys() {
        Box::pin(private_network::destroy(context, network, OWNER)).await?;
    }
    Ok(())
}

async fn delete_rest(context: &Context) -> Result<(), Error> {
    let cluster = &context.cluster;
    let client = &cluster.client;
    let instances = client.send(instance::list_everywhere()).await?.into_iter();
    let (own, staying): (Vec<_>, Vec<_>) = instances.partition(|one| one.project == NAME);
    for member in uninstall::firewalls(cluster, &staying).await? {
        // The self-test may have found that this member runs no hook. Its project must go nevertheless.
        let _ = Box::pin(docker::close(&Fence::new(context), &member)).await;
    }
    let images = client.send(image::list(NAME)).await?.into_iter();
    let profiles = client.send(profile::names(NAME)).await?.into_iter();
    let bridges = crate::observe::networks::complete(cluster)
        .await?
        .into_iter();
    let rest = Leftovers {
        instances: own.into_iter().map(|one| one.name).collect(),
        firewalls: Vec::new(),
        volumes: Vec::new(),
        images: images.map(|one| one.fingerprint).collect(),
        bridges: bridges
            .filter(|one| is_our_bridge(NAME, &one.name, &one.description))
            .map(|one| one.name)
            .collect(),
        profiles: profiles
            .filter(|name| name != "default")
            .map(|name| (NAME.to_owned(), name))
            .collect(),
        project: Some(NAME.to_owned()),
        data: observe::stored::read(cluster).await?,
    };
    uninstall::delete(context, &rest).await
}
