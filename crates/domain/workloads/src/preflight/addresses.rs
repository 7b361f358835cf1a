//! Determines the network in which each fixed address of a NIC must be unique. Incus itself checks that an address fits
//! its network.

use std::collections::BTreeMap;

use domain_spec::app::device::Device;
use domain_spec::app::device::address::{canonical_address, fixed_addresses};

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
