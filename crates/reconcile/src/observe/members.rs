//! Lists the members of the cluster.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_fleet::observation::Member;
use domain_machines::member::observation::{Roles, Status};
use domain_workloads::render::Api;
use incus::cluster;
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::Listing;
use crate::cluster::Cluster;
use crate::error::Error;

const OUTAGE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The members; none where Incus is not clustered.
pub(crate) async fn members(cluster: &Cluster) -> Result<Vec<Member>, Error> {
    Ok(machines(cluster).await?.members)
}

/// Returns a listing without instances: the members, or the standalone server.
pub(crate) async fn machines(cluster: &Cluster) -> Result<Listing, Error> {
    let server = cluster.server().await?;
    if !server.environment.server_clustered {
        return Ok(Listing {
            standalone: Some(server.environment.server_name.clone()),
            ..Listing::default()
        });
    }
    let members = cluster.client.send(cluster::members()).await?;
    let is_group_only = |one: &&cluster::Member| scheduler_mode(one) == "group";
    let group_only = members.iter().filter(is_group_only);
    let blocked = members
        .iter()
        .filter(|one| Status::read(&one.status) == Status::Blocked);
    Ok(Listing {
        blocked: blocked.map(|one| one.server_name.clone()).collect(),
        group_only: group_only.map(|one| one.server_name.clone()).collect(),
        urls: members
            .iter()
            .map(|one| (one.server_name.clone(), one.url.clone()))
            .collect(),
        failure_domains: members
            .iter()
            .filter(|one| !["", "default"].contains(&one.failure_domain.as_str()))
            .map(|one| (one.server_name.clone(), one.failure_domain.clone()))
            .collect(),
        voters: members
            .iter()
            .filter(|one| Roles::read(&one.roles).votes)
            .map(|one| one.server_name.clone())
            .collect(),
        outages: members
            .iter()
            .filter_map(|one| Some((one.server_name.clone(), one.last_heartbeat()?.to_owned())))
            .collect(),
        members: members.into_iter().map(member).collect(),
        ..Listing::default()
    })
}

/// Completes when a member that is not among the `outages` goes offline. The caller then restarts its list of
/// instances: a running request waits 20 s for a dead member, but a new request skips that member.
pub(super) async fn until_next_outage(
    cluster: &Cluster,
    outages: oneshot::Receiver<BTreeMap<String, String>>,
) {
    let outages = outages.await.unwrap_or_default();
    loop {
        sleep(OUTAGE_POLL_INTERVAL).await;
        if let Ok(machines) = machines(cluster).await
            && machines
                .outages
                .keys()
                .any(|member| !outages.contains_key(member))
        {
            return;
        }
    }
}

/// Returns the member's `scheduler.instance` setting: `all`, `group` or `manual`.
fn scheduler_mode(member: &cluster::Member) -> &str {
    let setting = member.config.get("scheduler.instance").map(String::as_str);
    setting.filter(|word| !word.is_empty()).unwrap_or("all")
}

/// Returns the API address and certificate of each machine. Omits a server that listens only on its Unix socket.
pub(crate) async fn apis(cluster: &Cluster) -> Result<BTreeMap<String, Api>, Error> {
    let environment = cluster.server().await?.environment.clone();
    let api = |address: &str| Api::new(address.to_owned(), environment.certificate.clone());
    if !environment.server_clustered {
        let address = environment.addresses.first();
        let alone = address.map(|address| (environment.server_name.clone(), api(address)));
        return Ok(alone.into_iter().collect());
    }
    let members = cluster.client.send(cluster::members()).await?;
    let of_member = |member: &incus::cluster::Member| {
        let address = member.url.strip_prefix("https://")?;
        Some((member.server_name.clone(), api(address)))
    };
    Ok(members.iter().filter_map(of_member).collect())
}

fn member(member: incus::cluster::Member) -> Member {
    Member {
        schedulable: scheduler_mode(&member) == "all",
        status: Status::read(&member.status).into(),
        name: member.server_name,
        groups: member.groups,
        architecture: member.architecture,
    }
}

impl Listing {
    /// Returns the names of the members, or the name of a server without a cluster.
    pub fn machine_names(&self) -> Vec<String> {
        self.members
            .iter()
            .map(|member| member.name.clone())
            .chain(self.standalone.clone())
            .collect()
    }
}
