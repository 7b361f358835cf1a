//! The fixed IP and MAC addresses of NICs, and the networks in which they must be unique.
//! Incus itself checks that an address fits its network.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::Device;
use crate::value::mac::Mac;

/// The settings that give a network device a unique address.
const ADDRESSES: [&str; 3] = ["ipv4.address", "ipv6.address", "hwaddr"];

/// Returns the first setting that gives a NIC a fixed address.
pub(crate) fn fixed_address(device: &Device) -> Option<&'static str> {
    fixed_addresses(device).next().map(|(setting, _)| setting)
}

/// Splits a device's settings into two maps: `(all other settings, fixed IP and MAC addresses)`.
pub fn split_addresses(device: &Device) -> (Device, Device) {
    let is_fixed = |key: &String| fixed_address(device).is_some() && is_address(key);
    let settings = device.clone().into_iter();
    let (fixed, without) = settings.partition(|(key, _)| is_fixed(key));
    (without, fixed)
}

pub(crate) fn is_address(key: &str) -> bool {
    ADDRESSES.contains(&key)
}

/// Returns the fixed addresses of a NIC as pairs of setting and value.
pub(super) fn fixed_addresses(device: &Device) -> impl Iterator<Item = (&'static str, &String)> {
    let is_nic = device.get("type").is_some_and(|r#type| r#type == "nic");
    let settings = ADDRESSES.into_iter().filter(move |_| is_nic);
    let value = |setting| Some((setting, device.get(setting)?));
    settings
        .filter_map(value)
        .filter(|(_, value)| !matches!(value.as_str(), "" | "none"))
}

/// An address in a network. Incus refuses to start a second instance with the same address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Address {
    /// The address in canonical form.
    pub(super) value: String,
    network: String,
    vlan: Option<String>,
    /// Whether the network spans all members, as OVN does. Each member has its own copy of a bridge.
    pub(super) is_cluster_wide: bool,
}

/// Returns a NIC's fixed addresses, each with the name of its setting. Returns none unless the NIC is on a bridge or
/// OVN, because Incus allows duplicate addresses elsewhere. `networks` maps network names to types.
pub(super) fn unique_addresses(
    device: &Device,
    networks: &BTreeMap<String, String>,
) -> Vec<(&'static str, Address)> {
    let text = |key: &str| device.get(key).map(String::as_str);
    let Some(network) = text("network").or(text("parent")) else {
        return Vec::new();
    };
    let of_network = networks.get(network).map(String::as_str);
    let is_everywhere = match text("nictype").or(of_network) {
        Some("bridged" | "bridge") => false,
        Some("ovn") => true,
        _ => return Vec::new(),
    };
    let address = |(setting, value): (&'static str, &String)| {
        let address = Address {
            value: canonical_address(value),
            network: network.to_owned(),
            vlan: device.get("vlan").cloned(),
            is_cluster_wide: is_everywhere,
        };
        (setting, address)
    };
    fixed_addresses(device).map(address).collect()
}

/// Returns the canonical form of an IP or MAC address. An invalid value stays unchanged, and Incus refuses it later.
pub(crate) fn canonical_address(value: &str) -> String {
    let address = value.parse::<IpAddr>().map(|address| address.to_string());
    let mac = || Mac::parse(value).map(|mac| mac.to_string());
    address.ok().or(mac().ok()).unwrap_or(value.to_owned())
}
