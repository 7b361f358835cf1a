//! The agent's NIC on the LAN: a `macvlan` on the LAN interface of its member. It has no IP address.

use std::net::Ipv4Addr;

use domain_fleet::observation::Workload;
use domain_spec::app::agent::LAN_NIC;
use pnet_datalink::MacAddr;
use reconcile::cluster::Cluster;
use reconcile::devices::agent;
use reconcile::service::lan_interface;

use crate::{BoxError, netlink};

/// Attaches the agent's NIC to the member's interface that has the IP address `host`. Returns that interface's MAC.
pub(super) async fn attach(
    cluster: &Cluster,
    own: &Workload,
    host: Ipv4Addr,
) -> Result<MacAddr, BoxError> {
    let parent = lan_interface(cluster, host).await?;
    let parent =
        parent.ok_or_else(|| format!("the member has no interface with the address {host}"))?;
    let device = &parent.device;
    if parent.has_strict_hwaddr {
        return Err(format!(
            "IncusOS drops the agent's ARP replies, because `strict_hwaddr` is set on {device}"
        )
        .into());
    }
    let hwaddr = parent.hwaddr.parse();
    let hwaddr = hwaddr.map_err(|_| format!("{device} is not an Ethernet interface"))?;
    // A `macvlan` disappears with its parent, but Incus keeps the device and so wouldn't add it again.
    if netlink::find(LAN_NIC).is_none() {
        detach(cluster, own).await?;
    }
    let nic = [
        ("type", "nic"),
        ("nictype", "macvlan"),
        ("parent", device),
        ("name", LAN_NIC),
    ];
    agent::add(cluster, own, LAN_NIC, &nic).await?;
    Ok(hwaddr)
}

pub(super) async fn detach(cluster: &Cluster, own: &Workload) -> Result<(), BoxError> {
    Ok(agent::remove(cluster, own, |name| name == LAN_NIC).await?)
}
