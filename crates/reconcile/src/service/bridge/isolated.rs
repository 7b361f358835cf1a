//! Creates and deletes a bridge together with an ACL of the same name.

use std::collections::BTreeMap;

use domain_fleet::observation::Member;
use incus::network::{self, acl};

use super::{PROJECT, name};
use crate::cluster::Cluster;
use crate::error::{Error, ignore_not_found};

/// Creates a bridge whose instances reach only `peers`. `config` must name the ACL, and `owner` must be new.
pub(crate) async fn create(
    cluster: &Cluster,
    owner: &str,
    config: &BTreeMap<String, String>,
    peers: &str,
    members: &[Member],
) -> Result<(), Error> {
    let request = acl::create(
        PROJECT,
        &name(cluster, owner),
        &format!("homelab {owner}"),
        peers,
    );
    cluster.client.send(request).await?;
    super::create(cluster, owner, config, members).await
}

/// Deletes the bridge and the ACL of `owner`. Treats 404 as success.
pub(crate) async fn delete(cluster: &Cluster, owner: &str) -> Result<(), Error> {
    delete_named(cluster, &name(cluster, owner)).await
}

pub(crate) async fn delete_named(cluster: &Cluster, name: &str) -> Result<(), Error> {
    ignore_not_found(cluster.client.send(network::delete(PROJECT, name)).await)?;
    ignore_not_found(cluster.client.send(acl::delete(PROJECT, name)).await)
}
