//! What the provider remembers while it joins or removes a member, such as failed joins, and the related limits.

use core::time::Duration;

/// The facts that the executor records about a member between observations. They are kept in memory only.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct History {
    /// The number of failed joins, not counting version mismatches.
    pub failed_joins: u32,
    /// The [`fingerprint`](super::observation::Server::fingerprint) of the machine whose join failed last.
    pub last_failed_fingerprint: Option<String>,
    /// The error message of the last failed join.
    pub last_failure: String,
    /// The error with which the cluster refused the machine's version in this iteration. The next one retries the join.
    pub version_error: Option<String>,
    /// How long the machine has been missing from the member list and unable to read its database.
    pub unlisted_for: Duration,
    /// How long the machine has been reachable without trusting the provider.
    pub distrusted_for: Duration,
    /// Whether this process has sent the machine a join request.
    pub asked_to_join: bool,
    /// How long the cluster has had exactly two members, both of them database voters.
    pub both_voted_for: Duration,
    /// Whether other members are being removed at the same time.
    pub others_leave: bool,
    /// How long this member's removal has waited for the removals of other members.
    pub waited_for_others: Duration,
    /// Whether this process removed the member by force. The cluster keeps no record of that.
    pub forced_out: bool,
}

/// The number of failed joins after which the apply gives up. Each attempt uses a token and needs a clean-up.
pub const MAX_FAILED_JOINS: u32 = 3;

/// How long to wait for a machine that presents the cluster's certificate but is not in the member list. During a join
/// or a removal, this state lasts a few seconds. It lasts forever if the machine never learned of its removal.
pub(super) const SETTLE_TIMEOUT: Duration = Duration::from_secs(30);

/// How long to wait for a reachable machine to trust the provider. A seed adds the provider's certificate seconds after
/// Incus starts to listen. After this timeout, the user has to add the certificate.
pub(super) const TRUST_TIMEOUT: Duration = Duration::from_secs(120);

/// The longest time for which the removal of the database leader waits for the removals of other members.
pub(super) const LEADER_WAIT_TIMEOUT: Duration = Duration::from_secs(120);
