//! Finds conflicts between machines, and between machines and networks. A conflict between two entries is reported
//! at the second entry.

use core::net::Ipv4Addr;

use domain_spec::value::issue::Issue;
use domain_spec::value::mac::Mac;

use super::{Declarations, Machine, Network, Position, duplicates, entries};

pub(super) fn check(fleet: &Declarations, issues: &mut Vec<Issue>) {
    let networks = entries("networks", &fleet.networks);
    let networks: Vec<(Position<'_>, &Network)> = networks.collect();
    let machines = entries("machines", &fleet.machines);
    let machines: Vec<(Position<'_>, &Machine)> = machines.collect();
    let names = networks
        .iter()
        .map(|(place, network)| (*place, &network.name));
    check_unique_names("network", names, issues);
    let names = machines
        .iter()
        .map(|(place, machine)| (*place, &machine.name));
    check_unique_names("machine", names, issues);
    check_unique_macs(&machines, issues);
    check_unique_addresses(&machines, issues);
    bootstraps(fleet, &machines, issues);
    check_networks_match(&networks, &machines, issues);
}

/// Reports duplicate names. `bearer` is the kind of resource, such as "machine".
pub(super) fn check_unique_names<'a>(
    bearer: &str,
    named: impl Iterator<Item = (Position<'a>, &'a domain_spec::value::given::Given<String>)>,
    issues: &mut Vec<Issue>,
) {
    let named = named.filter_map(|(place, given)| Some((place, place.name(given)?)));
    for (earlier, place, name) in duplicates(named) {
        let detail = format!(
            "{} and {} are both called {name:?}. Each {bearer} needs its own name. Rename one of the two, or remove it.",
            earlier.describe(),
            place.describe()
        );
        let summary = format!("Two {bearer}s are called {name:?}");
        issues.push(Issue::new(place.at("name"), summary, detail));
    }
}

/// Reports duplicate MAC addresses, also if their notations differ.
fn check_unique_macs(machines: &[(Position<'_>, &Machine)], issues: &mut Vec<Issue>) {
    let macs = machines.iter().filter_map(|(place, machine)| {
        let mac = Mac::parse(machine.mac.known()?).ok()?;
        Some((*place, mac))
    });
    for (earlier, place, mac) in duplicates(macs) {
        let detail = format!(
            "{} and {} have the MAC address {mac}. Each machine needs its own MAC address. Correct the one that is wrong.",
            earlier.describe(),
            place.describe()
        );
        let summary = format!("Two machines have the MAC address {mac}");
        issues.push(Issue::new(place.at("mac"), summary, detail));
    }
}

/// Reports duplicate IP addresses within a network. Different networks may use the same address.
fn check_unique_addresses(machines: &[(Position<'_>, &Machine)], issues: &mut Vec<Issue>) {
    let addresses = machines.iter().filter_map(|(place, machine)| {
        let address: Ipv4Addr = machine.address.known()?.parse().ok()?;
        Some((*place, (network_of(machine)?, address)))
    });
    for (earlier, place, (_, address)) in duplicates(addresses) {
        let detail = format!(
            "{} and {} have the address {address} in the same network. Each machine needs its own address. Take it from \
             the network, as in homelab_network.lan.assignments[each.key].",
            earlier.describe(),
            place.describe()
        );
        let summary = format!("Two machines have the address {address}");
        issues.push(Issue::new(place.at("address"), summary, detail));
    }
}

/// Returns the name of the machine's network: `""` if it has none, and `None` while it is unknown.
fn network_of(machine: &Machine) -> Option<&str> {
    if machine.network.is_unknown() {
        return None;
    }
    let Some(network) = machine.network.known() else {
        return Some("");
    };
    if network.name.is_unknown() {
        return None;
    }
    Some(network.name.known().map_or("", String::as_str))
}

/// Checks that exactly one machine has the role `bootstrap`, if any machine has a role.
fn bootstraps(
    fleet: &Declarations,
    machines: &[(Position<'_>, &Machine)],
    issues: &mut Vec<Issue>,
) {
    let has = |machine: &Machine, role: &str| machine.role.known().is_some_and(|own| own == role);
    let of_role = |role: &'static str| {
        let machines = machines
            .iter()
            .filter(move |(_, machine)| has(machine, role));
        machines.map(|(place, _)| *place)
    };
    let mut bootstraps = of_role("bootstrap");
    let first = bootstraps.next();
    for place in bootstraps {
        let earlier = first.map(Position::describe).unwrap_or_default();
        let detail = format!(
            "{earlier} and {} have the role \"bootstrap\". Expected exactly one bootstrap machine, which creates the \
             cluster. Set role = \"join\" for the others.",
            place.describe()
        );
        let summary = "Two machines have the role bootstrap";
        issues.push(Issue::new(place.at("role"), summary, detail));
    }
    // An unknown machine or an unknown role may turn out to be the bootstrap machine.
    let all = fleet.machines.known();
    let open = |entry: &domain_spec::value::given::Given<Machine>| {
        entry.is_unknown()
            || entry
                .known()
                .is_some_and(|machine| machine.role.is_unknown())
    };
    let is_open = all.is_some_and(|all| all.iter().any(|(_, entry)| open(entry)));
    if first.is_none()
        && !is_open
        && let Some(place) = of_role("join").next()
    {
        let detail = format!(
            "{} has the role \"join\", and no machine has the role \"bootstrap\". Expected exactly one bootstrap \
             machine, which creates the cluster. Set role = \"bootstrap\" for one machine. If the cluster already \
             exists, choose the machine that created it.",
            place.describe()
        );
        let summary = "A machine has the role join, but none has the role bootstrap";
        issues.push(Issue::new(place.at("role"), summary, detail));
    }
}

/// Reports machines whose `network` differs in `cidr` or `gateway` from the declared network of the same name.
fn check_networks_match(
    networks: &[(Position<'_>, &Network)],
    machines: &[(Position<'_>, &Machine)],
    issues: &mut Vec<Issue>,
) {
    for (place, machine) in machines {
        let Some(own) = machine.network.known() else {
            continue;
        };
        let Some(name) = own.name.known() else {
            continue;
        };
        let declared = networks
            .iter()
            .find(|(place, network)| place.name(&network.name) == Some(name.as_str()));
        let Some((source, declared)) = declared else {
            continue;
        };
        let attributes = [
            ("cidr", &own.cidr, &declared.cidr),
            ("gateway", &own.gateway, &declared.gateway),
        ];
        for (attribute, own, declared) in attributes {
            let (Some(own), Some(declared)) = (own.known(), declared.known()) else {
                continue;
            };
            if own != declared {
                let detail = format!(
                    "For network {name:?}, {} has the {attribute} {own:?} and {} has {declared:?}. The two values \
                     must be equal. Pass the network itself to the machine, as in network = homelab_network.lan.",
                    place.describe(),
                    source.describe()
                );
                let summary =
                    format!("The network {name:?} has two values for its attribute {attribute}");
                issues.push(Issue::new(place.at("network"), summary, detail));
            }
        }
    }
}
