//! Tracks which voters (the members' agents) this agent hears on the LAN, and which members have died. The safety of
//! network leases doesn't depend on this. It only keeps an agent from arming or fencing a lease in vain, and shortens
//! the time that Incus waits for a dead database leader.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};

use domain_fleet::store::network_lease::{BootId, HolderRecord};

use super::PROVEN_SILENCE;
use super::message::{Message, Output};

/// A voter no longer counts as heard after this long without a frame from it.
const GAP: Duration = Duration::from_secs(3);

/// A holder stops relying on a silent voter after this time. That leaves it time to disarm before its lease ends.
const PATIENCE: Duration = Duration::from_secs(8);

/// The ports of a switch come up one by one. So an agent fences only after it has heard the others for this long.
const SETTLING_TIME: Duration = Duration::from_secs(10);

/// A member is dead if neither its agent nor its kernel has answered for this long.
const DEAD_AFTER: Duration = Duration::from_secs(5);

/// The maximum number of tracked peers. Agents of other fleets on the LAN count too.
const MAX_PEERS: usize = 64;

/// The voters that an agent hears, including its own member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Hearing {
    /// Heard just now.
    pub present: BTreeSet<BootId>,
    /// Heard without a gap for 10 s.
    pub settled: BTreeSet<BootId>,
    /// The voters that have reported in the last 8 s that they hear this member too.
    pub mutual: BTreeSet<BootId>,
    /// Heard so recently that their lease may still last.
    pub recent: BTreeSet<BootId>,
}

impl Hearing {
    /// Whether a poll is worthwhile, because it may show that the lease has ended. A fenced holder gets no grants, even
    /// if it is heard.
    pub fn suspects(&self, record: &HolderRecord) -> bool {
        (record.fenced || !self.recent.contains(&record.boot))
            && record
                .voters
                .has_majority(|boot| self.settled.contains(boot))
    }
}

#[derive(Debug)]
struct Peer {
    since: Duration,
    heard: Duration,
    mutual: Option<Duration>,
}

#[derive(Debug, Default)]
pub struct Peers {
    peers: BTreeMap<BootId, Peer>,
    /// The Incus address of each member of this cluster, and the boot id that the member has last announced as a voter.
    members: BTreeMap<SocketAddrV4, Option<BootId>>,
    /// When each member has last shown that it is alive. A member without an entry may be on another LAN.
    alive: BTreeMap<Ipv4Addr, Duration>,
}

impl Peers {
    pub fn set_members(&mut self, members: BTreeMap<SocketAddrV4, Option<BootId>>) {
        self.alive
            .retain(|address, _| members.keys().any(|one| one.ip() == address));
        self.members = members;
    }

    /// `own` is `None` in an agent that doesn't vote.
    pub fn on_message(&mut self, message: &Message, own: Option<BootId>, now: Duration) {
        let Message::Hello { from, hears } = message else {
            return;
        };
        self.peers
            .retain(|_, peer| now.saturating_sub(peer.heard) < PROVEN_SILENCE);
        if self.peers.len() == MAX_PEERS && !self.peers.contains_key(from) {
            return;
        }
        let peer = self.peers.entry(*from).or_insert(Peer {
            since: now,
            heard: now,
            mutual: None,
        });
        if now.saturating_sub(peer.heard) > GAP {
            peer.since = now;
        }
        peer.heard = now;
        if own.is_some_and(|own| hears.contains(&own)) {
            peer.mutual = Some(now);
        }
        let members = self
            .members
            .iter()
            .filter(|(_, boot)| **boot == Some(*from));
        self.alive
            .extend(members.map(|(port, _)| (*port.ip(), now)));
    }

    /// Records that the kernel at `address` has sent an ARP packet.
    pub fn on_arp(&mut self, address: Ipv4Addr, now: Duration) {
        self.alive.entry(address).and_modify(|at| *at = now);
    }

    pub fn hearing(&self, own: Option<BootId>, now: Duration) -> Hearing {
        let age = |at: Duration| now.saturating_sub(at);
        let select = |is_chosen: &dyn Fn(&Peer) -> bool| {
            let chosen = self.peers.iter().filter(|(_, peer)| is_chosen(peer));
            chosen.map(|(boot, _)| *boot).chain(own).collect()
        };
        Hearing {
            present: select(&|peer| age(peer.heard) <= GAP),
            settled: select(&|peer| age(peer.heard) <= GAP && age(peer.since) >= SETTLING_TIME),
            mutual: select(&|peer| peer.mutual.is_some_and(|at| age(at) < PATIENCE)),
            recent: select(&|peer| age(peer.heard) < PROVEN_SILENCE),
        }
    }

    /// Returns the messages that the voter `own` sends each second.
    ///
    /// They include a reset of the connections to a dead member, because Incus otherwise waits 30 s on a dead database
    /// leader. A member counts as dead only if its kernel is silent too, so that a dead agent doesn't cut off a healthy
    /// Incus.
    pub fn beat(&self, own: BootId, now: Duration) -> Vec<Output> {
        let hears = self.hearing(None, now).present;
        let heard = self.members.values().flatten();
        let heard = heard.filter(|boot| **boot == own || hears.contains(boot));
        let has_majority = 2 * heard.count() > self.members.len();
        let mut outputs = Vec::new();
        for (port, boot) in &self.members {
            let peer = boot.and_then(|boot| self.peers.get(&boot));
            let is_late = peer.is_none_or(|peer| now.saturating_sub(peer.heard) > GAP / 2);
            if let Some(alive) = self
                .alive
                .get(port.ip())
                .filter(|_| is_late && *boot != Some(own))
            {
                outputs.push(Output::Ping(*port.ip()));
                if has_majority && now.saturating_sub(*alive) >= DEAD_AFTER {
                    outputs.push(Output::Reset(*port));
                }
            }
        }
        outputs.push(Output::Lan(Message::Hello { from: own, hears }));
        outputs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOOTS: [BootId; 3] = [BootId(1), BootId(2), BootId(3)];

    fn port(member: u8) -> SocketAddrV4 {
        SocketAddrV4::new(Ipv4Addr::new(192, 0, 2, member), 8443)
    }

    /// Returns the first second in which member 1 resets its connections. Member 3's agent is last heard in second 10.
    fn first_reset(is_second_heard: bool, is_kernel_alive: bool) -> Option<u64> {
        let mut peers = Peers::default();
        peers.set_members((1..).map(port).zip(BOOTS.map(Some)).collect());
        (0..60).find(|second| {
            let now = Duration::from_secs(*second);
            for (from, is_heard) in [(BOOTS[1], is_second_heard), (BOOTS[2], false)] {
                if is_heard || *second <= 10 {
                    let hears = BOOTS.into();
                    peers.on_message(&Message::Hello { from, hears }, Some(BOOTS[0]), now);
                }
            }
            let outputs = peers.beat(BOOTS[0], now);
            if is_kernel_alive && outputs.contains(&Output::Ping(*port(3).ip())) {
                peers.on_arp(*port(3).ip(), now);
            }
            outputs.iter().any(|one| matches!(one, Output::Reset(_)))
        })
    }

    #[test]
    fn only_a_majority_resets_connections_and_only_to_a_silent_kernel() {
        assert_eq!(first_reset(true, false), Some(15));
        assert_eq!(first_reset(true, true), None);
        assert_eq!(first_reset(false, false), None);
    }
}
