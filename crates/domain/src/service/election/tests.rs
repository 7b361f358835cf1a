//! Three agents on a LAN in memory. The lower index has the lower MAC address and the better rank.

use super::*;

const ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 220);

#[derive(Default)]
struct Lan {
    agents: [Election; 3],
    cut: Option<usize>,
    /// Whether a machine without an agent has the address.
    has_stranger: bool,
    /// Where a client sends its packets.
    cached: Option<usize>,
}

impl Lan {
    fn new() -> Self {
        let mut lan = Self::default();
        for (rank, agent) in lan.agents.iter_mut().enumerate() {
            agent.serve([(ADDRESS, rank)].into());
        }
        lan
    }

    /// The connected holders after some seconds.
    fn after(&mut self, seconds: usize) -> Vec<usize> {
        let connected: Vec<usize> = (0..3).filter(|one| self.cut != Some(*one)).collect();
        for from in (0..3).cycle().take(3 * 4 * seconds) {
            let said = self.agents[from].tick().into_iter();
            for (say, _) in said.filter(|_| connected.contains(&from)) {
                for to in connected.iter().copied().filter(|to| *to != from) {
                    match say {
                        Say::Ask if self.has_stranger => self.agents[from].claimed(ADDRESS, false),
                        Say::Ask if self.agents[to].holds(ADDRESS) => {
                            self.agents[from].claimed(ADDRESS, to < from)
                        }
                        Say::Ask => {}
                        Say::Release => self.agents[to].released(ADDRESS),
                        Say::Announce => {
                            self.cached = Some(from);
                            self.agents[to].claimed(ADDRESS, from < to);
                        }
                    }
                }
            }
        }
        connected
            .into_iter()
            .filter(|one| self.agents[*one].holds(ADDRESS))
            .collect()
    }
}

#[test]
fn a_standby_takes_over_and_a_member_that_was_cut_off_gives_way() {
    let mut lan = Lan::new();
    assert_eq!(lan.after(10), [0]);
    lan.cut = Some(0);
    assert_eq!(lan.after(6), [1]);
    lan.after(120);
    lan.agents[0].doubt();
    lan.cut = None;
    assert_eq!((lan.after(3), lan.cached), (vec![1], Some(1)));
}

#[test]
fn one_holder_is_left_after_a_cut_that_no_agent_noticed() {
    let mut lan = Lan {
        cut: Some(2),
        ..Lan::new()
    };
    lan.after(10);
    lan.cut = None;
    assert_eq!((lan.after(5), lan.cached), (vec![0], Some(0)));
}

#[test]
fn the_holder_stays_while_no_agent_can_read_the_cluster() {
    let mut lan = Lan::new();
    lan.after(10);
    for _ in 0..100 {
        lan.agents.iter_mut().for_each(Election::doubt);
        assert_eq!(lan.after(1), [0]);
    }
}

#[test]
fn a_released_address_moves_within_a_second() {
    let mut lan = Lan::new();
    lan.after(10);
    lan.agents[0].serve(BTreeMap::new());
    assert_eq!(lan.after(1), [1]);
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
