//! Finds the LAN address and the LAN interface of a machine. On IncusOS, Incus doesn't list the interface that has
//! the address, so these functions ask IncusOS first.

use core::time::Duration;
use std::net::Ipv4Addr;

use incus::network::{self, Network, NetworkState};
use incus::os::{self, Interface};
use tokio::time::Instant;

use super::on;
use crate::cluster::Cluster;
use crate::error::Error;

/// How long an address found on a machine's interfaces is cached.
const CACHE_TTL: Duration = Duration::from_secs(300);

/// The network interface that has a machine's LAN address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LanInterface {
    /// The name of the kernel's device.
    pub device: String,
    pub hwaddr: String,
    /// The length of the subnet's prefix.
    pub prefix_length: u8,
    /// Whether the machine drops outgoing frames with another MAC address than `hwaddr`.
    pub has_strict_hwaddr: bool,
}

/// Finds the interface that has the address `host`, on the machine to which the client is connected.
pub async fn lan_interface(
    cluster: &Cluster,
    host: Ipv4Addr,
) -> Result<Option<LanInterface>, Error> {
    // Only the project `default` shows the interfaces of the host.
    let devices: Vec<(String, bool)> = match os_interfaces(cluster, &None).await? {
        Some(interfaces) => interfaces
            .iter()
            .map(|one| (one.device(), one.has_strict_hwaddr))
            .collect(),
        None => {
            let names = cluster.client.send(network::names("default")).await?;
            names.into_iter().map(|name| (name, false)).collect()
        }
    };
    for (device, has_strict_hwaddr) in devices {
        let state = cluster
            .client
            .send(network::state("default", &device))
            .await;
        let Ok(NetworkState {
            hwaddr, addresses, ..
        }) = state
        else {
            continue;
        };
        if let Some(address) = addresses.iter().find(|one| one.address.parse() == Ok(host)) {
            let prefix_length = address.netmask.parse().unwrap_or(32);
            return Ok(Some(LanInterface {
                device,
                hwaddr,
                prefix_length,
                has_strict_hwaddr,
            }));
        }
    }
    Ok(None)
}

/// Returns the cluster address and the subnet of the member to which the client is connected.
pub(crate) async fn own_subnet(cluster: &Cluster) -> Result<Option<ipnet::Ipv4Net>, Error> {
    let server = cluster.server().await?;
    let address = server
        .config
        .get("cluster.https_address")
        .and_then(|text| text.parse::<std::net::SocketAddrV4>().ok());
    let Some(host) = address.map(|address| *address.ip()) else {
        return Ok(None);
    };
    Ok(lan_interface(cluster, host)
        .await?
        .and_then(|interface| ipnet::Ipv4Net::new(host, interface.prefix_length).ok()))
}

/// Returns the LAN address of `member`. `networks` are the networks that Incus lists.
pub(crate) async fn address(
    cluster: &Cluster,
    networks: &[Network],
    member: &Option<String>,
) -> Result<Option<Ipv4Addr>, Error> {
    let mut hosts = cluster.shared::<super::Shared>().hosts.lock().await;
    if let Some((address, _)) = hosts.get(member).filter(|(_, at)| at.elapsed() < CACHE_TTL) {
        return Ok(Some(*address));
    }
    let address = match os_interfaces(cluster, member).await? {
        Some(interfaces) => address_on_incusos(&interfaces),
        None => address_on_linux(cluster, networks, member).await?,
    };
    hosts.extend(address.map(|address| (member.clone(), (address, Instant::now()))));
    Ok(address)
}

/// Returns the interfaces that IncusOS reports. `None` if the machine doesn't run IncusOS, or if this client is
/// restricted and lacks the permission.
pub(crate) async fn os_interfaces(
    cluster: &Cluster,
    member: &Option<String>,
) -> Result<Option<Vec<Interface>>, Error> {
    match cluster.client.send(on(os::interfaces(), member)).await {
        Err(error) if error.status() == Some(403) => Ok(None),
        interfaces => Ok(interfaces?),
    }
}

/// Prefers a wired interface to a tunnel, and then an interface with the role `management`.
fn address_on_incusos(interfaces: &[Interface]) -> Option<Ipv4Addr> {
    let ranked = interfaces.iter().filter_map(|one| {
        let address = one
            .addresses
            .iter()
            .find_map(|address| address.parse().ok())?;
        let is_management = one.roles.iter().any(|role| role == "management");
        Some((
            (
                one.r#type == "wireguard",
                !is_management,
                one.r#type == "vlan",
                &one.name,
            ),
            address,
        ))
    });
    ranked.min().map(|(_, address)| address)
}

/// Prefers a NIC, or a bridge that contains a NIC, to interfaces such as tunnels.
async fn address_on_linux(
    cluster: &Cluster,
    networks: &[Network],
    member: &Option<String>,
) -> Result<Option<Ipv4Addr>, Error> {
    let listed = |name: &String| networks.iter().find(|one| one.name == *name);
    let type_of = |name: &String| listed(name).map_or("", |one| one.r#type.as_str());
    let (client, project) = (&cluster.client, &cluster.project);
    let mut names = client.send(on(network::names(project), member)).await?;
    // Incus 6.0.4 lists the interfaces of the member that we are connected to. The NICs of `member` may have other
    // names.
    let mut cards = Vec::new();
    if member.is_some() {
        // Ignore an error, because a restricted client lacks the permission.
        cards = client
            .send(on(network::card_names(), member))
            .await
            .unwrap_or_default();
        names.retain(|name| !cards.contains(name));
        names.extend_from_slice(&cards);
    }
    let is_nic = |name: &String| {
        cards.contains(name) || matches!(type_of(name), "physical" | "bond" | "vlan")
    };
    names.retain(|name| listed(name).is_none_or(|one| !one.managed && one.r#type != "loopback"));
    let mut found = Vec::new();
    for name in &names {
        let request = on(network::state(&cluster.project, name), member);
        let state = match cluster.client.send(request).await {
            Err(error) if error.is_not_found() => continue,
            state => state?,
        };
        let is_lan = is_nic(name) || state.bridge.upper_devices.iter().any(is_nic);
        let rank = (
            is_bridge_of_docker(name),
            state.state != "up",
            !is_lan,
            type_of(name) == "bridge",
            name,
        );
        let mut global = state.addresses.iter().filter(|one| one.scope == "global");
        let address = global.find_map(|one| one.address.parse::<Ipv4Addr>().ok());
        found.extend(address.map(|address| (rank, address)));
    }
    Ok(found.into_iter().min().map(|(.., address)| address))
}

/// Incus may not recognise the NIC in a LAN bridge, such as a veth. A bridge of Docker would then rank as high.
fn is_bridge_of_docker(name: &str) -> bool {
    let is_id = |id: &str| id.len() == 12 && id.bytes().all(|one| one.is_ascii_hexdigit());
    name.starts_with("docker") || name.strip_prefix("br-").is_some_and(is_id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bridges_of_docker_are_told_from_those_of_the_lan() {
        let names = ["docker0", "br-02d71f030c50", "br0", "br-lan", "vmbr0"];
        let expected = [true, true, false, false, false];
        assert_eq!(names.map(is_bridge_of_docker), expected);
    }

    #[test]
    fn the_address_on_incusos_is_that_of_the_wired_management_interface() {
        let interface = |name: &str, r#type: &str, role: &str, address: &str| Interface {
            name: name.to_owned(),
            r#type: r#type.to_owned(),
            addresses: vec!["2001:db8::7".to_owned(), address.to_owned()],
            roles: vec![role.to_owned()],
            has_strict_hwaddr: false,
        };
        let interfaces = [
            interface("home", "wireguard", "management", "10.8.0.7"),
            interface("san", "interface", "storage", "10.9.0.7"),
            interface("uplink", "interface", "management", "192.0.2.7"),
        ];
        assert_eq!(
            address_on_incusos(&interfaces),
            Some(Ipv4Addr::new(192, 0, 2, 7))
        );
    }
}
