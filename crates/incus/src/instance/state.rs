//! The runtime state of an instance: its processes, network interfaces and addresses.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::Deserialize;

use crate::lenient::null_as_empty;

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct InstanceState {
    /// `Running`, `Stopped` and so on.
    pub status: String,
    pub status_code: u16,
    /// The host's PID of the instance's init process; 0 when stopped.
    pub pid: i64,
    pub processes: i64,
    /// The network interfaces by name; none when stopped.
    #[serde(deserialize_with = "null_as_empty")]
    pub network: BTreeMap<String, InterfaceState>,
    /// The disks whose usage the storage driver knows, by device name.
    #[serde(deserialize_with = "null_as_empty")]
    pub disk: BTreeMap<String, DiskState>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct DiskState {
    /// In bytes; 0 or negative if the storage driver doesn't know.
    pub usage: i64,
}

/// One network interface of an instance.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct InterfaceState {
    #[serde(deserialize_with = "null_as_empty")]
    pub addresses: Vec<Address>,
    /// The MAC address.
    pub hwaddr: String,
    /// The name of the host's end of this interface, such as `veth1a2b`. Some guests report the guest's end instead.
    pub host_name: String,
    /// `up` or `down`.
    pub state: String,
    /// `broadcast`, `loopback` and so on.
    pub r#type: String,
    /// The traffic since the interface was created.
    #[serde(deserialize_with = "null_as_empty")]
    pub counters: Counters,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Counters {
    pub bytes_received: u64,
    pub bytes_sent: u64,
    pub packets_received: u64,
    pub packets_sent: u64,
}

/// One address of an interface.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Address {
    /// `inet` or `inet6`.
    pub family: String,
    pub address: String,
    /// The length of the network's prefix.
    pub netmask: String,
    /// `global`, `link` or `local`.
    pub scope: String,
}

impl InstanceState {
    /// Returns the address at which to contact the instance's service: a global address of a NIC, preferring IPv4 and
    /// then the first interface by name.
    ///
    /// `is_card` gets an interface's name and MAC address, and returns whether it is an Incus NIC. This excludes
    /// interfaces that the guest has created, such as a Docker bridge.
    pub fn service_address(&self, is_card: impl Fn(&str, &str) -> bool) -> Option<IpAddr> {
        let cards = self.network.iter();
        let cards = cards.filter(|(name, interface)| is_card(name, &interface.hwaddr));
        let addresses = cards.flat_map(|(_, interface)| interface.global_addresses());
        addresses.min_by_key(IpAddr::is_ipv6)
    }

    /// Returns all global addresses, ordered by interface name, with those of Incus NICs first.
    pub fn global_addresses(&self, is_card: impl Fn(&str, &str) -> bool) -> Vec<IpAddr> {
        let mut interfaces: Vec<_> = self.network.iter().collect();
        interfaces.sort_by_key(|(name, interface)| !is_card(name, &interface.hwaddr));
        let interfaces = interfaces.into_iter();
        interfaces
            .flat_map(|(_, interface)| interface.global_addresses())
            .collect()
    }
}

impl InterfaceState {
    fn global_addresses(&self) -> impl Iterator<Item = IpAddr> {
        let is_loopback = self.r#type == "loopback";
        self.addresses
            .iter()
            .filter(move |address| !is_loopback && address.scope == "global")
            .filter_map(|address| address.address.parse().ok())
    }
}
