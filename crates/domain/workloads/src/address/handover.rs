//! Moves an address to another member while its open connections finish on the old member.
//!
//! Clients send all packets for an address to one MAC address. So the old agent announces its own NIC and relays
//! packets:
//!
//! ```text
//! client ──> old agent ──┬─> new member                  connections that have begun since
//!                        └─> new agent ──> old member    all other TCP connections
//! ```
//!
//! The second route needs the new agent, because a `macvlan` NIC can't reach its own host. Members reply to the client
//! directly.

use std::collections::BTreeSet;
use std::net::SocketAddrV4;

use super::lan::{AgentMacs, Mac, Message, Segment};

/// The agent that offers an address cancels the handover if no other agent answers for 5 s (20 election ticks).
const TIMEOUT_TICKS: usize = 20;

/// Connections from before the handover are quiet after 2 s (8 election ticks) without a packet.
const IDLE_TICKS: usize = 8;

/// A handover stops draining after this many new connections, because the agent keeps each of them in memory.
const MAX_CONNECTIONS: usize = 100_000;

/// The state of one address's handover, on the old member.
#[derive(Debug)]
pub(super) struct Handover {
    /// The first agent that accepted the address.
    pub(super) taker: Option<AgentMacs>,
    /// Whether draining has ended, so that all packets go to the new member.
    pub(super) is_drained: bool,
    /// The tick at which draining ends at the latest.
    pub(super) deadline: usize,
    /// The workloads on the old member that may still have open connections.
    pub(super) workloads: BTreeSet<String>,
    answered_at: usize,
    busy_at: usize,
    /// The connections opened during the handover, by client and port. They go to the new member.
    new_connections: BTreeSet<(SocketAddrV4, u16)>,
}

impl Handover {
    pub(super) fn new(now: usize, deadline: usize, workloads: BTreeSet<String>) -> Self {
        Self {
            taker: None,
            is_drained: false,
            deadline,
            workloads,
            answered_at: now,
            busy_at: now,
            new_connections: BTreeSet::new(),
        }
    }

    /// Records that the agent `by` has accepted the address. Returns `true` if no agent had accepted before.
    pub(super) fn accepted(&mut self, by: AgentMacs, now: usize) -> bool {
        let is_first = self.taker.is_none();
        if is_first {
            (self.taker, self.busy_at) = (Some(by), now);
        }
        if self.taker == Some(by) {
            self.answered_at = now;
        }
        is_first
    }

    /// Returns the next hop for a client's packet.
    pub(super) fn route(&mut self, segment: Option<Segment>, now: usize) -> Option<Mac> {
        let taker = self.taker?;
        let Some(segment) = segment.filter(|_| !self.is_drained) else {
            return Some(taker.member);
        };
        let connection = (segment.client, segment.port);
        if segment.is_syn {
            self.new_connections.insert(connection);
            self.is_drained = self.new_connections.len() >= MAX_CONNECTIONS;
        }
        if self.new_connections.contains(&connection) {
            return Some(taker.member);
        }
        self.busy_at = now;
        Some(taker.nic)
    }

    /// Whether the connections from before the handover have stopped sending packets. A slow request may still be open.
    pub(super) fn is_quiet(&self, now: usize) -> bool {
        self.taker.is_some() && now - self.busy_at >= IDLE_TICKS
    }

    /// Returns the message that the old agent sends in this tick; `None` if the handover has timed out.
    pub(super) fn tick(&mut self, now: usize) -> Option<Message> {
        let is_over = self.is_quiet(now) && self.workloads.is_empty() || now >= self.deadline;
        self.is_drained |= is_over && self.taker.is_some();
        let taker = self.taker.filter(|_| self.is_drained);
        (now - self.answered_at < TIMEOUT_TICKS)
            .then_some(taker.map_or(Message::Offer, |one| Message::Give(one.nic)))
    }
}
