//! Which agent answers ARP for the address of an app.
//!
//! The agents settle this on the LAN itself, so it also works while Incus has no database leader. Each agent that can serve an
//! address asks regularly who has it. It takes the address if no machine answers, and gives it up if another machine has it.

mod moves;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use super::Duty;
use super::handover::Handover;
use super::lan::{Mac, Say, Station};
use crate::service::DRAIN;

/// The time between two calls of [`Election::tick`]. The constants below count ticks.
pub const TICK: Duration = Duration::from_millis(250);

/// An agent asks every 2 s.
const ASK: usize = 8;

/// An address is free after 3 s of unanswered questions.
const FREE: usize = 12;

/// The holder repeats its announcement every minute.
const REMIND: usize = 240;

/// An agent that could not read the cluster may have been cut off. It loses every conflict of the next 15 s.
const DOUBT: usize = 60;

/// A conflict is over after 1 s without a word from the other machine.
const PEACE: usize = 4;

/// In a conflict, the member with the higher MAC address gives way after 1.5 s. The other one gives way after 4 s, because its
/// rival is then no agent.
const CONFLICT: [usize; 2] = [6, 16];

#[derive(Debug)]
enum State {
    /// The agent asks from this tick on, until a machine answers.
    Standby { asks_from: usize },
    /// The agent answers.
    Holder(Holder),
}

#[derive(Debug, Default)]
struct Holder {
    /// The agent announces the address after this tick.
    since: usize,
    conflict_since: Option<usize>,
    handover: Option<Handover>,
}

impl State {
    fn standby(now: usize) -> Self {
        State::Standby {
            asks_from: now + ASK,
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
    /// Where clients have to send their packets.
    fn mac(&self, own: Station) -> Mac {
        let taker = self.handover.as_ref().and_then(|one| one.taker);
        taker.map_or(own.member, |_| own.card)
    }
}

/// The addresses of one agent.
#[derive(Debug, Default)]
pub struct Election {
    own: Station,
    now: usize,
    doubts_until: usize,
    duties: BTreeMap<Ipv4Addr, Duty>,
    states: BTreeMap<Ipv4Addr, State>,
    /// The other member of the last handover of each address.
    partners: BTreeMap<Ipv4Addr, Mac>,
    said: Vec<(Say, Ipv4Addr)>,
}

impl Election {
    /// The agent has a new network card, or has lost it. It asks again before it answers.
    pub fn reset(&mut self, own: Station) {
        self.own = own;
        self.states.clear();
    }

    /// A complete read shows the addresses that this member can serve. The agent hands over all others.
    pub fn serve(&mut self, duties: BTreeMap<Ipv4Addr, Duty>) {
        // An agent that was cut off would offer an address that another agent has taken meanwhile.
        if self.now >= self.doubts_until {
            self.hand_over(|address, _| !duties.contains_key(&address), DRAIN);
        }
        self.duties = duties;
    }

    /// The agent could not read the cluster. It keeps its addresses.
    pub fn doubt(&mut self) {
        self.doubts_until = self.now + DOUBT;
    }

    /// The MAC address with which this agent answers for an address.
    pub fn answer(&self, address: Ipv4Addr) -> Option<Mac> {
        match self.states.get(&address)? {
            State::Holder(holder) => Some(holder.mac(self.own)),
            State::Standby { .. } => None,
        }
    }

    /// All addresses that this agent answers for.
    pub fn held(&self) -> BTreeSet<Ipv4Addr> {
        let all = self.states.keys().copied();
        all.filter(|address| self.answer(*address).is_some())
            .collect()
    }

    /// What the agent has to send since the last call.
    pub fn take_said(&mut self) -> Vec<(Say, Ipv4Addr)> {
        core::mem::take(&mut self.said)
    }

    /// A machine says that an address is at a MAC address.
    pub fn claimed(&mut self, address: Ipv4Addr, by: Mac) {
        // During an upgrade two agents speak for this member. They are no rivals.
        let is_own = by == self.own.card || by == self.own.member;
        let Some(state) = self.states.get_mut(&address).filter(|_| !is_own) else {
            return;
        };
        let now = self.now;
        if let State::Holder(Holder {
            since,
            conflict_since,
            handover,
        }) = state
            && handover.as_ref().is_none_or(|one| !one.is_drained)
        {
            conflict_since.take_if(|_| now - *since > PEACE);
            let lasted = now - *conflict_since.get_or_insert(now);
            *since = now;
            if now >= self.doubts_until && lasted < CONFLICT[usize::from(by > self.own.member)] {
                return;
            }
        }
        *state = State::standby(now);
    }

    /// Lets one [`TICK`] pass.
    pub fn tick(&mut self) {
        self.now += 1;
        let now = self.now;
        for address in self.duties.keys() {
            self.states
                .entry(*address)
                .or_insert(State::Standby { asks_from: now });
        }
        self.continue_handovers();
        for (address, state) in &mut self.states {
            let rank = self.duties.get(address).map_or(0, |duty| duty.rank);
            if matches!(*state, State::Standby { asks_from } if now >= asks_from + FREE + 2 * rank)
            {
                *state = State::holder(now);
            }
            let (announced, asks) = match state {
                State::Standby { asks_from } => (None, now >= *asks_from),
                // The taker is about to announce the address.
                State::Holder(Holder {
                    handover: Some(one),
                    ..
                }) if one.is_drained => (None, false),
                State::Holder(holder) => {
                    let age = now - holder.since;
                    let is_due = |every| age <= PEACE || age.is_multiple_of(every);
                    // An agent that was cut off has to learn of its successor before a client asks.
                    (
                        is_due(REMIND).then(|| holder.mac(self.own)),
                        is_due(ASK) || now < self.doubts_until,
                    )
                }
            };
            self.said
                .extend(announced.map(|mac| (Say::Announce(mac), *address)));
            self.said.extend(asks.then_some((Say::Ask, *address)));
        }
    }
}

#[cfg(test)]
mod tests;
