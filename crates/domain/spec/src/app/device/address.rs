//! Reads the fixed addresses of a NIC.

use std::net::IpAddr;

use crate::app::device::Device;
use crate::value::mac::Mac;

/// The settings that give a network device a unique address.
const ADDRESSES: [&str; 3] = ["ipv4.address", "ipv6.address", "hwaddr"];

/// Returns the first setting that gives a NIC a fixed address.
pub fn fixed_address(device: &Device) -> Option<&'static str> {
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
pub fn fixed_addresses(device: &Device) -> impl Iterator<Item = (&'static str, &String)> {
    let is_nic = device.get("type").is_some_and(|r#type| r#type == "nic");
    let settings = ADDRESSES.into_iter().filter(move |_| is_nic);
    let value = |setting| Some((setting, device.get(setting)?));
    settings
        .filter_map(value)
        .filter(|(_, value)| !matches!(value.as_str(), "" | "none"))
}

/// Returns the canonical form of an IP or MAC address. An invalid value stays unchanged, and Incus refuses it later.
pub fn canonical_address(value: &str) -> String {
    let address = value.parse::<IpAddr>().map(|address| address.to_string());
    let mac = || Mac::parse(value).map(|mac| mac.to_string());
    address.ok().or(mac().ok()).unwrap_or(value.to_owned())
}
