//! Checks the names and addresses of the running workloads, at a time when no rollout is under way.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use crate::Violation;

/// A running workload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Host {
    pub app: String,
    pub workload: String,
    /// The cards, by network. A bridge that exists on each member separately needs a name for each.
    pub cards: BTreeMap<String, Card>,
    pub hosts_file: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Card {
    pub kind: CardKind,
    /// `None` with DHCP.
    pub address: Option<Ipv4Addr>,
    pub mac: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CardKind {
    Bridge,
    Private,
    Lan,
}

impl Host {
    /// Returns the addresses that the hosts file gives for a name.
    pub fn resolve(&self, name: &str) -> BTreeSet<Ipv4Addr> {
        let address = |line: &str| {
            let mut words = line.split('#').next()?.split_whitespace();
            let address = words.next()?.parse().ok()?;
            words.any(|word| word == name).then_some(address)
        };
        self.hosts_file.lines().filter_map(address).collect()
    }

    /// Returns the cards of `other` that share a network with this workload.
    fn reachable<'a>(&self, other: &'a Self) -> impl Iterator<Item = &'a Card> {
        self.cards
            .keys()
            .filter_map(|network| other.cards.get(network))
    }
}

/// Checks that the name of each other app on a private network leads to all its workloads, and nowhere else.
pub fn check_names(hosts: &[Host]) -> Result<(), Violation> {
    for (client, server) in pairs(hosts).filter(|(client, server)| client.app != server.app) {
        if client
            .reachable(server)
            .all(|card| card.kind != CardKind::Private)
        {
            continue;
        }
        let addresses = |host| client.reachable(host).filter_map(|card| card.address);
        let replicas = hosts.iter().filter(|host| host.app == server.app);
        let found = client.resolve(&server.app);
        if !addresses(server).any(|address| found.contains(&address))
            || !found.is_subset(&replicas.flat_map(addresses).collect())
        {
            return Err(Violation::WrongName {
                workload: client.workload.clone(),
                name: server.app.clone(),
                addresses: found.into_iter().collect(),
            });
        }
    }
    Ok(())
}

/// Checks that no two workloads have the same IP or MAC address on one network.
pub fn check_unique(hosts: &[Host]) -> Result<(), Violation> {
    for (one, other) in pairs(hosts).filter(|(one, other)| one.workload < other.workload) {
        for (network, own) in &one.cards {
            let collides = |card: &Card| {
                card.mac == own.mac || own.address.is_some() && card.address == own.address
            };
            if other.cards.get(network).is_some_and(collides) {
                return Err(Violation::SharedAddress {
                    network: network.clone(),
                    workloads: [one.workload.clone(), other.workload.clone()],
                });
            }
        }
    }
    Ok(())
}

/// Checks that the exclusive app of `earlier` still has its private addresses, and its IP and MAC address on the LAN.
pub fn check_lasting(earlier: &Host, hosts: &[Host]) -> Result<(), Violation> {
    for host in hosts.iter().filter(|host| host.app == earlier.app) {
        for (network, before) in &earlier.cards {
            let now = host.cards.get(network);
            let is_kept = match before.kind {
                CardKind::Bridge => true,
                CardKind::Private => now.is_some_and(|card| card.address == before.address),
                CardKind::Lan => now == Some(before),
            };
            if !is_kept {
                return Err(Violation::AddressChanged {
                    app: host.app.clone(),
                    network: network.clone(),
                });
            }
        }
    }
    Ok(())
}

fn pairs(hosts: &[Host]) -> impl Iterator<Item = (&Host, &Host)> {
    hosts
        .iter()
        .flat_map(move |one| hosts.iter().map(move |other| (one, other)))
}

#[cfg(test)]
mod tests {
    use super::CardKind::{Bridge, Lan, Private};
    use super::*;

    fn host(app: &str, kind: CardKind, number: u8, mac: &str) -> Host {
        let card = Card {
            kind,
            address: Some(Ipv4Addr::new(10, 0, 0, number)),
            mac: mac.to_owned(),
        };
        Host {
            app: app.to_owned(),
            workload: format!("{app}-{number}"),
            cards: [("net".to_owned(), card)].into(),
            hosts_file: "10.0.0.1 web".to_owned(),
        }
    }

    #[test]
    fn a_missing_or_outdated_name_is_a_violation() {
        for (text, is_right) in [
            ("10.0.0.2 sql db # ours", true),
            ("10.0.0.2 sql # db", false),
            ("10.0.0.1 db", false),
            ("10.0.0.2 db\n10.0.0.3 db", false),
        ] {
            let mut hosts = [host("web", Private, 1, "a"), host("db", Private, 2, "b")];
            hosts[0].hosts_file = text.to_owned();
            assert_eq!(check_names(&hosts).is_ok(), is_right, "{text}");
        }
    }

    #[test]
    fn a_shared_ip_or_mac_address_is_a_violation() {
        for (number, mac, is_right) in [(2, "b", true), (1, "b", false), (2, "a", false)] {
            let hosts = [host("web", Lan, 1, "a"), host("db", Lan, number, mac)];
            assert_eq!(check_unique(&hosts).is_ok(), is_right, "{number} {mac}");
        }
    }

    #[test]
    fn a_change_of_a_lasting_address_is_a_violation() {
        for (kind, number, mac, is_right) in [
            (Bridge, 2, "b", true),
            (Private, 1, "b", true),
            (Private, 2, "a", false),
            (Lan, 1, "a", true),
            (Lan, 1, "b", false),
        ] {
            let verdict =
                check_lasting(&host("db", kind, 1, "a"), &[host("db", kind, number, mac)]);
            assert_eq!(verdict.is_ok(), is_right, "{kind:?} {number} {mac}");
        }
    }
}
