//! The agent's NIC: a `macvlan` on the LAN interface of its member. It has no IP address.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::{fs, io};

use domain::app::observation::Workload;
use incus::instance;
use incus::network;
use pnet_datalink::{MacAddr, NetworkInterface};
use reconcile::cluster::Cluster;
use rustix::net::{AddressFamily, SendFlags, SocketType};

use super::Error;

/// The name of the NIC, both as an Incus device and as a network interface in the agent's container.
pub(super) const NAME: &str = "homelab-lan";

/// Attaches the agent's NIC to the member's interface that has the IP address `host`. Returns that interface's MAC.
pub(super) async fn attach(
    cluster: &Cluster,
    own: &Workload,
    host: Ipv4Addr,
) -> Result<MacAddr, Error> {
    let Cluster {
        client, project, ..
    } = cluster;
    // Only the project `default` shows the interfaces of the host.
    for parent in client.send(network::names("default")).await? {
        let Ok(state) = client.send(network::state("default", &parent)).await else {
            continue;
        };
        if !state
            .addresses
            .iter()
            .any(|one| one.address.parse() == Ok(host))
        {
            continue;
        }
        let nic = [
            ("type", "nic"),
            ("nictype", "macvlan"),
            ("parent", &parent),
            ("name", NAME),
        ];
        let nic = nic.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let devices = [(NAME.to_owned(), nic.into())].into();
        let own = client.send(instance::get(project, &own.name)).await?;
        client
            .send(instance::patch_devices(
                project,
                &own,
                &devices,
                &BTreeMap::new(),
            ))
            .await?;
        return state
            .hwaddr
            .parse()
            .map_err(|_| format!("{parent} is not an Ethernet interface").into());
    }
    Err(format!("this member has no interface with the address {host}").into())
}

pub(super) async fn detach(cluster: &Cluster, own: &Workload) -> Result<(), Error> {
    let Cluster {
        client, project, ..
    } = cluster;
    let whole = client
        .send(instance::get_with_etag(project, &own.name))
        .await?;
    client
        .finish(instance::remove_devices(project, &whole, &[NAME]))
        .await?;
    Ok(())
}

/// Brings the NIC up through netlink, because the container has no `ip` program.
pub(super) fn up() -> io::Result<NetworkInterface> {
    const RTM_SETLINK: u16 = 19;
    const NLM_F_REQUEST: u16 = 1;
    const IFF_UP: u32 = 1;
    let nic = pnet_datalink::interfaces()
        .into_iter()
        .find(|one| one.name == NAME);
    let nic =
        nic.ok_or_else(|| io::Error::other(format!("the container has no interface {NAME}")))?;
    // Disable IPv6, or a router would give the NIC an address. Ignore errors, because the kernel may lack IPv6.
    let _ = fs::write(format!("/proc/sys/net/ipv6/conf/{NAME}/disable_ipv6"), "1");
    // `struct nlmsghdr` and `struct ifinfomsg` of rtnetlink(7).
    let message: [&[u8]; 7] = [
        &32_u32.to_ne_bytes(),
        &RTM_SETLINK.to_ne_bytes(),
        &NLM_F_REQUEST.to_ne_bytes(),
        &[0; 12],
        &nic.index.to_ne_bytes(),
        &IFF_UP.to_ne_bytes(),
        &IFF_UP.to_ne_bytes(),
    ];
    let kernel = rustix::net::socket(AddressFamily::NETLINK, SocketType::RAW, None)?;
    rustix::net::send(kernel, &message.concat(), SendFlags::empty())?;
    Ok(nic)
}
