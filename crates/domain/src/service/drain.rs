//! Detects when a draining workload has finished its open connections.
//! Incus doesn't list connections, so this watches the workload's network counters.

use core::time::Duration;

/// A workload has finished when it has had almost no traffic for this long.
const IDLE_TIME: Duration = Duration::from_secs(2);

/// The bytes that an idle workload may send and receive within [`IDLE_TIME`], for ARP, DHCP and neighbour discovery.
const IDLE_BYTES: u64 = 1024;

/// The traffic history of one draining workload.
#[derive(Debug, Clone, Copy, Default)]
pub struct Drain {
    /// The time of the workload's last traffic, and its total of sent and received bytes at that time.
    moved: Option<(Duration, u64)>,
}

impl Drain {
    /// Returns whether the workload may stop, because it is idle or its draining time (`elapsed`) reached `limit`.
    /// `bytes` is the total that the workload has sent and received.
    pub fn is_over(&mut self, elapsed: Duration, bytes: Option<u64>, limit: Duration) -> bool {
        let is_quiet = bytes.is_some_and(|bytes| {
            self.moved
                .take_if(|(_, before)| bytes.abs_diff(*before) > IDLE_BYTES);
            let (since, _) = *self.moved.get_or_insert((elapsed, bytes));
            elapsed.saturating_sub(since) >= IDLE_TIME
        });
        is_quiet || elapsed >= limit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_workload_stops_after_two_quiet_seconds_or_at_the_limit() {
        let end = |bytes: fn(u64) -> Option<u64>| {
            let (mut drain, seconds) = (Drain::default(), Duration::from_secs);
            (0..100).find(|at| drain.is_over(seconds(*at), bytes(*at), seconds(30)))
        };
        assert_eq!(end(|at| Some(at * 100)), Some(2), "idle");
        assert_eq!(end(|at| Some(at.min(20) * 5000)), Some(22), "a download");
        assert_eq!(end(|at| Some(at * 5000)), Some(30), "a stream");
        assert_eq!(end(|_| None), Some(30), "Incus doesn't answer");
    }
}
