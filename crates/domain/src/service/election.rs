//! Which agent answers ARP for the address of an app.
//!
//! The agents settle this on the LAN itself, so it also works while Incus has no database leader. Each agent that can serve an
//! address asks regularly who has it. It takes the address if no machine answers, and gives it up if another machine has it.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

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

/// What an agent tells all machines about an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Say {
    /// Who has it?
    Ask,
    /// This member has it.
    Announce,
    /// This member no longer has it.
    Release,
}

#[derive(Debug, Clone, Copy)]
enum State {
    /// The agent asks from this tick on, until a machine answers.
    Standby { asks_from: usize },
    /// The agent answers. It announces the address after this tick.
    Holder {
        since: usize,
        conflict_since: Option<usize>,
    },
}

/// The addresses of one agent.
#[derive(Debug, Default)]
pub struct Election {
    now: usize,
    doubts_until: usize,
    duties: BTreeMap<Ipv4Addr, usize>,
    states: BTreeMap<Ipv4Addr, State>,
}

impl Election {
    /// A complete read shows the addresses that this member can serve, and its rank for each.
    pub fn serve(&mut self, duties: BTreeMap<Ipv4Addr, usize>) {
        self.duties = duties;
    }

    /// The agent could not read the cluster. It keeps its addresses.
    pub fn doubt(&mut self) {
        self.doubts_until = self.now + DOUBT;
    }

    /// The network card has failed. The agent asks again before it answers.
    pub fn disconnect(&mut self) {
        self.states.clear();
    }

    /// Whether this agent answers for an address.
    pub fn holds(&self, address: Ipv4Addr) -> bool {
        matches!(self.states.get(&address), Some(State::Holder { .. }))
    }

    /// All addresses that this agent answers for.
    pub fn held(&self) -> BTreeSet<Ipv4Addr> {
        self.states
            .keys()
            .copied()
            .filter(|address| self.holds(*address))
            .collect()
    }

    /// Another machine says that it has an address. `is_lower`: its MAC address is lower than this member's.
    pub fn claimed(&mut self, address: Ipv4Addr, is_lower: bool) {
        let Some(state) = self.states.get_mut(&address) else {
            return;
        };
        let now = self.now;
        if let State::Holder {
            since,
            conflict_since,
        } = state
        {
            conflict_since.take_if(|_| now - *since > PEACE);
            let lasted = now - *conflict_since.get_or_insert(now);
            *since = now;
            if now >= self.doubts_until && lasted < CONFLICT[usize::from(!is_lower)] {
                return;
            }
        }
        *state = State::Standby {
            asks_from: now + ASK,
        };
    }

    /// Another agent has released an address, so there is no need to wait for its silence.
    pub fn released(&mut self, address: Ipv4Addr) {
        if let Some(State::Standby { asks_from }) = self.states.get_mut(&address) {
            *asks_from = (self.now + 1).saturating_sub(FREE);
        }
    }

    /// Lets one [`TICK`] pass.
    pub fn tick(&mut self) -> Vec<(Say, Ipv4Addr)> {
        self.now += 1;
        let now = self.now;
        let lost = self
            .held()
            .into_iter()
            .filter(|address| !self.duties.contains_key(address));
        let mut said: Vec<_> = lost.map(|address| (Say::Release, address)).collect();
        self.states
            .retain(|address, _| self.duties.contains_key(address));
        for (address, rank) in &self.duties {
            let state = self
                .states
                .entry(*address)
                .or_insert(State::Standby { asks_from: now });
            if matches!(*state, State::Standby { asks_from } if now >= asks_from + FREE + 2 * rank)
            {
                *state = State::Holder {
                    since: now,
                    conflict_since: None,
                };
            }
            let (announces, asks) = match *state {
                State::Standby { asks_from } => (false, now >= asks_from),
                State::Holder { since, .. } => {
                    let is_due =
                        |every| now - since <= PEACE || (now - since).is_multiple_of(every);
                    (is_due(REMIND), is_due(ASK))
                }
            };
            said.extend(announces.then_some((Say::Announce, *address)));
            said.extend(asks.then_some((Say::Ask, *address)));
        }
        said
    }
}

#[cfg(test)]
mod tests;
