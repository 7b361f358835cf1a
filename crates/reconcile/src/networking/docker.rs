//! Opens and closes Docker's firewall on the members that have Docker, without starting an app.

use std::collections::BTreeSet;

use domain_workloads::networking::docker;
use incus::network;

use super::{hooks, machine};
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::observe::{self, facts};
use crate::service::on;

/// Only this project shows the interfaces of a member.
const PROJECT: &str = "default";

/// Returns the online members that have Docker, unless the project forbids hooks.
pub(crate) async fn members(cluster: &Cluster) -> Result<Vec<Option<String>>, Error> {
    let facts = facts::known(cluster).await?;
    let mut found = Vec::new();
    if facts.project_config.is_some() && !facts.forbids_low_level() {
        let listing = observe::list(cluster).await?;
        for member in super::private_network::online(&listing) {
            if is_on(cluster, &member).await? {
                found.push(member);
            }
        }
    }
    Ok(found)
}

async fn is_on(cluster: &Cluster, member: &Option<String>) -> Result<bool, Error> {
    let request = on(network::state(PROJECT, docker::BRIDGE), member);
    match cluster.client.send(request).await {
        Ok(_) => Ok(true),
        // A restricted certificate sees no interface.
        Err(error) if error.is_not_found() || error.status() == Some(403) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Opens the firewall for `networks` and for our own bridges. Returns whether the member has Docker.
pub(crate) async fn open(
    context: &Context,
    member: &Option<String>,
    networks: &BTreeSet<String>,
) -> Result<bool, Error> {
    if !is_on(&context.cluster, member).await? {
        return Ok(false);
    }
    let facts = facts::read(&context.cluster).await?;
    if !facts.forbids_low_level() {
        let hook = docker::opening(networks, &facts.dhcp_bridges);
        hooks::run(&Fence::new(context), member, &[hook]).await?;
    }
    Ok(true)
}

pub(crate) async fn close(fence: &Fence<'_>, member: &Option<String>) -> Result<(), Error> {
    match hooks::try_run(fence, member, &[docker::closing()]).await? {
        None => Ok(()),
        Some(_) => Err(Error::refused(format!(
            "iptables can't delete the chain HOMELAB on {}. Delete the rules that `iptables -S | grep 'j HOMELAB'` shows there, and run the command again",
            machine(member)
        ))),
    }
}
