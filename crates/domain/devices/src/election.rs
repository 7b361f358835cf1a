//! Elects the acting agent if two machines use the same device name. An agent sends a ping with a bid to its own device
//! name, and a reply means that another agent is acting. Bids carry durations, so no clocks are compared.

use core::time::Duration;

use serde::{Deserialize, Serialize};

/// A waiting agent takes over after this many resync intervals without a reply. A reboot of the acting agent's machine
/// takes less time.
pub const TAKEOVER_INTERVALS: u32 = 5;
/// The status reports a second machine with the same name for this many resync intervals after its last bid.
pub const RIVAL_INTERVALS: u32 = 2;
/// Terms that differ by less than this count as equal, because the latency of a bid could explain the difference.
const TOLERANCE: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bid {
    /// Random for each process.
    pub id: u64,
    /// How long the agent has acted. `None` while it waits.
    pub term: Option<Duration>,
}

impl Bid {
    /// The agent that has acted longer wins, because its apps have the data.
    pub fn beats(self, other: Self) -> bool {
        match self.term.zip(other.term) {
            Some((own, others)) if own.abs_diff(others) < TOLERANCE => self.id > other.id,
            _ => self.term > other.term,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longer_term_wins_and_crossing_bids_have_one_winner() {
        let bid = |id, seconds: Option<u64>| Bid {
            id,
            term: seconds.map(Duration::from_secs),
        };
        assert!(bid(1, Some(60)).beats(bid(2, Some(5))));
        assert!(!bid(2, None).beats(bid(1, Some(0))));
        // Each agent gets the other's bid a second late.
        assert_ne!(
            bid(1, Some(0)).beats(bid(2, Some(1))),
            bid(2, Some(0)).beats(bid(1, Some(1)))
        );
    }
}
