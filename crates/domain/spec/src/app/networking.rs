//! The network settings of an app: its private networks, its own card on the LAN, or the other app whose network it
//! uses. A card is a network interface of a workload. The card from the app's profiles and its `service` are defined
//! elsewhere.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use ipnet::{Ipv4Net, Ipv6Net};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{AppSpec, AppType, Strategy};
use crate::service::{DRAIN, Port, stable_hash};
use crate::value::mac::Mac;

/// The Incus device name of the card on the LAN. It can't collide with a volume's device, because volume names have no
/// `_`.
pub const LAN_DEVICE: &str = "lan_0";

/// The interface name of the LAN card in the workload. Many images expect the LAN on `eth0`, and Incus gives the
/// default route to the interface whose name comes first.
pub const LAN_INTERFACE: &str = "eth0";

/// The name of the card through which an app on the LAN reaches its stack.
pub const STACK_INTERFACE: &str = "eth1";

/// The name prefixes of a card on a private network: for its Incus device, and for its interface in the workload. A
/// number follows the prefix.
pub const PRIVATE_DEVICE: &str = "private_";
pub const PRIVATE_INTERFACE: &str = "priv";

/// How long a client may keep using an old address. Go programs, such as Caddy, cache `/etc/hosts` for five seconds.
const NAME_CACHE_TIME: Duration = Duration::from_secs(6);

/// The networks of an app.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Networking {
    /// The names of the app's private networks.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub private_networks: BTreeSet<String>,
    /// Further host names of the app, by private network. A change starts no new generation.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub private_aliases: BTreeMap<String, BTreeSet<String>>,
    /// The card on the LAN.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lan: Option<Lan>,
    /// The app of the same stack whose network this app uses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub network_of: Option<String>,
    /// Whether the app may connect to the unpublished ports of all stacks on its member.
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    pub reaches_all_ports: bool,
}

/// A card on the LAN.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Lan {
    /// The static address with its prefix length. Without one, the card uses DHCP.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub address: Option<Ipv4Net>,
    /// Whether a virtual machine takes `address` by itself, from its own settings or from a reservation in the router. A
    /// change of the address then starts no new generation.
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    pub is_set_by_guest: bool,
    /// The router for a static address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gateway: Option<Ipv4Addr>,
    /// The name servers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub dns: Vec<IpAddr>,
    /// The static IPv6 address with its prefix length.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub ipv6_address: Option<Ipv6Net>,
    /// The declared MAC address.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub mac: Option<Mac>,
    /// The declared interface of the members.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parent: Option<String>,
    /// The ports that `endpoints` lists. A change starts no new generation.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<Port>,
}

impl Lan {
    /// Returns the declared MAC address, or a default. The default depends only on the app's name, so a DHCP
    /// reservation in the router stays valid even if the cluster is rebuilt.
    pub fn mac_of(&self, app: &str) -> Mac {
        self.mac
            .unwrap_or_else(|| Mac::local(stable_hash(&format!("lan {app}"))))
    }

    pub fn endpoints(&self, address: Ipv4Addr) -> Vec<String> {
        self.ports
            .iter()
            .map(|port| format!("{address}:{port}"))
            .collect()
    }
}

impl Networking {
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Whether the workloads get a card on the LAN or on a private network.
    pub fn adds_cards(&self) -> bool {
        self.lan.is_some() || !self.private_networks.is_empty()
    }

    /// Whether the app gets its address from the LAN's DHCP server.
    pub fn uses_dhcp(&self) -> bool {
        self.lan.as_ref().is_some_and(|lan| lan.address.is_none())
    }

    /// Returns the declared address of a virtual machine on the LAN. Incus knows a guest's address only if the guest
    /// runs incus-agent.
    pub fn guest_address(&self) -> Option<Ipv4Addr> {
        let lan = self.lan.as_ref().filter(|lan| lan.is_set_by_guest)?;
        Some(lan.address?.addr())
    }

    pub fn aliases_on(&self, network: &str) -> impl Iterator<Item = &String> {
        self.private_aliases.get(network).into_iter().flatten()
    }

    /// Returns only the settings that go into the spec hash. Changing one of them starts a new generation.
    pub(super) fn hashed(&self) -> Self {
        Self {
            private_networks: self.private_networks.clone(),
            private_aliases: BTreeMap::new(),
            lan: self.lan.clone().map(|lan| Lan {
                address: lan.address.filter(|_| !lan.is_set_by_guest),
                is_set_by_guest: false,
                ports: Vec::new(),
                ..lan
            }),
            network_of: self.network_of.clone(),
            reaches_all_ports: self.reaches_all_ports,
        }
    }
}

/// The settings that are needed to check whether the networks of two apps are compatible. A plan often knows them
/// before the rest of a spec.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Peer {
    pub name: String,
    pub stack: Option<String>,
    pub is_exclusive: bool,
    pub service_address: Option<Ipv4Addr>,
    pub networking: Networking,
}

impl AppSpec {
    pub fn peer(&self) -> Peer {
        Peer {
            name: self.name.clone(),
            stack: self.stack.clone(),
            is_exclusive: self.r#type == AppType::GenericExclusive,
            service_address: self.address(),
            networking: self.networking.clone(),
        }
    }

    /// Whether the workloads keep the card of their profiles.
    pub fn has_profile_card(&self) -> bool {
        self.networking.network_of.is_none()
            && (self.networking.lan.is_none() || self.stack.is_some())
    }

    /// Whether the hosts file of the workloads has the names of other apps.
    pub fn has_host_names(&self) -> bool {
        self.stack.is_some() || !self.networking.private_networks.is_empty()
    }

    /// Returns the host name of an OCI container, or `None` if it uses the name of its Incus instance.
    pub fn hostname(&self) -> Option<&str> {
        let on_lan = self.networking.lan.as_ref().map(|_| self.name.as_str());
        self.workload.process.hostname.as_deref().or(on_lan)
    }

    /// Returns the shortest and the longest time for which a replaced workload keeps serving its clients.
    pub fn drain_times(&self) -> Option<(Duration, Duration)> {
        let declared = self.service.as_ref().map(|service| service.drain);
        if self.strategy() == Strategy::BlueGreen && !self.networking.private_networks.is_empty() {
            return Some((
                NAME_CACHE_TIME,
                NAME_CACHE_TIME.saturating_add(declared.unwrap_or(DRAIN)),
            ));
        }
        Some((Duration::ZERO, declared?))
    }
}
