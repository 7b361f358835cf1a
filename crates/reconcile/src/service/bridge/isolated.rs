//! Creates and deletes a bridge together with an ACL of the same name.

use std::collections::BTreeMap;

use domain::app::observation::Member;
use incus::network::acl;

use super::{PROJECT, name};
use crate::cluster::Cluster;
use crate::error::Error;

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

/// Treats 404 as success.
pub(crate) async fn delete(cluster: &Cluster, owner: &str) -> Result<(), Error> {
    super::try_delete(cluster, owner).await?;
    match cluster
        .client
        .send(acl::delete(PROJECT, &name(cluster, owner)))
        .await
    {
        Err(error) if !error.is_not_found() => Err(error.into()),
        _ => Ok(()),
    }
}
