//! How an address moves to another member while its open connections finish on the old one.
//!
//! Clients send all packets of an address to one MAC address. So the old agent announces its own card, and relays the packets:
//!
//! ```text
//! client ──> old agent ──┬─> new member                  connections that have begun since
//!                        └─> new agent ──> old member    all other TCP connections
//! ```
//!
//! The second way needs the new agent, because a `macvlan` card can't reach its own host. Members answer the client directly.

use std::collections::BTreeSet;
use std::net::SocketAddrV4;

use super::lan::{Mac, Say, Segment, Station};

/// The old agent gives up after 5 s without an answer. These constants count the ticks of the election.
const PATIENCE: usize = 20;

/// The old connections have finished after 2 s without a packet.
const QUIET: usize = 8;

/// The address moves at once when so many connections have begun. This limits the agent's memory.
const MOST_CONNECTIONS: usize = 100_000;

/// One address on its way from this member to another one.
#[derive(Debug)]
pub(super) struct Handover {
    /// The agent that has accepted the address first.
    pub(super) taker: Option<Station>,
    /// Whether the old connections have had their time.
    pub(super) is_drained: bool,
    /// When the old connections have had their time at the latest.
    pub(super) deadline: usize,
    answered_at: usize,
    busy_at: usize,
    /// The connections of the new member, by client and port.
    begun: BTreeSet<(SocketAddrV4, u16)>,
}

impl Handover {
    pub(super) fn new(now: usize, deadline: usize) -> Self {
        Self {
            taker: None,
            is_drained: false,
            deadline,
            answered_at: now,
            busy_at: now,
            begun: BTreeSet::new(),
        }
    }

    /// An agent accepts the address. Returns whether it is the first one.
    pub(super) fn accepted(&mut self, by: Station, now: usize) -> bool {
        let is_first = self.taker.is_none();
        if is_first {
            (self.taker, self.busy_at) = (Some(by), now);
        }
        if self.taker == Some(by) {
            self.answered_at = now;
        }
        is_first
    }

    /// Where a packet of a client goes next.
    pub(super) fn route(&mut self, segment: Option<Segment>, now: usize) -> Option<Mac> {
        let taker = self.taker?;
        let Some(segment) = segment.filter(|_| !self.is_drained) else {
            return Some(taker.member);
        };
        let connection = (segment.client, segment.port);
        if segment.is_first {
            self.begun.insert(connection);
            self.is_drained = self.begun.len() >= MOST_CONNECTIONS;
        }
        if self.begun.contains(&connection) {
            return Some(taker.member);
        }
        self.busy_at = now;
        Some(taker.card)
    }

    /// What the old agent says in this tick. `None`: no agent answers, and the handover has failed.
    pub(super) fn tick(&mut self, now: usize) -> Option<Say> {
        let is_over = now - self.busy_at >= QUIET || now >= self.deadline;
        self.is_drained |= is_over && self.taker.is_some();
        let taker = self.taker.filter(|_| self.is_drained);
        (now - self.answered_at < PATIENCE)
            .then_some(taker.map_or(Say::Offer, |one| Say::Give(one.card)))
    }
}
