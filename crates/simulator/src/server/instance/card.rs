//! The network cards of an instance: their addresses, and conflicts between them.

use std::net::Ipv4Addr;

use super::super::answer::ApiError;
use super::super::state::{Config, Key, State};
use super::Instance;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Card {
    /// The name of the device in Incus.
    pub device: String,
    /// The name inside the instance.
    pub interface: String,
    /// The managed network, or else the parent.
    pub network: String,
    /// `None` with DHCP.
    pub address: Option<Ipv4Addr>,
    /// `None` before the first start, unless the device sets it.
    pub mac: Option<String>,
}

fn network_of(device: &Config) -> Option<&String> {
    device.get("network").or(device.get("parent"))
}

impl Instance {
    pub(in super::super) fn cards(&self) -> impl Iterator<Item = Card> {
        let devices = self.expanded.1.iter();
        let cards = devices.filter(|(_, one)| one.get("type").is_some_and(|kind| kind == "nic"));
        cards.map(|(name, device)| {
            let address = device.get("ipv4.address");
            let chosen = self.config.get(&format!("volatile.{name}.hwaddr"));
            Card {
                device: name.clone(),
                interface: device.get("name").unwrap_or(name).clone(),
                network: network_of(device).cloned().unwrap_or_default(),
                address: address.and_then(|text| text.split('/').next()?.parse().ok()),
                mac: device.get("hwaddr").or(chosen).cloned(),
            }
        })
    }

    pub(in super::super) fn is_on_network(&self, name: &str) -> bool {
        let mut networks = self.expanded.1.values().filter_map(network_of);
        networks.any(|network| network == name)
    }
}

/// Incus refuses a start if another card on the same member and network has the same IP or MAC address, even that of a
/// stopped instance.
pub(super) fn conflict(state: &State, of: &Key) -> Option<ApiError> {
    let instance = state.instances.get(of)?;
    // The addresses that Incus chooses are unique.
    let is_fixed = |card: &Card| {
        card.address.is_some() || instance.expanded.1[&card.device].contains_key("hwaddr")
    };
    let taken = instance.cards().filter(is_fixed).find_map(|own| {
        state
            .instances
            .iter()
            .filter(|(key, other)| *key != of && other.location == instance.location)
            .flat_map(|(_, other)| other.cards())
            .filter(|other| other.network == own.network)
            .find_map(|other| match (other.mac, other.address) {
                (Some(mac), _) if own.mac.as_ref() == Some(&mac) => {
                    Some(format!("MAC address {mac:?}"))
                }
                (_, Some(address)) if own.address == Some(address) => {
                    Some(format!("IP address \"{address}\""))
                }
                _ => None,
            })
    })?;
    Some(ApiError::new(
        409,
        format!("{taken} already defined on another NIC"),
    ))
}
