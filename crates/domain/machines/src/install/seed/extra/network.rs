//! Checks the rules that span several fields of the file `network` in a seed's `extra_files`. A file that breaks such a
//! rule can leave the machine without a network at first boot.

use core::net::IpAddr;

use domain_spec::value::given::Given;
use domain_spec::value::mac::Mac;
use ipnet::IpNet;

use crate::install::seed::json::Json;

/// The interface name of the NIC whose MAC address is `machine.mac`. Users refer to it by this name in `extra_files`.
pub(crate) const UPLINK: &str = "uplink";
/// The interface name of the WireGuard tunnel.
pub(crate) const TUNNEL: &str = "wg0";

const MAX_NAME_LENGTH: usize = 13;
const MAX_MTU: i64 = 9000;
const MAX_VLAN: i64 = 4094;

pub(super) fn check(file: &Json, faults: &mut Vec<String>) {
    let mut names = vec![TUNNEL.to_owned()];
    let mut parents = vec![UPLINK.to_owned()];
    for (list, device, at) in devices(file) {
        let name = text(device, "name");
        let extends = list == "interfaces" && name == UPLINK;
        if name.len() > MAX_NAME_LENGTH || name.starts_with('_') {
            faults.push(format!(
                "{at}.name is not valid. Expected at most {MAX_NAME_LENGTH} letters, and no \"_\" at the beginning."
            ));
        }
        if names.iter().any(|other| other == name) || (name == UPLINK && !extends) {
            faults.push(format!(
                "{at}.name is the name of another device. Expected another name."
            ));
        }
        names.push(name.to_owned());
        match list {
            "interfaces" if extends => check_uplink_fields(device, &at, faults),
            "interfaces" => check_hwaddr(device, &at, faults),
            "vlans"
                if !parents
                    .iter()
                    .any(|parent| parent == text(device, "parent")) =>
            {
                faults.push(format!(
                    "{at}.parent is not an interface or a bond. Expected one of {}.",
                    parents.join(", ")
                ));
            }
            _ => {}
        }
        if list != "vlans" {
            parents.push(name.to_owned());
        }
        check_addresses(device, &at, faults);
        check_numbers(device, &at, faults);
        check_firewall(device, &at, faults);
    }
}

/// Returns all interfaces, then bonds, then VLANs, each with the name of its list and a path such as `bonds[0]`.
fn devices(file: &Json) -> Vec<(&'static str, &Json, String)> {
    let of_list = |list: &'static str| {
        let items = items(file, list).iter().enumerate();
        items.map(move |(index, device)| (list, device, format!("{list}[{index}]")))
    };
    ["interfaces", "bonds", "vlans"]
        .into_iter()
        .flat_map(of_list)
        .collect()
}

fn items<'a>(value: &'a Json, name: &str) -> &'a [Json] {
    match value.get(name) {
        Some(Json::List(items)) => items,
        _ => &[],
    }
}

fn text<'a>(value: &'a Json, name: &str) -> &'a str {
    match value.get(name) {
        Some(Json::Text(text)) => text,
        _ => "",
    }
}

/// Refuses fields such as `hwaddr` on the `uplink` interface, because the provider generates them from `machine`.
fn check_uplink_fields(device: &Json, at: &str, faults: &mut Vec<String>) {
    for name in [
        "hwaddr",
        "addresses",
        "routes",
        "roles",
        "required_for_online",
    ] {
        if device.get(name).is_some() {
            faults.push(format!(
                "{at}.{name} is generated from `machine`, so you can't set it on the interface {UPLINK}. Remove the field."
            ));
        }
    }
}

/// Requires `hwaddr` to be in lower case with colons, because IncusOS compares MAC addresses as strings.
fn check_hwaddr(device: &Json, at: &str, faults: &mut Vec<String>) {
    let hwaddr = text(device, "hwaddr");
    match Mac::parse(hwaddr) {
        Ok(mac) if mac.to_string() == hwaddr => {}
        Ok(mac) => faults.push(format!(
            "{at}.hwaddr must be in lower case with colons. Expected \"{mac}\"."
        )),
        Err(_) => faults.push(format!(
            "{at}.hwaddr is not a MAC address. Expected one such as \"52:54:00:00:00:0a\"."
        )),
    }
}

/// Returns an error message if a device in `file` has `machine.mac` as its `hwaddr` or among its `members`.
pub(super) fn check_uplink_not_reused(file: &Json, mac: &Given<String>) -> Option<String> {
    let own = Mac::parse(mac.known()?).ok()?;
    let is_own = |(_, device, _): &(_, &Json, String)| {
        let mut macs = items(device, "members").iter().chain(device.get("hwaddr"));
        macs.any(
            |one| matches!(one, Json::Text(text) if Mac::parse(text).is_ok_and(|mac| mac == own)),
        )
    };
    let (_, _, at) = devices(file).into_iter().find(is_own)?;
    Some(format!(
        "{at} uses the NIC of machine.mac, which the seed calls {UPLINK}. To configure that NIC, name the interface \
         {UPLINK}. Otherwise use the MAC address of another NIC."
    ))
}

fn check_addresses(device: &Json, at: &str, faults: &mut Vec<String>) {
    let is_word = |text: &str| ["dhcp4", "dhcp6", "slaac"].contains(&text);
    let is_network = |text: &str| {
        let (address, prefix) = text.split_once('/').unwrap_or_default();
        let parts = address.parse().ok().zip(prefix.parse().ok());
        parts.is_some_and(|(address, length)| IpNet::new(address, length).is_ok())
    };
    for (index, address) in items(device, "addresses").iter().enumerate() {
        if !matches!(address, Json::Text(text) if is_word(text) || is_network(text)) {
            faults.push(format!(
                "{at}.addresses[{index}] is not an address. Expected \"dhcp4\", \"dhcp6\", \"slaac\" or an IP with a prefix \
                 length, such as \"192.168.2.9/24\"."
            ));
        }
    }
    for (index, route) in items(device, "routes").iter().enumerate() {
        let (to, via) = (text(route, "to"), text(route, "via"));
        if !is_network(to) || !(is_word(via) || via.parse::<IpAddr>().is_ok()) {
            faults.push(format!(
                "{at}.routes[{index}] is not a route. Expected a network in `to` (such as \"0.0.0.0/0\") and a gateway in `via`."
            ));
        }
    }
}

fn check_numbers(device: &Json, at: &str, faults: &mut Vec<String>) {
    let mut expect = |name: &str, value: Option<&Json>, largest: i64| {
        if matches!(value, Some(Json::Integer(number)) if *number > largest) {
            faults.push(format!(
                "{at}.{name} is too large. Expected at most {largest}."
            ));
        }
    };
    expect("mtu", device.get("mtu"), MAX_MTU);
    expect("id", device.get("id"), MAX_VLAN);
    for (index, tag) in items(device, "vlan_tags").iter().enumerate() {
        expect(&format!("vlan_tags[{index}]"), Some(tag), MAX_VLAN);
    }
}

fn check_firewall(device: &Json, at: &str, faults: &mut Vec<String>) {
    for (index, rule) in items(device, "firewall_rules").iter().enumerate() {
        if rule.get("port").is_some() != rule.get("protocol").is_some() {
            faults.push(format!(
                "{at}.firewall_rules[{index}] has only one of `port` and `protocol`. Set both, or none."
            ));
        }
    }
}
