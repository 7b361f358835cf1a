//! Prepares a stopped OCI container with what can only be computed once the instance exists: its hosts file, its
//! launcher, and the ids of its user and groups.

use std::net::Ipv4Addr;

use domain_spec::app::AppSpec;
use domain_spec::app::oci::user::{self, Accounts};
use domain_spec::app::oci::{Config, launcher};
use domain_workloads::render::{Files, Target, hosts};
use futures_util::future::try_join;
use incus::file::{self, Content};
use incus::instance;

use super::files;
use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::error::{Error, RolloutError};
use crate::image;
use crate::networking::{edit_config, uplink};
use crate::snapshot::read_basic;

/// The size limit in bytes for reading `/etc/passwd` and `/etc/group`.
const MAX_SIZE: usize = 1 << 20;

pub(super) fn needs_preparation(spec: &AppSpec, target: &Target) -> bool {
    hosts::is_managed(spec, target) || user::needs_accounts(spec)
}

pub(super) async fn prepare(
    fence: &Fence<'_>,
    spec: &AppSpec,
    target: &Target,
    name: &str,
) -> Result<(), Error> {
    if !needs_preparation(spec, target) {
        return Ok(());
    }
    let cluster = fence.cluster();
    let instance = cluster
        .client
        .send(instance::get(&cluster.project, name))
        .await?;
    // Another process has started the workload. The old hosts file is already mounted, so a new one would have no
    // effect.
    if instance.status != "Stopped" {
        return Ok(());
    }
    let config = instance.expanded_config.clone().unwrap_or_default();
    if user::needs_accounts(spec) {
        Box::pin(set_identity(fence, spec, name, &config)).await?;
    }
    if launcher::is_in(&config) {
        Box::pin(image::launcher::write(fence, &instance)).await?;
    }
    if hosts::is_managed(spec, target) {
        let devices = instance.expanded_devices.unwrap_or_default();
        let mut member = None;
        if hosts::names_member(spec) {
            member = Some(member_address(cluster, name, &instance.location).await?);
        }
        let file = hosts::file(spec, target, name, &config, &devices, member);
        files::write(fence, name, &Files(vec![file])).await?;
    }
    Ok(())
}

async fn set_identity(
    fence: &Fence<'_>,
    spec: &AppSpec,
    name: &str,
    config: &Config,
) -> Result<(), Error> {
    let read = |path| read(fence.cluster(), name, path);
    let (passwd, group) = &try_join(read(user::PASSWD), read(user::GROUP)).await?;
    let identity = Accounts { passwd, group }
        .resolve(spec, config)
        .map_err(RolloutError::Identity)?;
    if identity.changes(config).is_empty() {
        return Ok(());
    }
    // The agent may add the hook of a lease to `raw.lxc` at any time, and this change must not remove it.
    edit_config(fence, name, |_, own| identity.changes(own)).await
}

/// Returns the address of the member at `location`. A single server has no entry among the members.
async fn member_address(
    cluster: &Cluster,
    workload: &str,
    location: &str,
) -> Result<Ipv4Addr, Error> {
    let listing = read_basic(cluster).await?.listing;
    let member = listing
        .urls
        .contains_key(location)
        .then(|| location.to_owned());
    let address = Box::pin(uplink::own_address(cluster, &listing, &member)).await?;
    let unknown = || RolloutError::HostsFile {
        workload: workload.to_owned(),
        reason: "its member has no IPv4 address for `host-gateway`. Write an address into `extra_hosts`",
    };
    Ok(address.ok_or_else(unknown)?)
}

/// Reads a file of the image. Treats anything but a regular file as empty.
async fn read(cluster: &Cluster, name: &str, path: &str) -> Result<String, Error> {
    let request = file::get(&cluster.project, name, path).with_size_limit(MAX_SIZE);
    match cluster.client.send(request).await.map(|file| file.content) {
        Ok(Content::Regular(bytes)) => Ok(String::from_utf8_lossy(&bytes).into_owned()),
        Err(error) if !error.is_not_found() => Err(error.into()),
        _ => Ok(String::new()),
    }
}
