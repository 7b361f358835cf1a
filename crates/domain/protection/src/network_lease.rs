//! Decides when a workload may use the network, so that its unit can fail over without a person.
//!
//! The member's kernel cuts a guarded workload off when its lease ends. The member's agent, the *holder*, renews the lease
//! with the grants of the *voters*. A failover first proves that the voters have stopped granting.
//! `docs/contributing/decisions/failover.md` has the guarantee and the rules.

pub mod fence;
pub mod guard;
mod holder;
pub mod message;
mod node;
pub mod outlook;
mod peers;
pub mod release;
mod setup;
mod situation;
mod voter;

use core::time::Duration;

pub use holder::Step;
pub use node::{Memory, Node, Table};
pub use peers::{Hearing, Peers};
pub use setup::LeaseSetup;
pub use situation::{LocalState, Situation, situations};

/// The time between two renewals.
pub const BEAT_INTERVAL: Duration = Duration::from_secs(1);

/// How long the kernel accepts a ticket. The table in `guard` has the same figure.
pub const TICKET_TIME: Duration = Duration::from_secs(2);

/// How long a renewal opens a card. The table in `guard` has the same figure.
pub const LEASE_TIME: Duration = Duration::from_secs(15);

/// A lease ends at most this long after the grants that have renewed it.
pub const LONGEST_LEASE: Duration = TICKET_TIME.saturating_add(LEASE_TIME);

/// A voter's silence of this length proves that its last grant has run out.
pub const PROVEN_SILENCE: Duration = LONGEST_LEASE.saturating_add(Duration::from_secs(1));
