//! Network leases decide when a workload may use the network, so that its unit (an app or a stack) can fail over
//! automatically.
//!
//! A *guarded* workload is one whose packets the member's kernel drops when the lease ends. The member's agent, the
//! *holder*, renews the lease once per *beat* (a second) with grants from the *voters*, which are the agents of all
//! members. A failover first proves that the voters have stopped granting. `docs/contributing/decisions/failover.md`
//! has the guarantee and the rules.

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

/// How long the kernel accepts a ticket, the number that identifies one renewal. The nftables table in `guard` has the
/// same value.
pub const TICKET_TIME: Duration = Duration::from_secs(2);

/// How long a NIC passes packets after a renewal. The nftables table in `guard` has the same value.
pub const LEASE_TIME: Duration = Duration::from_secs(15);

/// A lease ends at most this long after the grants that have renewed it.
pub const LONGEST_LEASE: Duration = TICKET_TIME.saturating_add(LEASE_TIME);

/// If a voter has granted nothing for this long, any lease from its last grant has ended.
pub const PROVEN_SILENCE: Duration = LONGEST_LEASE.saturating_add(Duration::from_secs(1));
