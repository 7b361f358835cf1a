//! The messages of the network lease protocol. An agent exchanges commands and answers with its member's kernel, and
//! broadcasts to the other agents. A lease's *holder* renews it with grants from the *voters*, the members' agents.

use core::time::Duration;
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddrV4};

use domain_fleet::store::network_lease::{BootId, LeaseId};
use domain_spec::value::mac::Mac;
use serde::{Deserialize, Serialize};

/// The number that identifies one beat (one renewal). The kernel keeps it for 2 s, so a command that arrives later has
/// no effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Ticket(u64);

impl Ticket {
    /// Takes the lowest 48 bits, which the kernel can store.
    pub fn new(number: u64) -> Self {
        Self(number & 0xffff_ffff_ffff)
    }

    #[must_use]
    pub fn next(self) -> Self {
        Self::new(self.0 + 1)
    }

    pub fn to_bytes(self) -> [u8; 6] {
        let [_, _, bytes @ ..] = self.0.to_be_bytes();
        bytes
    }

    pub fn from_bytes([a, b, c, d, e, f]: [u8; 6]) -> Self {
        Self(u64::from_be_bytes([0, 0, a, b, c, d, e, f]))
    }
}

/// A command to the member's kernel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Command {
    Store(Ticket),
    /// Guards the NIC, and lets it pass packets for 15 s.
    Open(Ticket, Mac),
    /// Removes the guard, so that the NIC passes packets without a lease.
    Unguard(Ticket, Mac),
    Probe(Mac),
}

/// The kernel's answer to a [`Command`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    Stored(Ticket),
    Card(Mac, CardState),
    TableGone,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CardState {
    Unguarded,
    Open,
    Closed,
}

/// A broadcast to the agents on the LAN.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    /// Each voter sends this once a second.
    Hello {
        from: BootId,
        hears: BTreeSet<BootId>,
    },
    /// The holder asks for a renewal.
    Request {
        lease: LeaseId,
        epoch: u64,
        ticket: Ticket,
        voters: BTreeSet<BootId>,
    },
    Grant {
        lease: LeaseId,
        ticket: Ticket,
        from: BootId,
    },
    /// The acting agent asks the voters how long ago they last granted. From now on they refuse all epochs below
    /// `fence`.
    Poll {
        lease: LeaseId,
        fence: Option<u64>,
        poll: u64,
        voters: BTreeSet<BootId>,
    },
    Silence {
        poll: u64,
        from: BootId,
        silence: Duration,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    Kernel(Command),
    Lan(Message),
    /// Asks a member's kernel by ARP whether it is alive.
    Ping(Ipv4Addr),
    /// Makes this member's kernel reset its connections to this address and port for 3 s.
    Reset(SocketAddrV4),
}
