//! Validates the values in `lan`, which gives an app its own network interface on the LAN.

use core::str::FromStr;
use std::net::{IpAddr, Ipv4Addr};

use ipnet::{Ipv4Net, Ipv6Net};
use serde::Deserialize;

use super::health::attribute_path;
use crate::app::Health;
use crate::app::networking::{Lan, Networking};
use crate::service::{MAX_PORTS, Port};
use crate::value::given::Given;
use crate::value::issue::Issue;
use crate::value::mac::Mac;

const MAX_NAME_SERVERS: usize = 8;

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredLan {
    pub address: Given<String>,
    pub gateway: Given<String>,
    pub dns: Given<Vec<Given<String>>>,
    pub network: Given<DeclaredLanNetwork>,
    pub ipv6_address: Given<String>,
    pub mac: Given<String>,
    pub parent: Given<String>,
    pub ports: Given<Vec<Given<String>>>,
}

/// The attributes of a `homelab_network` that `lan` uses.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredLanNetwork {
    pub cidr: Given<String>,
    pub gateway: Given<String>,
    pub dns: Given<Vec<Given<String>>>,
}

/// Reads `lan`. A virtual machine needs no `gateway`, because its guest configures the network interface itself.
pub(super) fn read(given: &DeclaredLan, is_vm: bool, issues: &mut Vec<Issue>) -> Option<Lan> {
    let network = given.network.optional(Some)?.cloned().unwrap_or_default();
    let mut reader = Reader(issues);
    let subnet = reader.one("network", &network.cidr, |text| {
        parse::<Ipv4Net>(text, "192.168.1.0/24")
    });
    let address =
        subnet.and_then(|subnet| reader.one("address", &given.address, |text| host(text, subnet)));
    let gateway = reader.one(
        "gateway",
        &given.gateway.clone().or(|| network.gateway),
        |text| parse(text, "192.168.1.1"),
    );
    let dns = reader.list(
        "dns",
        &given.dns.clone().or(|| network.dns),
        MAX_NAME_SERVERS,
        |text| parse::<IpAddr>(text, "192.168.1.1"),
    );
    let ipv6_address = reader.one("ipv6_address", &given.ipv6_address, ipv6_host);
    let mac = reader.one("mac", &given.mac, |text| {
        Mac::parse(text).map_err(|error| {
            format!("{text:?} {error}. Write it like \"02:00:00:00:00:53\", or remove `mac`.")
        })
    });
    let parent = reader.one("parent", &given.parent, interface);
    let ports = reader.list("ports", &given.ports, MAX_PORTS, port);
    match (address?, gateway?) {
        (None, Some(_)) => reader.refuse("address", "`gateway` and `network` need a static address. Set `address`, or remove them to use DHCP."),
        (Some(_), None) if !is_vm => reader.refuse("gateway", "A static address needs a gateway. Set `gateway` to the address of your router."),
        (Some(address), Some(gateway)) if gateway == address.addr() => reader.refuse("address", &format!("The gateway has the address {gateway}. Choose a free address of your LAN.")),
        (Some(address), Some(gateway)) if !address.contains(&gateway) => {
            reader.refuse("gateway", &format!("The gateway is {gateway}. Expected an address of {}.", address.trunc()))
        }
        _ => {}
    }
    Some(Lan {
        address: address?,
        is_set_by_guest: is_vm && address?.is_some(),
        gateway: gateway?.filter(|_| !is_vm),
        dns: if is_vm && address?.is_some() {
            Vec::new()
        } else {
            dns?
        },
        ipv6_address: ipv6_address?,
        mac: mac?,
        parent: parent?,
        ports: ports?,
    })
}

/// Sends the `http` or `tcp` check of a virtual machine to its `lan.address`, unless `health.address` is set.
pub(super) fn with_check_address(health: Health, networking: Option<&Networking>) -> Health {
    let on_lan = networking
        .and_then(Networking::guest_address)
        .filter(|_| health.check.port().is_some());
    Health {
        address: health.address.or(on_lan),
        ..health
    }
}

/// Parses the attributes of `lan` and collects their issues. Its methods return `None` for an unknown or invalid value.
struct Reader<'a>(&'a mut Vec<Issue>);

impl Reader<'_> {
    fn refuse(&mut self, name: &'static str, detail: &str) {
        self.0.push(Issue::new(
            attribute_path(&["lan", name]),
            format!("`lan.{name}` is not valid"),
            detail,
        ));
    }

    fn one<T>(
        &mut self,
        name: &'static str,
        given: &Given<String>,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Option<Option<T>> {
        given.optional(|text| {
            parse(text)
                .map_err(|detail| self.refuse(name, &detail))
                .ok()
        })
    }

    /// Parses a list of at most `limit` entries. Skips nulls and duplicates.
    fn list<T: PartialEq>(
        &mut self,
        name: &'static str,
        given: &Given<Vec<Given<String>>>,
        limit: usize,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Option<Vec<T>> {
        let list = given.optional(Some)?.map_or(&[][..], Vec::as_slice);
        if list.len() > limit {
            self.refuse(
                name,
                &format!(
                    "The list has {} entries, and the limit is {limit}.",
                    list.len()
                ),
            );
            return None;
        }
        let mut values = Vec::new();
        for value in Vec::from_iter(list.iter().map(|one| self.one(name, one, &parse))) {
            values.extend(value?.filter(|value| !values.contains(value)));
        }
        Some(values)
    }
}

fn parse<T: FromStr>(text: &str, example: &str) -> Result<T, String> {
    text.parse()
        .ok()
        .ok_or_else(|| format!("The value is {text:?}. Write it like {example:?}."))
}

fn host(text: &str, subnet: Option<Ipv4Net>) -> Result<Ipv4Net, String> {
    let host = match (text.parse::<Ipv4Addr>(), subnet) {
        (Ok(address), Some(subnet)) => Ipv4Net::new_assert(address, subnet.prefix_len()),
        (Ok(address), None) => {
            return Err(format!(
                "The address needs the size of your LAN. Write it like \"{address}/24\", or set `network`."
            ));
        }
        (Err(_), _) => parse(text, "192.168.1.53/24")
            .map_err(|detail| detail + " For DHCP, leave `address` out.")?,
    };
    let (address, subnet) = (host.addr(), subnet.unwrap_or(host).trunc());
    if host.prefix_len() > 30 {
        return Err(format!(
            "The number after the slash is the size of your LAN. Write it like \"{address}/24\"."
        ));
    }
    let is_special = [subnet.network(), subnet.broadcast()].contains(&address)
        || matches!(address.octets()[0], 0 | 127 | 224..);
    if is_special || host.trunc() != subnet {
        return Err(format!(
            "No machine of {subnet} can have the address {text}. Choose a free address of your LAN."
        ));
    }
    Ok(host)
}

fn ipv6_host(text: &str) -> Result<Ipv6Net, String> {
    let host: Ipv6Net = parse(text, "fd00::53/64")?;
    if host.addr() == host.network() || host.addr().is_multicast() || host.addr().is_loopback() {
        return Err(format!(
            "No machine can have the address {text}. Write it like \"fd00::53/64\"."
        ));
    }
    Ok(host)
}

fn interface(text: &str) -> Result<String, String> {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    if text.len() > 15 || !text.contains(char::is_alphanumeric) || !text.chars().all(is_plain) {
        return Err(format!(
            "The value is {text:?}. Write the name of an interface of the members, such as \"br0\"."
        ));
    }
    Ok(text.to_owned())
}

fn port(text: &str) -> Result<Port, String> {
    match text.parse::<Port>() {
        Ok(port) if port.listen == port.target => Ok(port),
        Ok(port) => Err(format!(
            "The value is {text:?}, but the LAN reaches the program directly. Write only its own port, {}.",
            port.target
        )),
        Err(why) => Err(format!(
            "The value is {text:?}. {why}. Write \"80\" or \"53/udp\"."
        )),
    }
}
