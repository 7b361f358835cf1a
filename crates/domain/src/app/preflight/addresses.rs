//! Fixed addresses of network devices, and the networks in which they must be unique.
//!
//! Before: `exclusive.rs` compares what is declared with what others have; `rollout` hands the addresses on from generation
//! to generation. Not here: networks of ours (`network`), and whether an address fits its network, which Incus checks.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::Device;
use crate::value::mac::Mac;

/// The settings that give a network device a unique address.
const ADDRESSES: [&str; 3] = ["ipv4.address", "ipv6.address", "hwaddr"];

/// The setting by which a device has a fixed address.
pub(crate) fn fixed_address(device: &Device) -> Option<&'static str> {
    fixed(device).next().map(|(setting, _)| setting)
}

/// A device without its fixed addresses, and these.
pub fn without_addresses(device: &Device) -> (Device, Device) {
    let is_fixed = |key: &String| fixed_address(device).is_some() && is_address(key);
    let settings = device.clone().into_iter();
    let (fixed, without) = settings.partition(|(key, _)| is_fixed(key));
    (without, fixed)
}

pub(crate) fn is_address(key: &str) -> bool {
    ADDRESSES.contains(&key)
}

/// The settings that give a device fixed addresses, with these.
pub(super) fn fixed(device: &Device) -> impl Iterator<Item = (&'static str, &String)> {
    let is_nic = device.get("type").is_some_and(|r#type| r#type == "nic");
    let settings = ADDRESSES.into_iter().filter(move |_| is_nic);
    let value = |setting| Some((setting, device.get(setting)?));
    settings
        .filter_map(value)
        .filter(|(_, value)| !matches!(value.as_str(), "" | "none"))
}

/// An address in a network. Incus starts no second instance with it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Address {
    /// In one spelling.
    pub(super) value: String,
    network: String,
    vlan: Option<String>,
    /// Whether the network is one for all members; a bridge is another one on each.
    pub(super) is_everywhere: bool,
}

/// The fixed addresses of a device, by setting. None where Incus doesn't compare them, as on `macvlan`. `networks` has the
/// types by name.
pub(super) fn guarded(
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
            value: spelled(value),
            network: network.to_owned(),
            vlan: device.get("vlan").cloned(),
            is_everywhere,
        };
        (setting, address)
    };
    fixed(device).map(address).collect()
}

/// One spelling for each address, so that two can be compared; what is none stays as it is, for Incus to refuse.
pub(crate) fn spelled(value: &str) -> String {
    let address = value.parse::<IpAddr>().map(|address| address.to_string());
    let mac = || Mac::parse(value).map(|mac| mac.to_string());
    address.ok().or(mac().ok()).unwrap_or(value.to_owned())
}
