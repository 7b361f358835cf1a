//! Elects the agent that answers ARP for an app's address. It uses only the LAN, so it works without an Incus database
//! leader. Each eligible agent sends regular ARP requests. It takes the address if no machine answers, and gives the
//! address up if another machine claims it.

mod arrivals;
mod moves;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use super::Candidacy;
use super::handover::Handover;
use super::lan::{AgentMacs, Mac, Message};

/// The time between two calls of [`Election::tick`]. The constants below count ticks.
pub const TICK: Duration = Duration::from_millis(250);

/// The holder of an address sends an ARP request for it every 2 s.
const PROBE_TICKS: usize = 8;

/// An address is free after 3 s of unanswered ARP requests.
const TAKEOVER_TICKS: usize = 12;

/// The holder repeats its announcement every minute.
const ANNOUNCE_TICKS: usize = 240;

/// For 15 s after it fails to read the cluster, an agent assumes a network partition and yields to any rival's claim.
const UNCERTAIN_TICKS: usize = 60;

/// A conflict is over after 1 s without a claim from the other machine.
const CONFLICT_END_TICKS: usize = 4;

/// If two members claim one address, the member with the higher MAC address yields after 1.5 s. The member with the
/// lower MAC address yields after 4 s, because a rival agent would have yielded by then.
const YIELD_TICKS: [usize; 2] = [6, 16];

#[derive(Debug)]
enum State {
    /// The agent doesn't hold the address. From the tick `asks_from` on, it sends ARP requests until a machine answers.
    Standby { asks_from: usize },
    /// The agent answers ARP requests for the address.
    Holder(Holder),
}

#[derive(Debug, Default)]
struct Holder {
    /// The tick at which the agent took the address or last saw a rival claim. Announcements are timed from this tick.
    since: usize,
    conflict_since: Option<usize>,
    handover: Option<Handover>,
}

impl State {
    fn standby(now: usize) -> Self {
        State::Standby {
            asks_from: now + PROBE_TICKS,
        }
    }

    fn holder(since: usize) -> Self {
        State::Holder(Holder {
            since,
            ..Holder::default()
        })
    }
}

impl Holder {
    /// Returns the MAC address to announce: the member's, or the agent's own while it relays packets to the new holder.
    fn mac(&self, own: AgentMacs) -> Mac {
        let taker = self.handover.as_ref().and_then(|one| one.taker);
        taker.map_or(own.member, |_| own.nic)
    }
}

/// One agent's election state for all addresses.
#[derive(Debug, Default)]
pub struct Election {
    own: AgentMacs,
    now: usize,
    uncertain_until: usize,
    duties: BTreeMap<Ipv4Addr, Candidacy>,
    /// The addresses of virtual machines that have just migrated to this member. Incus may still list them on the old
    /// one.
    arrivals: BTreeMap<Ipv4Addr, Candidacy>,
    states: BTreeMap<Ipv4Addr, State>,
    /// The workloads of this member whose network lease has ended, so that the member drops their packets.
    cut_off: BTreeSet<String>,
    /// For each address, the other member that took part in the address's last handover.
    partners: BTreeMap<Ipv4Addr, Mac>,
    outbox: Vec<(Message, Ipv4Addr)>,
}

impl Election {
    /// Restarts the election after the agent's NIC has changed or disappeared. The agent probes again before it
    /// answers.
    pub fn reset(&mut self, own: AgentMacs) {
        self.own = own;
        self.states.clear();
        for (address, duty) in self.arrivals.clone() {
            self.on_arrival(address, duty);
        }
    }

    /// Sets the addresses that this member can serve, after a complete read of the cluster. Hands over any other
    /// address that the agent holds.
    pub fn set_candidacies(&mut self, mut duties: BTreeMap<Ipv4Addr, Candidacy>) {
        duties.extend(self.arrivals.clone());
        // If a cluster read failed recently, hand nothing over: another agent may already hold the addresses.
        if self.now >= self.uncertain_until {
            self.hand_over(|address, _| !duties.contains_key(&address), Duration::MAX);
        }
        self.duties = duties;
    }

    /// Sets the workloads whose network lease has ended. Their app or stack may have failed over to another member, so
    /// the agent releases their addresses.
    pub fn set_cut_off(&mut self, workloads: BTreeSet<String>) {
        self.cut_off = workloads;
    }

    /// Records that the agent failed to read the cluster. It keeps its addresses unless another machine claims them.
    pub fn on_read_failure(&mut self) {
        self.uncertain_until = self.now + UNCERTAIN_TICKS;
    }

    /// Returns the MAC address for an ARP reply, if this agent holds `address`.
    pub fn reply_mac(&self, address: Ipv4Addr) -> Option<Mac> {
        match self.states.get(&address)? {
            State::Holder(holder) => Some(holder.mac(self.own)),
            State::Standby { .. } => None,
        }
    }

    /// Returns the addresses that this agent holds.
    pub fn held(&self) -> BTreeSet<Ipv4Addr> {
        let all = self.states.keys().copied();
        all.filter(|address| self.reply_mac(*address).is_some())
            .collect()
    }

    /// Takes the messages that the agent must send.
    pub fn take_messages(&mut self) -> Vec<(Message, Ipv4Addr)> {
        core::mem::take(&mut self.outbox)
    }

    /// Handles an ARP packet which claims that `address` is at the MAC address `by`.
    pub fn on_claim(&mut self, address: Ipv4Addr, by: Mac) {
        // During an upgrade two agents run on this member. Their claims don't conflict.
        let is_own = by == self.own.nic || by == self.own.member;
        let Some(state) = self.states.get_mut(&address).filter(|_| !is_own) else {
            return;
        };
        let now = self.now;
        if self.arrivals.contains_key(&address) {
            // The old holder has missed the `Take` message, so send it again.
            *state = State::holder(now);
            self.outbox.push((Message::Take, address));
            return;
        }
        if let State::Holder(Holder {
            since,
            conflict_since,
            handover,
        }) = state
            && handover.as_ref().is_none_or(|one| !one.is_drained)
        {
            conflict_since.take_if(|_| now - *since > CONFLICT_END_TICKS);
            let lasted = now - *conflict_since.get_or_insert(now);
            *since = now;
            if now >= self.uncertain_until
                && lasted < YIELD_TICKS[usize::from(by > self.own.member)]
            {
                return;
            }
        }
        *state = State::standby(now);
    }

    /// Advances the election by one [`TICK`].
    pub fn tick(&mut self) {
        self.now += 1;
        let now = self.now;
        for (address, duty) in &self.duties {
            if duty.workloads.is_disjoint(&self.cut_off) {
                self.states
                    .entry(*address)
                    .or_insert(State::Standby { asks_from: now });
            } else {
                self.states.remove(address);
            }
        }
        self.continue_handovers();
        for (address, state) in &mut self.states {
            let rank = self.duties.get(address).map_or(0, |duty| duty.rank);
            if matches!(*state, State::Standby { asks_from } if now >= asks_from + TAKEOVER_TICKS + 2 * rank)
            {
                *state = State::holder(now);
            }
            let (announced, asks) = match state {
                State::Standby { asks_from } => (None, now >= *asks_from),
                // Draining has ended, and the new holder is about to announce the address, so send nothing.
                State::Holder(Holder {
                    handover: Some(one),
                    ..
                }) if one.is_drained => (None, false),
                State::Holder(holder) => {
                    let age = now - holder.since;
                    let is_due = |every| age <= CONFLICT_END_TICKS || age.is_multiple_of(every);
                    // After a failed read, ask on every tick, to learn quickly whether another agent took the address.
                    (
                        is_due(ANNOUNCE_TICKS).then(|| holder.mac(self.own)),
                        is_due(PROBE_TICKS) || now < self.uncertain_until,
                    )
                }
            };
            self.outbox
                .extend(announced.map(|mac| (Message::Announce(mac), *address)));
            self.outbox.extend(asks.then_some((Message::Ask, *address)));
        }
    }
}

#[cfg(test)]
mod tests;
