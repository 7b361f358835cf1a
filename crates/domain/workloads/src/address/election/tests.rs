//! Tests the election with three agents on an in-memory LAN. A lower index means a lower MAC address and a better rank.

use std::net::SocketAddrV4;

use domain_spec::service::DRAIN;

use super::*;
use crate::address::lan::Segment;

const ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 220);

const STRANGER: Mac = [9; 6];

fn station(agent: usize) -> AgentMacs {
    AgentMacs {
        nic: [10 + agent as u8; 6],
        member: [agent as u8; 6],
    }
}

#[derive(Default)]
struct Lan {
    agents: [Election; 3],
    cut: Option<usize>,
    /// Whether a machine that runs no agent already uses `ADDRESS`.
    has_stranger: bool,
    /// The MAC address in the client's ARP cache.
    cached: Option<Mac>,
}

impl Lan {
    fn new() -> Self {
        let mut lan = Self::default();
        for (rank, agent) in lan.agents.iter_mut().enumerate() {
            agent.reset(station(rank));
            agent.set_candidacies(
                [(
                    ADDRESS,
                    Candidacy {
                        rank,
                        drain: DRAIN,
                        workloads: BTreeSet::new(),
                    },
                )]
                .into(),
            );
        }
        lan
    }

    /// Returns a LAN in which agent 0 holds the address and has begun to hand it over.
    fn in_a_handover() -> Self {
        let mut lan = Self::new();
        lan.after(10);
        lan.agents[0].hand_over(|_, _| true, Duration::MAX);
        lan.deliver(0);
        lan
    }

    fn connected(&self) -> Vec<usize> {
        (0..3).filter(|one| self.cut != Some(*one)).collect()
    }

    /// Advances the time, and returns the connected agents that hold the address.
    fn after(&mut self, seconds: usize) -> Vec<usize> {
        for from in (0..3).cycle().take(3 * 4 * seconds) {
            self.agents[from].tick();
            self.deliver(from);
        }
        let mut holders = self.connected();
        holders.retain(|one| self.agents[*one].reply_mac(ADDRESS).is_some());
        holders
    }

    fn deliver(&mut self, from: usize) {
        let connected = self.connected();
        let said = self.agents[from].take_messages().into_iter();
        for (say, _) in said.filter(|_| connected.contains(&from)) {
            for to in connected.iter().copied().filter(|to| *to != from) {
                match say {
                    Message::Ask => {
                        let stranger = self.has_stranger.then_some(STRANGER);
                        if let Some(mac) = stranger.or(self.agents[to].reply_mac(ADDRESS)) {
                            self.agents[from].on_claim(ADDRESS, mac);
                        }
                    }
                    Message::Announce(mac) => {
                        self.cached = Some(mac);
                        self.agents[to].on_claim(ADDRESS, mac);
                    }
                    Message::Accept(nic) | Message::Give(nic) if nic != station(to).nic => {}
                    _ => self.agents[to].on_message(station(from), say, ADDRESS),
                }
                self.deliver(to);
            }
        }
    }

    /// Sends a TCP packet from the client's `port`, and returns the member that receives it.
    fn send(&mut self, port: u16, is_first: bool) -> Option<usize> {
        let client = SocketAddrV4::new(Ipv4Addr::new(192, 0, 2, 7), port);
        let mut next = self.cached?;
        while let Some(agent) = (0..3).find(|one| station(*one).nic == next) {
            next = self.agents[agent].route(
                ADDRESS,
                Some(Segment {
                    client,
                    port: 80,
                    is_syn: is_first,
                }),
            )?;
            assert_ne!(
                next,
                station(agent).member,
                "a macvlan NIC can't reach its own host"
            );
        }
        self.connected()
            .into_iter()
            .find(|one| station(*one).member == next)
    }
}

#[test]
fn a_standby_takes_over_and_a_member_that_was_cut_off_gives_way() {
    let mut lan = Lan::new();
    assert_eq!(lan.after(10), [0]);
    lan.cut = Some(0);
    assert_eq!(lan.after(6), [1]);
    lan.after(120);
    lan.agents[0].on_read_failure();
    lan.cut = None;
    assert_eq!((lan.after(3), lan.send(1, true)), (vec![1], Some(1)));
}

#[test]
fn one_holder_remains_after_an_unnoticed_partition() {
    let mut lan = Lan {
        cut: Some(2),
        ..Lan::new()
    };
    lan.after(10);
    lan.cut = None;
    assert_eq!((lan.after(5), lan.send(1, true)), (vec![0], Some(0)));
}

#[test]
fn the_holder_stays_while_no_agent_can_read_the_cluster() {
    let mut lan = Lan::new();
    lan.after(10);
    for _ in 0..100 {
        lan.agents.iter_mut().for_each(Election::on_read_failure);
        assert_eq!(lan.after(1), [0]);
    }
}

#[test]
fn an_address_leaves_at_once_when_its_replica_is_gone() {
    let mut lan = Lan::new();
    lan.after(10);
    lan.agents[0].set_candidacies(BTreeMap::new());
    lan.deliver(0);
    assert_eq!((lan.send(1, true), lan.after(3)), (Some(1), vec![1]));
}

#[test]
fn open_connections_stay_on_the_old_member_and_new_ones_go_to_the_new_one() {
    let mut lan = Lan::in_a_handover();
    assert_eq!(lan.send(2, true), Some(1));
    for _ in 0..20 {
        assert_eq!((lan.send(1, false), lan.send(2, false)), (Some(0), Some(1)));
        lan.after(1);
    }
    assert_eq!(
        (lan.after(2), lan.cached),
        (vec![1], Some(station(1).member))
    );
    assert_eq!(lan.after(100), [1], "the address does not come back");
}

#[test]
fn a_connection_that_never_ends_keeps_the_address_no_longer_than_drain() {
    let mut lan = Lan::in_a_handover();
    let seconds = (1..100).find(|_| lan.send(1, false).is_some() && lan.after(1) == [1]);
    assert_eq!(seconds, Some(DRAIN.as_secs()));
}

#[test]
fn the_address_stays_if_no_other_member_can_serve_it() {
    let mut lan = Lan::new();
    lan.agents[1..]
        .iter_mut()
        .for_each(|one| one.set_candidacies(BTreeMap::new()));
    lan.after(10);
    lan.agents[0].hand_over(|_, _| true, DRAIN);
    for _ in 0..6 {
        assert_eq!((lan.after(1), lan.send(1, true)), (vec![0], Some(0)));
    }
    assert_eq!(lan.agents[0].leaving().count(), 0);
}

#[test]
fn the_address_answers_again_if_a_member_fails_during_a_handover() {
    for (failed, left) in [(0, 1), (1, 0)] {
        let mut lan = Lan::in_a_handover();
        lan.cut = Some(failed);
        assert_eq!((lan.after(6), lan.send(1, true)), (vec![left], Some(left)));
    }
}

#[test]
fn a_member_that_returns_offers_no_address_that_it_has_lost() {
    let mut lan = Lan::new();
    lan.after(10);
    lan.cut = Some(0);
    lan.after(120);
    lan.agents[0].on_read_failure();
    lan.cut = None;
    lan.agents[0].set_candidacies(BTreeMap::new());
    lan.deliver(0);
    assert_eq!(lan.send(1, false), Some(1));
}

#[test]
fn no_agent_takes_or_keeps_the_address_of_another_machine() {
    let mut lan = Lan {
        has_stranger: true,
        ..Lan::new()
    };
    assert_eq!((lan.after(60), lan.cached), (vec![], None));
    lan.has_stranger = false;
    assert_eq!(lan.after(6), [0]);
    lan.has_stranger = true;
    assert!(lan.after(7).is_empty());
}

#[test]
fn a_handover_waits_for_a_silent_connection_until_it_closes_or_drain_is_over() {
    for (closes, waits) in [(true, 1), (false, 80)] {
        let mut lan = Lan::new();
        let duty = Candidacy {
            rank: 0,
            drain: Duration::from_secs(120),
            workloads: ["web-g0".to_owned()].into(),
        };
        lan.agents[0].set_candidacies([(ADDRESS, duty)].into());
        lan.after(10);
        lan.agents[0].set_candidacies(BTreeMap::new());
        assert_eq!(lan.after(45), [0]);
        assert_eq!(lan.agents[0].draining(), [(ADDRESS, "web-g0".to_owned())]);
        if closes {
            lan.agents[0].on_drained(ADDRESS, "web-g0");
        }
        assert_eq!(lan.after(waits), [1]);
    }
}

/// Returns a LAN in which the only machine behind the address has just migrated from member 0 to member 2.
fn after_a_migration() -> Lan {
    let mut lan = Lan::new();
    let duty = lan.agents[0].duties[&ADDRESS].clone();
    for agent in &mut lan.agents[1..] {
        agent.set_candidacies(BTreeMap::new());
    }
    assert_eq!(lan.after(10), [0]);
    lan.agents[2].on_arrival(ADDRESS, duty);
    lan
}

#[test]
fn open_connections_follow_a_migrated_machine_at_once_despite_an_outdated_read() {
    let mut lan = after_a_migration();
    lan.deliver(2);
    assert_eq!(lan.after(0), [2]);
    lan.agents[2].set_candidacies(BTreeMap::new());
    for _ in 0..10 {
        assert_eq!(lan.send(5000, false), Some(2));
        assert_eq!(lan.after(1), [2]);
    }
}

#[test]
fn the_address_follows_a_migrated_machine_although_a_message_is_lost() {
    let mut lan = after_a_migration();
    lan.agents[2].take_messages();
    assert_eq!(lan.after(1), [2]);
    assert_eq!(lan.send(5000, false), Some(2));
}

#[test]
fn the_address_returns_after_a_failed_migration() {
    let mut lan = after_a_migration();
    assert_eq!(lan.after(1), [2]);
    lan.agents[2].cancel_arrival(ADDRESS);
    assert_eq!(lan.after(1), [0]);
    assert_eq!(lan.send(5000, false), Some(0));
}

#[test]
fn nothing_drains_to_a_member_that_the_machine_has_left() {
    let mut lan = Lan::new();
    lan.after(10);
    let duty = lan.agents[0].duties.get_mut(&ADDRESS).expect("a duty");
    duty.workloads.insert("box-g0".to_owned());
    lan.agents[0].set_candidacies(BTreeMap::new());
    for (migrated, receiver) in [("other-g0", 0), ("box-g0", 1)] {
        lan.agents[0].end_drains(|name| name == migrated);
        lan.after(1);
        assert_eq!(lan.send(5000, false), Some(receiver));
    }
}
