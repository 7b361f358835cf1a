//! Distinguishes the NICs that Incus gave a workload from interfaces that its guest created.
//!
//! Health checks must use only the NICs from Incus. A guest's own bridge, such as docker0, often has the same address
//! as a bridge on the machine that runs the check. That machine would then answer its own check.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use domain_spec::app::device::listener::{Listener, host_ports};
use domain_spec::app::networking::{LAN_DEVICE, LAN_INTERFACE, PRIVATE_INTERFACE};
use domain_spec::app::oci::raw_lxc;
use domain_spec::bridge_name;
use domain_spec::hook::Mark;
use domain_spec::value::mac::Mac;

use crate::observation::attachment::Attachment;
use crate::observation::marks;
use crate::observation::port_owner::PortOwner;

/// The names and MAC addresses that identify an instance's NICs from inside the guest.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Nics {
    /// The interface names that Incus sets in a container. A virtual machine's guest chooses its own.
    names: BTreeSet<String>,
    hwaddrs: BTreeSet<Mac>,
    /// Whether a virtual machine has a NIC passed through from the host. Incus doesn't record the MAC address of such a
    /// NIC.
    has_passthrough_nic: bool,
    /// The NICs that may be attached to a bridge, sorted by device name.
    pub links: Vec<Link>,
    /// The host ports on which the instance's `proxy` devices listen.
    pub proxies: Vec<Listener>,
    /// The host port of the temporary proxy device for health checks.
    pub check_port: Option<u16>,
    /// Whether the instance is a container with a card on the LAN.
    pub has_lan: bool,
    /// The last known address of that card.
    pub lan_address: Option<Ipv4Addr>,
    /// The address on each private network, by its bridge.
    pub private_addresses: BTreeMap<String, Ipv4Addr>,
    /// Set if the instance uses the network of another one.
    pub attachment: Option<Attachment>,
    /// Whether each start of the instance loads the hairpin rule, which lets instances on one bridge reach each other's
    /// services.
    pub loads_hairpin: bool,
    /// Whether each start of the instance opens Docker's firewall.
    pub opens_docker: bool,
    /// `None` if the instance is no workload.
    pub port_owner: Option<PortOwner>,
}

/// A NIC that may be attached to a bridge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    pub device: String,
    pub network: String,
    /// The device's `ipv4.address`.
    pub fixed: Option<Ipv4Addr>,
    pub hwaddr: Option<Mac>,
    /// Whether the device's settings fix the MAC address. Otherwise Incus has chosen it.
    pub is_hwaddr_fixed: bool,
}

impl Link {
    /// Parses a device. Returns `None` unless it is a NIC with a `network` or a bridged `parent`.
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

    /// Whether both NICs have the same IP or MAC address on the same network. If two instances on one member have such
    /// NICs, Incus refuses to start either instance.
    pub fn collides(&self, other: &Link) -> bool {
        let same_address = self.fixed.is_some() && self.fixed == other.fixed;
        let same_hwaddr = self.hwaddr.is_some() && self.hwaddr == other.hwaddr;
        self.network == other.network && (same_address || same_hwaddr)
    }
}

fn private_address(device: &BTreeMap<String, String>) -> Option<(String, Ipv4Addr)> {
    let bridge = device
        .get("network")
        .filter(|name| bridge_name::network_id(name).is_some())?;
    let address = device
        .get("ipv4.address")?
        .split('/')
        .next()?
        .parse()
        .ok()?;
    Some((bridge.clone(), address))
}

impl Nics {
    /// Reads the NICs from an instance's config and devices, both expanded with its profiles.
    pub fn of(
        config: &BTreeMap<String, String>,
        devices: &BTreeMap<String, BTreeMap<String, String>>,
        is_vm: bool,
    ) -> Self {
        let check_proxy = devices
            .get(marks::CHECK_DEVICE)
            .and_then(|device| device.get("listen"));
        let hooks = config.get(raw_lxc::KEY).map_or("", String::as_str);
        let has_hook = |mark: Mark| hooks.lines().any(|line| mark.is_on(line));
        let mut nics = Self {
            check_port: check_proxy.and_then(|listen| listen.rsplit(':').next()?.parse().ok()),
            has_lan: !is_vm && devices.contains_key(LAN_DEVICE),
            lan_address: config
                .get(marks::LAN_ADDRESS)
                .and_then(|text| text.parse().ok()),
            private_addresses: devices.values().filter_map(private_address).collect(),
            attachment: Attachment::of(config),
            loads_hairpin: has_hook(Mark::HAIRPIN),
            opens_docker: has_hook(Mark::DOCKER),
            port_owner: PortOwner::of(config),
            ..Self::default()
        };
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
                None => nics.has_passthrough_nic |= is_vm,
            }
        }
        nics
    }

    /// Whether the instance is on the bridge of an isolated stack.
    pub fn is_isolated(&self) -> bool {
        self.links
            .iter()
            .any(|link| bridge_name::is_isolated(&link.network))
    }

    /// Whether health checks must connect through Incus, because a direct connection may have no route or be blocked by
    /// a firewall.
    pub fn is_checked_from_inside(&self) -> bool {
        self.is_isolated() || self.has_lan || self.attachment.is_some()
    }

    /// Whether health checks may use this interface of the guest.
    pub fn is_checked(&self, name: &str, hwaddr: &str) -> bool {
        if self.has_lan {
            return name == LAN_INTERFACE;
        }
        self.has(name, hwaddr)
            && (self.private_addresses.is_empty() || !name.starts_with(PRIVATE_INTERFACE))
    }

    pub fn hwaddrs(&self) -> &BTreeSet<Mac> {
        &self.hwaddrs
    }

    /// Whether an interface inside the guest is one of these NICs.
    pub fn has(&self, name: &str, hwaddr: &str) -> bool {
        let hwaddr = Mac::parse(hwaddr).ok();
        // Recognize a passed-through NIC by its vendor-assigned MAC address. An interface that the guest created has
        // the "locally administered" bit in its MAC address.
        let is_of_maker = |mac: Mac| !mac.is_local();
        self.names.contains(name)
            || hwaddr.is_some_and(|mac| {
                self.hwaddrs.contains(&mac) || (self.has_passthrough_nic && is_of_maker(mac))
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
            // A NIC passed through from the host has its vendor's MAC address.
            ("eth1", "3c:ec:ef:00:00:01", true, true),
            ("docker0", "02:42:ac:11:00:02", false, false),
            ("tailscale0", "", false, false),
        ] {
            let seen = (container.has(name, hwaddr), vm.has(name, hwaddr));
            assert_eq!(seen, (in_container, in_vm), "{name} {hwaddr}");
        }
    }
}
