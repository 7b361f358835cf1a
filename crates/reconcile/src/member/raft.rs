//! Removes the stale Raft node that a failed join has left in Incus's database. The agent on the database leader does
//! this, because IncusOS has no shell.

use core::time::Duration;

use domain_fleet::member::Address;
use domain_machines::member::observation::Roles;
use domain_machines::member::raft::{REMOVE_RAFT_NODE, check_stale, remover};
use incus::cluster::{member, members};
use incus::exec::exec_recorded;
use incus::instance::Command;
use tokio::time::timeout;

use crate::cluster::Cluster;
use crate::error::Error;
use crate::snapshot::read_basic;
use crate::store;

const TIME_LIMIT: Duration = Duration::from_secs(20);

/// Before a join, asks that agent to remove a stale node at `address`. Ignores a failure, because such a node is rare.
pub(super) async fn request_removal(cluster: &Cluster, address: &Address) {
    let _ = timeout(TIME_LIMIT, Box::pin(ask(cluster, address))).await;
}

async fn ask(cluster: &Cluster, address: &Address) -> Option<()> {
    let fleet = store::known_fleet(cluster).await.ok()?;
    let (app, _) = fleet.agent()?;
    let members = cluster.client.send(members()).await.ok()?;
    let members = members
        .iter()
        .map(|one| (one.server_name.as_str(), Roles::read(&one.roles)));
    let agents = read_basic(cluster).await.ok()?.app(app).workloads;
    let agent = remover(members, &agents)?;
    let command = Command {
        command: vec![REMOVE_RAFT_NODE.to_owned(), address.to_string()],
        ..Command::default()
    };
    exec_recorded(&cluster.client, &cluster.project, &agent.name, &command)
        .await
        .ok()
        .map(drop)
}

/// Removes the stale node at `address`. Runs in the agent on the database leader.
pub async fn remove_node(cluster: &Cluster, address: &str) -> Result<(), Error> {
    let members = cluster.client.send(members()).await?;
    check_stale(address, members.iter().map(|one| one.url.as_str())).map_err(Error::refused)?;
    Ok(cluster
        .client
        .send(member::remove_raft_node(address))
        .await?)
}
