//! Validates a single machine. Skips every check that depends on an unknown value.

use core::net::Ipv4Addr;

use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, Step, attribute};
use domain_spec::value::mac::{self, Mac};
use domain_spec::value::name;
use domain_spec::value::subnet::{Subnet, parse_address};

use super::{Declared, DeclaredNetwork, disk};

pub(super) fn check(machine: &Declared) -> Vec<Issue> {
    let mut issues = Vec::new();
    if let Given::Known(name) = &machine.name {
        issues.extend(name::issue(attribute("name"), "machine", name));
    }
    if let Given::Known(text) = &machine.mac
        && let Err(error) = Mac::parse(text)
    {
        issues.push(Issue::new(
            attribute("mac"),
            "The MAC address of a machine is not valid",
            format!("{}.", mac::error_message(text, &error)),
        ));
    }
    one_of(&machine.role, "role", &["bootstrap", "join"], &mut issues);
    one_of(&machine.os, "os", &["incusos", "linux"], &mut issues);
    check_address(machine, &mut issues);
    check_linux(machine, &mut issues);
    if let Given::Known(security) = &machine.security
        && (&security.tpm, &security.secure_boot) == (&Given::Known(false), &Given::Known(false))
    {
        issues.push(Issue::new(
            attribute("security"),
            "A machine has neither a TPM nor Secure Boot",
            "tpm and secure_boot are both false, but the IncusOS installer needs a TPM or Secure Boot. Expected at \
             least one of them. Most machines can enable both in their firmware settings.",
        ));
    }
    if let Given::Known(declared) = &machine.install_disk {
        issues.extend(disk::check(declared));
    }
    issues
}

fn one_of(given: &Given<String>, name: &'static str, known: &[&str; 2], issues: &mut Vec<Issue>) {
    if let Given::Known(text) = given
        && !known.contains(&text.as_str())
    {
        issues.push(Issue::new(
            attribute(name),
            format!("Unknown {name} of a machine"),
            format!("It is {text:?}. Expected {:?} or {:?}.", known[0], known[1]),
        ));
    }
}

fn check_address(machine: &Declared, issues: &mut Vec<Issue>) {
    match (&machine.network, &machine.address) {
        (Given::Known(_), Given::Absent) => issues.push(Issue::new(
            attribute("address"),
            "A machine in a network has no address",
            "The machine sets network but not address. Set address, usually to homelab_network.NAME.assignments[each.key], or \
             leave network out and let the machine use DHCP.",
        )),
        (Given::Absent, Given::Absent) if machine.dhcp == Given::Known(false) => {
            issues.push(Issue::new(
                attribute("dhcp"),
                "A machine needs an address or DHCP",
                "dhcp is false, and the machine has no address. Set network and address, or set dhcp = true.",
            ));
        }
        _ => {}
    }
    let nothing = DeclaredNetwork::default();
    let network = machine.network.known().unwrap_or(&nothing);
    let subnet = check_network(network, issues);
    let Given::Known(text) = &machine.address else {
        return;
    };
    match parse_address(text) {
        Ok(address) => check_inside(address, subnet, network, issues),
        Err(error) => issues.push(Issue::new(
            attribute("address"),
            "The address of a machine is not valid",
            format!(
                "The address {text:?} {error}. Expected an IPv4 address without a prefix length, such as \
                 homelab_network.NAME.assignments[each.key]."
            ),
        )),
    }
}

fn check_network(network: &DeclaredNetwork, issues: &mut Vec<Issue>) -> Option<Subnet> {
    let at = |name| vec![Step::Attribute("network"), Step::Attribute(name)];
    if let Given::Known(name) = &network.name {
        issues.extend(name::issue(at("name"), "network", name));
    }
    let mut addresses = vec![(at("gateway"), &network.gateway)];
    for (index, resolver) in network.dns.known().into_iter().flatten().enumerate() {
        addresses.push(([at("dns"), vec![Step::Index(index)]].concat(), resolver));
    }
    for (path, given) in addresses {
        if let Given::Known(text) = given
            && let Err(error) = parse_address(text)
        {
            issues.push(Issue::new(
                path,
                "The gateway or a DNS server of a machine is not valid",
                format!("The address {text:?} {error}. Expected an IPv4 address."),
            ));
        }
    }
    let Given::Known(text) = &network.cidr else {
        return None;
    };
    match Subnet::parse(text) {
        Ok(subnet) => Some(subnet),
        Err(error) => {
            issues.push(Issue::new(
                at("cidr"),
                "The CIDR in the network of a machine is not valid",
                format!("The CIDR {text:?} {error}. Expected an IPv4 network such as \"192.168.1.0/24\"."),
            ));
            None
        }
    }
}

fn check_inside(
    address: Ipv4Addr,
    subnet: Option<Subnet>,
    network: &DeclaredNetwork,
    issues: &mut Vec<Issue>,
) {
    let mut refuse = |summary: &str, detail: String| {
        issues.push(Issue::new(attribute("address"), summary, detail));
    };
    if let Some(subnet) = subnet {
        if !subnet.contains(address) {
            refuse(
                "The address of a machine is outside of its network",
                format!(
                    "The address is {address}, and the network is {subnet}. Expected an address in that network."
                ),
            );
        } else if address == subnet.network() || address == subnet.broadcast() {
            refuse(
                "The address of a machine is reserved",
                format!(
                    "{address} is the network address or the broadcast address. Expected a host address of the network."
                ),
            );
        }
    }
    let gateway = network
        .gateway
        .known()
        .and_then(|text| parse_address(text).ok());
    if gateway == Some(address) {
        refuse(
            "A machine has the same address as its gateway",
            format!(
                "{address} is the gateway of the network. Expected a different address for the machine."
            ),
        );
    }
}

/// Refuses installer settings for a machine that already runs Linux.
fn check_linux(machine: &Declared, issues: &mut Vec<Issue>) {
    if machine.os.known().map(String::as_str) != Some("linux") {
        return;
    }
    for (name, is_set) in [
        ("security", machine.security.is_set()),
        ("install_disk", machine.install_disk.is_set()),
    ] {
        if is_set {
            issues.push(Issue::new(
                attribute(name),
                format!("A machine with Linux can't set {name}"),
                format!(
                    "os is \"linux\", but {name} applies only to the IncusOS installer. Remove {name}, or remove os \
                     to install IncusOS."
                ),
            ));
        }
    }
}
