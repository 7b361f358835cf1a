//! What is remembered of one member between two looks, because no look shows it, and how long or often something may be so.
//!
//! Before: `reconcile` notes it while it executes. After: `decide.rs`, `join.rs` and `removal.rs` judge by it.

use core::time::Duration;

/// What a process remembers of this member. It is not stored.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct History {
    /// How many joins have failed. Those that failed because versions differ do not count.
    pub failed_joins: u32,
    /// The certificate of the machine whose join failed last, as in [`fingerprint`](super::observation::Server::fingerprint).
    pub tried: Option<String>,
    /// What was said about the last one.
    pub last_failure: String,
    /// What the cluster said when it refused the version of the machine in this pass: the next one tries again.
    pub misfit: Option<String>,
    /// For how long the machine has been without a database, and not listed.
    pub outside_for: Duration,
    /// For how long the machine has answered without trusting us.
    pub distrusted_for: Duration,
    /// Whether it was asked to join.
    pub asked_to_join: bool,
    /// For how long the cluster has had two members, both of which vote.
    pub both_voted_for: Duration,
    /// Whether other members are leaving beside this one.
    pub others_leave: bool,
    /// For how long it has let them leave first.
    pub gave_way_for: Duration,
    /// Whether it was removed by force, which nothing shows afterwards.
    pub forced_out: bool,
}

/// How many joins may fail before the apply gives up. Each one uses a token and needs a clean-up.
pub const MOST_FAILED_JOINS: u32 = 3;

/// A machine that joins shows the cluster's certificate some moments before the cluster lists it, and one that leaves some
/// moments longer; one that was forgotten shows it for good. Either takes a second or two, on a slow machine some more.
pub(super) const LONGEST_MOMENT: Duration = Duration::from_secs(30);

/// How long a machine may answer without trusting us. A seed sets up the trust seconds after Incus starts to listen; after
/// that only the user can do it.
pub(super) const LONGEST_DISTRUST: Duration = Duration::from_secs(120);

/// How long the database leader lets other members leave first. A stuck removal must not block it.
pub(super) const LONGEST_COURTESY: Duration = Duration::from_secs(120);
