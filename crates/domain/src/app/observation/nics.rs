//! Network cards: which interfaces of a workload Incus gave it, and which ones its guest made.
//!
//! Before: `reconcile/src/observe.rs` lists the instances with their devices. After: health checks ask the address of a
//! declared card only. A guest's own bridge, such as docker0, often has the same address as a bridge of the machine that
//! asks, and then that machine answers.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use crate::app::preflight::{Listener, host_ports};
use crate::value::mac::Mac;

/// What the network cards of an instance can be recognised by inside of it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Nics {
    /// The names that Incus gives them in a container. The guest of a virtual machine chooses its own.
    names: BTreeSet<String>,
    /// Their hardware addresses.
    hwaddrs: BTreeSet<Mac>,
    /// Whether a virtual machine has a card of the host, whose hardware address Incus doesn't note.
    has_card_of_host: bool,
    /// The cards that may be on a bridge, in the order of their names.
    pub links: Vec<Link>,
    /// The ports of the host that `proxy` devices of the instance take.
    pub(crate) proxies: Vec<Listener>,
}

/// A network card that may be on a bridge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    /// The name of the device.
    pub device: String,
    /// The name of the network.
    pub network: String,
    /// Its `ipv4.address`.
    pub fixed: Option<Ipv4Addr>,
    /// Its MAC address.
    pub hwaddr: Option<Mac>,
    /// Whether that is a setting of the card. Otherwise Incus has chosen it.
    pub is_hwaddr_fixed: bool,
}

impl Link {
    /// Reads a device; `None` if it is no such card.
    pub fn of(device: &str, settings: &BTreeMap<String, String>) -> Option<Self> {
        let text = |key: &str| settings.get(key).map(String::as_str);
        let parent = text("parent").filter(|_| text("nictype") == Some("bridged"));
        let network = text("network").or(parent)?;
        let hwaddr = text("hwaddr").and_then(|text| Mac::parse(text).ok());
        (text("type") == Some("nic")).then(|| Self {
            device: device.to_owned(),
            network: network.to_owned(),
            fixed: text("ipv4.address").and_then(|text| text.parse().ok()),
            hwaddr,
            is_hwaddr_fixed: hwaddr.is_some(),
        })
    }

    /// Whether both cards have one address or one MAC address on one network. Incus starts neither if they are on one member.
    pub fn collides(&self, other: &Link) -> bool {
        let same_address = self.fixed.is_some() && self.fixed == other.fixed;
        let same_hwaddr = self.hwaddr.is_some() && self.hwaddr == other.hwaddr;
        self.network == other.network && (same_address || same_hwaddr)
    }
}

impl Nics {
    /// Reads them from the configuration and the devices of an instance, with those of its profiles.
    pub fn of(
        config: &BTreeMap<String, String>,
        devices: &BTreeMap<String, BTreeMap<String, String>>,
        is_vm: bool,
    ) -> Self {
        let mut nics = Self::default();
        for (device, settings) in devices {
            nics.proxies.extend(host_ports(settings));
            let r#type = settings.get("type").map(String::as_str);
            if !matches!(r#type, Some("nic" | "infiniband")) {
                continue;
            }
            let noted = |what: &str| config.get(&format!("volatile.{device}.{what}"));
            let value = |what: &str| settings.get(what).or_else(|| noted(what));
            if !is_vm {
                nics.names.extend(value("name").cloned());
            }
            let hwaddr = value("hwaddr").and_then(|text| Mac::parse(text).ok());
            nics.links
                .extend(Link::of(device, settings).map(|link| Link { hwaddr, ..link }));
            match hwaddr {
                Some(hwaddr) => drop(nics.hwaddrs.insert(hwaddr)),
                None => nics.has_card_of_host |= is_vm,
            }
        }
        nics
    }

    /// Whether an interface is one of them.
    pub fn has(&self, name: &str, hwaddr: &str) -> bool {
        let hwaddr = Mac::parse(hwaddr).ok();
        // What a guest makes up for itself has the bit that says so. A card has the address of its maker.
        let is_of_maker = |mac: Mac| !mac.is_local();
        self.names.contains(name)
            || hwaddr.is_some_and(|mac| {
                self.hwaddrs.contains(&mac) || (self.has_card_of_host && is_of_maker(mac))
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        let pair = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
        pairs.iter().map(pair).collect()
    }

    #[test]
    fn only_cards_that_incus_gave_are_recognised() {
        let config = map(&[
            ("volatile.eth0.hwaddr", "10:66:6a:00:00:01"),
            ("volatile.eth0.name", "eth0"),
            ("volatile.lan.name", "eth1"),
        ]);
        let devices = BTreeMap::from([
            (
                "eth0".to_owned(),
                map(&[("type", "nic"), ("network", "incusbr0")]),
            ),
            (
                "lan".to_owned(),
                map(&[("type", "nic"), ("nictype", "physical")]),
            ),
            (
                "web".to_owned(),
                map(&[
                    ("type", "nic"),
                    ("hwaddr", "10:66:6A:00:00:02"),
                    ("name", "web0"),
                ]),
            ),
            (
                "data".to_owned(),
                map(&[("type", "disk"), ("name", "docker0")]),
            ),
        ]);
        let (container, vm) = (
            Nics::of(&config, &devices, false),
            Nics::of(&config, &devices, true),
        );
        for (name, hwaddr, in_container, in_vm) in [
            ("eth0", "10:66:6a:00:00:01", true, true),
            ("enp5s0", "10:66:6a:00:00:01", true, true),
            ("web0", "10:66:6a:00:00:02", true, true),
            // A card of the host has the hardware address of its maker.
            ("eth1", "3c:ec:ef:00:00:01", true, true),
            ("docker0", "02:42:ac:11:00:02", false, false),
            ("tailscale0", "", false, false),
        ] {
            let seen = (container.has(name, hwaddr), vm.has(name, hwaddr));
            assert_eq!(seen, (in_container, in_vm), "{name} {hwaddr}");
        }
    }
}
