//! Creates the fleet project, and checks the projects of a restricted certificate.

use domain_fleet::store::project::{DESCRIPTION, check_restricted, config};
use domain_spec::value::issue::Issue;
use incus::project::{self, Project};

use crate::cluster::Cluster;
use crate::error::Error;

pub(crate) async fn create(cluster: &Cluster) -> Result<(), Error> {
    let config = config(cluster.project == cluster.fleet_project);

    let name = &cluster.fleet_project;
    match cluster
        .client
        .send(project::create(name, DESCRIPTION, &config))
        .await
    {
        Ok(()) => Ok(()),
        // The project may exist despite the error: another process created it, or only the response was lost.
        Err(error) => match cluster.client.send(project::get(name)).await {
            Ok(_) => Ok(()),
            Err(_) => Err(error.into()),
        },
    }
}

/// Returns a warning for each of our two projects through which the client's restricted certificate could gain root.
pub async fn check_certificate(cluster: &Cluster) -> Result<Vec<Issue>, Error> {
    let server = cluster.server().await?;
    // An empty config over TLS means that the certificate is restricted: such a server always has an address in its
    // config, but Incus shows the config only to administrators.
    if server.auth_user_method != "tls" || !server.config.is_empty() {
        return Ok(Vec::new());
    }
    let is_ours = |one: &&Project| [&cluster.project, &cluster.fleet_project].contains(&&one.name);
    let check = |one: &Project| {
        let has_instances = one
            .used_by
            .iter()
            .any(|url| url.starts_with("/1.0/instances/"));
        check_restricted(
            &one.name,
            &one.config,
            has_instances || one.name == cluster.project,
        )
    };
    let projects = cluster.client.send(project::list()).await?;
    Ok(projects.iter().filter(is_ours).filter_map(check).collect())
}
