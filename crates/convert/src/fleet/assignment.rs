//! Repeats the address assignment of homelab-ops, which goes by the order of the documents. The provider's own
//! assignment goes by the order of the names, so it would move machines.

use std::collections::HashSet;
use std::net::Ipv4Addr;

use super::machine::Machine;
use super::network::{Lan, Network, Range};
use crate::report::Report;

/// The addresses of one network.
pub(super) struct Assignment<'a> {
    /// The machines with a fixed address, in the order of the documents.
    pub(super) pins: Vec<(&'a Machine<'a>, Ipv4Addr)>,
    pub(super) static_range: Range,
    /// Explains `static_range` if the repository doesn't determine it.
    pub(super) range_guess: Option<&'static str>,
}

/// Returns `None` if the network has neither a range nor a machine with a fixed address.
pub(super) fn of<'a>(
    network: &Network<'_>,
    lan: &Lan,
    machines: &[&'a Machine<'a>],
    report: &mut Report,
) -> Option<Assignment<'a>> {
    let pins = assign(lan, machines, report);
    let addresses = || pins.iter().map(|(_, address)| *address);
    let fitting = lan
        .ranges
        .iter()
        .filter(|range| addresses().all(|one| range.contains(&one)));
    let widest = fitting.max_by_key(|range| range.end().to_bits() - range.start().to_bits());
    let (static_range, range_guess) = match (
        lan.ranges.as_slice(),
        widest,
        addresses().min().zip(addresses().max()),
    ) {
        ([only], _, _) => (only.clone(), None),
        (_, Some(side), _) => (
            side.clone(),
            Some(
                "`static_range` is one range, so it has only the addresses on one side of the DHCP range.",
            ),
        ),
        (_, None, Some((first, last))) => (
            first..=last,
            Some(
                "`static_range` spans the addresses of the machines, because the repository has no single range for \
                 them. Before you add a machine, pin it to an address that your DHCP server doesn't lease.",
            ),
        ),
        (_, None, None) => {
            report.warn(network.name.location, "The network is left out, because it has no static range and no machine with a fixed address.");
            return None;
        }
    };
    if let Some(guess) = range_guess {
        report.guess(network.name.location, guess);
    }
    Some(Assignment {
        pins,
        static_range,
        range_guess,
    })
}

/// Gives each machine without `static_ip` the lowest free address. Without a range, such a machine uses DHCP.
fn assign<'a>(
    lan: &Lan,
    machines: &[&'a Machine<'a>],
    report: &mut Report,
) -> Vec<(&'a Machine<'a>, Ipv4Addr)> {
    let mut taken = HashSet::from([*lan.subnet.start(), *lan.subnet.end()]);
    taken.extend(lan.gateway.iter().chain(&lan.dns));
    taken.extend(machines.iter().filter_map(|one| Some(one.static_ip?.0)));
    let mut free = lan
        .ranges
        .iter()
        .cloned()
        .flatten()
        .filter(|address| !taken.contains(address));
    let mut pins = Vec::new();
    for machine in machines {
        match machine.static_ip.map(|(address, _)| address).or_else(|| free.next()) {
            Some(address) => pins.push((*machine, address)),
            None if lan.ranges.is_empty() => {}
            None => report.error(
                machine.name.location,
                "The network has no free address left for this machine. Widen its range of addresses.",
            ),
        }
    }
    pins
}
