//! Validates that a seed's machine has everything that IncusOS needs to boot, beyond the general machine checks.

use core::net::Ipv4Addr;

use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, Step};
use domain_spec::value::subnet::{Subnet, parse_address};

use super::{attribute_path, missing};
use crate::install::machine::{Declared, DeclaredNetwork};
use crate::install::seed::secret;

pub(super) fn check(machine: &Declared, issues: &mut Vec<Issue>) {
    let holds_secret = holds_secret(machine);
    for mut issue in machine.check() {
        issue.path.insert(0, Step::Attribute("machine"));
        // Messages quote the machine's attributes, so redact them if the user has pasted a key into an attribute.
        issues.push(if holds_secret {
            secret::redacted(issue)
        } else {
            issue
        });
    }
    for (name, given) in [("name", &machine.name), ("mac", &machine.mac)] {
        if *given == Given::Absent {
            issues.push(missing(
                &["machine", name],
                &format!("{name} of its machine"),
                "the whole homelab_instance, such as machine = homelab_instance.node[each.key].",
            ));
        }
    }
    if machine.os.known().map(String::as_str) == Some("linux") {
        issues.push(Issue::new(
            attribute_path(&["machine", "os"]),
            "A machine with Linux has no seed",
            "The machine's os is \"linux\", but only the IncusOS installer reads a seed. Remove os from the machine, or remove its seed.",
        ));
    }
    if machine.address.is_set() {
        check_static(machine, issues);
    }
}

/// Checks that a machine with a static address has a CIDR, and also a gateway and DNS unless it uses DHCP.
fn check_static(machine: &Declared, issues: &mut Vec<Issue>) {
    let network = match &machine.network {
        Given::Unknown => return,
        Given::Absent => {
            issues.push(missing(
                &["machine", "network"],
                "network of its machine",
                "the homelab_network that contains the machine's address. The seed needs its prefix length, gateway and DNS servers.",
            ));
            return;
        }
        Given::Known(network) => network,
    };
    if network.cidr == Given::Absent {
        issues.push(missing(
            &["machine", "network", "cidr"],
            "CIDR for the address of its machine",
            "an IPv4 network such as \"192.168.1.0/24\".",
        ));
    }
    check_gateway(machine, network, issues);
    let has_resolver = match &network.dns {
        Given::Known(resolvers) => !resolvers.is_empty(),
        given => given.is_set(),
    };
    if has_no_dhcp(machine) && !has_resolver {
        issues.push(missing(
            &["machine", "network", "dns"],
            "resolver for its machine",
            "at least one DNS server, which IncusOS needs at its first start. Set dns in the network, or dhcp = true in the machine.",
        ));
    }
    for (index, resolver) in network.dns.known().into_iter().flatten().enumerate() {
        if *resolver == Given::Absent {
            let path = [
                attribute_path(&["machine", "network", "dns"]),
                vec![Step::Index(index)],
            ]
            .concat();
            issues.push(Issue::new(
                path,
                "A resolver of a machine is null",
                "Expected an IPv4 address. Remove the element.",
            ));
        }
    }
}

fn check_gateway(machine: &Declared, network: &DeclaredNetwork, issues: &mut Vec<Issue>) {
    let text = match &network.gateway {
        Given::Known(text) => text,
        Given::Absent if has_no_dhcp(machine) => {
            issues.push(missing(
                &["machine", "network", "gateway"],
                "gateway for its machine",
                "the address of the router, because IncusOS downloads applications at its first start. Set gateway in the \
                 network, or dhcp = true in the machine.",
            ));
            return;
        }
        _ => return,
    };
    let subnet = network
        .cidr
        .known()
        .and_then(|text| Subnet::parse(text).ok());
    let is_outside = |subnet: Subnet, gateway: Ipv4Addr| {
        !subnet.contains(gateway) || gateway == subnet.network() || gateway == subnet.broadcast()
    };
    if let (Some(subnet), Ok(gateway)) = (subnet, parse_address(text))
        && is_outside(subnet, gateway)
    {
        issues.push(Issue::new(
            attribute_path(&["machine", "network", "gateway"]),
            "The gateway of a machine cannot be reached from its address",
            format!(
                "The gateway is {gateway}, and the network is {subnet}. Expected a host address inside that network. \
                 Otherwise the machine has no default route."
            ),
        ));
    }
}

/// Whether any of the machine's string attributes looks like a key.
fn holds_secret(machine: &Declared) -> bool {
    let Declared {
        name,
        mac,
        address,
        role,
        os,
        ..
    } = machine;
    let mut texts = vec![name, mac, address, role, os];
    if let Given::Known(network) = &machine.network {
        texts.extend([&network.name, &network.cidr, &network.gateway]);
        texts.extend(network.dns.known().into_iter().flatten());
    }
    if let Given::Known(disk) = &machine.install_disk {
        texts.extend([
            &disk.id,
            &disk.bus,
            &disk.min_size,
            &disk.max_size,
            &disk.sort_order,
        ]);
    }
    texts
        .into_iter()
        .filter_map(Given::known)
        .any(|text| secret::looks_secret(text))
}

/// Whether DHCP is off, so that all network settings must come from the seed.
fn has_no_dhcp(machine: &Declared) -> bool {
    matches!(machine.dhcp, Given::Absent | Given::Known(false))
}
