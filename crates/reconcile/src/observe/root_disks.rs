//! Lists kept root disks (root disks that outlive a workload), converted to volumes so that the code for volumes
//! handles them too.

use crate::cluster::Cluster;
use crate::error::Error;
use domain_fleet::root_disk::carrier;
use domain_spec::app::Kind;
use incus::storage::root;
use incus::storage::volume::Volume;

/// Lists the kept root disks of a pool, each converted to a volume.
pub(crate) async fn list(cluster: &Cluster, pool: &str) -> Result<Vec<Volume>, Error> {
    let project = &cluster.project;
    let of = |kind: Kind| {
        cluster
            .client
            .send(root::list(project, pool, kind.instance_type()))
    };
    let (containers, machines) = tokio::try_join!(of(Kind::Container), of(Kind::Vm))?;
    let convert = |one: Volume| {
        let (name, config) = carrier::as_volume(&one.name, &one.config)?;
        let user = (!carrier::is_carrier(&one.name))
            .then(|| format!("/1.0/instances/{}?project={project}", one.name));
        Some(Volume {
            name,
            config,
            used_by: Vec::from_iter(user),
            ..one
        })
    };
    Ok(containers
        .into_iter()
        .chain(machines)
        .filter_map(convert)
        .collect())
}

/// Returns the member for a location, or `None` on a standalone server, which reports the location "none".
pub(crate) fn member_of(location: &str) -> Option<&str> {
    Some(location).filter(|name| !["", "none"].contains(name))
}
