//! Renders a workload's cards (NICs) on the LAN and on private networks, and the LXC hooks that set them up. A private
//! network spans all members.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use domain_fleet::observation::marks::LAN_ADDRESS;
use domain_spec::app::device::Device;
use domain_spec::app::networking::{
    LAN_DEVICE, LAN_INTERFACE, Lan, PRIVATE_DEVICE, PRIVATE_INTERFACE,
};
use domain_spec::app::{AppSpec, Kind};
use domain_spec::hook::{Event, Hook, Script};
use ipnet::Ipv4Net;

use super::{Rendered, Target};
use crate::networking::shared::NAME_SERVERS;
use crate::networking::tunnels::{self, Tunnels};
use crate::networking::uplink::Uplink;

/// The inputs for rendering one workload's cards, other than its spec.
#[derive(Debug, Clone, Default)]
pub struct Cards {
    pub private: Vec<PrivateCard>,
    /// The addresses of all members.
    pub members: BTreeSet<Ipv4Addr>,
    /// The interface through which the workload's member reaches the LAN.
    pub uplink: Option<Uplink>,
}

#[derive(Debug, Clone)]
pub struct PrivateCard {
    pub bridge: String,
    pub address: Ipv4Net,
    pub mtu: u32,
}

pub(super) fn render(rendered: &mut Rendered, spec: &AppSpec, cards: &Cards, target: &Target) {
    let mut hooks = Vec::new();
    if !cards.private.is_empty() {
        hooks.extend(private(rendered, spec, cards));
    }
    if let Some((declared, uplink)) = spec.networking.lan.as_ref().zip(cards.uplink.as_ref()) {
        lan(rendered, spec, declared, uplink);
        if spec.image.is_oci() {
            hooks.extend(lan_hooks(spec, declared, uplink));
        }
    }
    for hook in hooks {
        rendered.append_raw_lxc(target, &hook.to_string());
    }
}

/// Adds a card for each private network, and returns the hooks for them. Each card gets a new MAC address, because a
/// member that filters the old address would drop the new workload's frames too.
fn private(rendered: &mut Rendered, spec: &AppSpec, cards: &Cards) -> [Hook; 2] {
    let mut announced = Vec::new();
    for (index, card) in cards.private.iter().enumerate() {
        let name = format!("{PRIVATE_INTERFACE}{index}");
        // If the address has a prefix length, Incus skips DHCP. Incus accepts a prefix length only for an OCI
        // container.
        let address = if spec.image.is_oci() {
            card.address.to_string()
        } else {
            card.address.addr().to_string()
        };
        let settings = device([
            ("type", "nic"),
            ("name", &name),
            ("network", &card.bridge),
            ("ipv4.address", &address),
            ("ipv6.address", "none"),
            ("security.mac_filtering", "true"),
            ("security.ipv4_filtering", "true"),
            ("security.ipv6_filtering", "true"),
        ]);
        rendered
            .devices
            .insert(format!("{PRIVATE_DEVICE}{index}"), settings);
        announced.push(format!("{name}={}", card.address));
    }
    let tunnels = Tunnels {
        mtus: cards
            .private
            .iter()
            .map(|card| (tunnels::id(&card.bridge).to_owned(), card.mtu))
            .collect(),
        members: cards.members.clone(),
    };
    [tunnels.hook(), announce(&announced, None)]
}

fn lan(rendered: &mut Rendered, spec: &AppSpec, lan: &Lan, uplink: &Uplink) {
    let mut card = device([
        ("type", "nic"),
        (
            "nictype",
            if uplink.is_bridge {
                "bridged"
            } else {
                "macvlan"
            },
        ),
        ("parent", &uplink.name),
        ("hwaddr", &lan.mac_of(&spec.name).to_string()),
    ]);
    // IncusOS gives its bridge the highest MTU of the hardware, and Incus would copy that.
    if uplink.is_bridge && uplink.mtu > 0 {
        card.insert("mtu".to_owned(), uplink.mtu.to_string());
    }
    if lan.is_set_by_guest {
        rendered.devices.insert(LAN_DEVICE.to_owned(), card);
        return;
    }
    if spec.workload.kind == Kind::Container {
        card.extend(device([("name", LAN_INTERFACE)]));
    }
    if uplink.is_bridge {
        let settings = [
            ("ipv4.address", lan.address.map(|one| one.to_string())),
            ("ipv4.gateway", lan.gateway.map(|one| one.to_string())),
            ("ipv6.address", lan.ipv6_address.map(|one| one.to_string())),
        ];
        card.extend(
            settings
                .into_iter()
                .filter_map(|(key, value)| Some((key.to_owned(), value?))),
        );
    }
    rendered.devices.insert(LAN_DEVICE.to_owned(), card);
    rendered.config.extend(
        lan.address
            .map(|one| (LAN_ADDRESS.to_owned(), one.addr().to_string())),
    );
    let default = lan.gateway.map(IpAddr::from).filter(|_| lan.dns.is_empty());
    let servers = Vec::from_iter(lan.dns.iter().chain(&default).map(ToString::to_string));
    if !servers.is_empty() {
        rendered
            .config
            .entry(NAME_SERVERS.to_owned())
            .or_insert(servers.join(","));
    }
}

fn lan_hooks(spec: &AppSpec, lan: &Lan, uplink: &Uplink) -> [Hook; 2] {
    // Skip DHCPv6: most LANs have none, and each start would wait five seconds for it. SLAAC needs no client.
    let configure = Hook::new(Event::PreStart)
        .set("name", spec.hostname().unwrap_or_default())
        .set("versions", if lan.address.is_some() { "4 6" } else { "6" })
        .run(Script::ENTER_NETWORK_FOLDER)
        .run(Script::CONFIGURE_DHCP);
    // Incus sets static addresses only on a bridged card.
    let addresses = [
        lan.address.map(|one| one.to_string()),
        lan.ipv6_address.map(|one| one.to_string()),
    ];
    let missing = addresses
        .into_iter()
        .flatten()
        .filter(|_| !uplink.is_bridge);
    let cards = Vec::from_iter(
        missing
            .map(|address| format!("{LAN_INTERFACE}={address}"))
            .chain([LAN_INTERFACE.to_owned()]),
    );
    let mut start = announce(&cards, lan.gateway.filter(|_| !uplink.is_bridge));
    if lan.address.is_none() {
        start = start
            .run(Script::ENTER_NETWORK_FOLDER)
            .run(Script::RETRY_DHCP);
    }
    [configure, start]
}

fn announce(cards: &[String], gateway: Option<Ipv4Addr>) -> Hook {
    Hook::new(Event::StartHost)
        .set("cards", &cards.join(" "))
        .set(
            "gateway",
            &gateway.map(|one| one.to_string()).unwrap_or_default(),
        )
        .run(Script::ANNOUNCE_CARDS)
}

fn device<const N: usize>(settings: [(&str, &str); N]) -> Device {
    settings
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into()
}

#[cfg(test)]
mod tests {
    use domain_spec::app::declared::{Declared, DeclaredImage};
    use domain_spec::value::given::Given;

    use super::*;

    #[test]
    fn a_bridged_card_gets_the_mtu_of_the_uplink_and_not_that_of_the_bridge() {
        let known = |text: &str| Given::Known(text.to_owned());
        let declared = Declared {
            name: known("dns"),
            r#type: known("generic-exclusive"),
            replicas: known("1"),
            image: Given::Known(DeclaredImage {
                reference: known("unbound:1"),
                ..DeclaredImage::default()
            }),
            ..Declared::default()
        };
        let spec = declared.spec().expect("a spec");
        let uplink = Uplink {
            is_bridge: true,
            mtu: 1500,
            ..Uplink::default()
        };
        let mut rendered = Rendered::default();
        lan(&mut rendered, &spec, &Lan::default(), &uplink);
        assert_eq!(rendered.devices[LAN_DEVICE]["mtu"], "1500");
    }
}
