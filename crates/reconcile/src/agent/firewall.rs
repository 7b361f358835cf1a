//! Reads the subnets that the agent needs to probe its member's firewall. `domain_automation::agent::firewall` makes
//! the decisions.

pub mod reload;

use domain_automation::agent::firewall::probe::{Interface, Subnets};
use incus::network::{self, Network};

use crate::cluster::Cluster;
use crate::error::Error;
use crate::observe::networks;
use crate::service::{bridge, host};

/// Only this project can have bridges.
const PROJECT: &str = "default";

/// Returns the subnets of the member to which the client is connected. `own_bridge` is the name of the agents' bridge.
pub async fn subnets(cluster: &Cluster, own_bridge: &str) -> Result<Subnets, Error> {
    let mut networks = networks::of_project(cluster, PROJECT).await?;
    // Read the full config of the agents' bridge. The list has only its addresses, and the NAT probe needs `ipv4.nat`.
    if let Some(own) = networks.iter_mut().find(|one| one.name == own_bridge) {
        *own = cluster
            .client
            .send(network::get(PROJECT, own_bridge))
            .await?;
    }
    let mut lan = None;
    if let Some(address) = host::address(cluster, &networks, &None).await?
        && let Some(interface) = host::lan_interface(cluster, address).await?
    {
        lan = Interface::parse(&format!("{address}/{}", interface.prefix_length));
    }
    let bridges = networks
        .into_iter()
        .filter(is_bridge)
        .map(|one| (one.name, one.config))
        .collect();
    Ok(Subnets { bridges, lan })
}

fn is_bridge(network: &Network) -> bool {
    network.is_managed_bridge() && network.status == "Created"
}

/// Returns the name of the bridge of the agent app.
pub fn bridge_of_agents(cluster: &Cluster, app: &str) -> String {
    bridge::name(cluster, app)
}
