//! Searches the subnet of the agent's member for a machine that is not at its declared address.

use core::time::Duration;
use std::net::Ipv4Addr;

use domain_fleet::member::{Address, MemberSpec};
use domain_machines::member::pending::search_range;
use domain_spec::value::name::first_label;
use futures_util::{StreamExt as _, stream};
use incus::server;
use incus::service::{self, Via};

use super::observe;
use crate::cluster::Cluster;
use crate::error::Error;

/// A machine in the same LAN accepts a connection within this time.
const CONNECT_TIME: Duration = Duration::from_secs(1);
const HOSTS_AT_A_TIME: usize = 32;

/// Whether anything accepts connections at `address`. This costs no request to the cluster.
pub(super) async fn listens(address: &Address) -> bool {
    let Ok(socket) = address.to_string().parse() else {
        return false;
    };
    service::connect(socket, &Via::Direct, CONNECT_TIME)
        .await
        .is_ok()
}

/// Returns the address of the only machine that has the member's name, trusts our certificate and is in no cluster.
pub(super) async fn find(cluster: &Cluster, spec: &MemberSpec) -> Result<Option<Ipv4Addr>, Error> {
    let Some(own) = crate::service::own_subnet(cluster).await? else {
        return Ok(None);
    };
    let ask = |host: Ipv4Addr| async move {
        let address = Address {
            host: host.to_string(),
            port: spec.address.port,
        };
        if !listens(&address).await {
            return None;
        }
        // The request fails unless the machine trusts our certificate.
        let server = observe::machine(cluster, &address, None)
            .ok()?
            .send(server::get())
            .await
            .ok()?;
        (first_label(&server.environment.server_name) == spec.name
            && !server.environment.server_clustered)
            .then_some(host)
    };
    let answers: Vec<_> = stream::iter(search_range(own))
        .map(ask)
        .buffer_unordered(HOSTS_AT_A_TIME)
        .collect()
        .await;
    let found: Vec<Ipv4Addr> = answers.into_iter().flatten().collect();
    Ok(found.first().copied().filter(|_| found.len() == 1))
}
