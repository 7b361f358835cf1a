//! Measures how long a condition has held over consecutive passes. It uses the agent's uptime, because the clocks of
//! different machines can't be compared.

use core::time::Duration;
use std::collections::BTreeMap;

/// The uptime at which each condition was first seen. A timer resets if a pass doesn't report its condition.
#[derive(Debug, Default)]
pub(super) struct Timers {
    uptime: Duration,
    before: BTreeMap<String, Duration>,
    since: BTreeMap<String, Duration>,
    next: Duration,
}

impl Timers {
    /// Begins a pass.
    pub(super) fn begin_pass(&mut self, uptime: Duration) {
        self.before = core::mem::take(&mut self.since);
        (self.uptime, self.next) = (uptime, Duration::MAX);
    }

    /// Begins a pass, `elapsed` after the last one.
    pub(super) fn advance(&mut self, elapsed: Duration) {
        self.begin_pass(self.uptime + elapsed);
    }

    /// Records that `fact` holds now, and returns whether it has held for `time`.
    pub(super) fn has_lasted(&mut self, fact: String, time: Duration) -> bool {
        let since = self.before.get(&fact).copied().unwrap_or(self.uptime);
        self.since.insert(fact, since);
        self.uptime_reached(since + time)
    }

    /// Whether the agent has been running for at least `uptime`. If not, schedules a pass for when it will have.
    pub(super) fn uptime_reached(&mut self, uptime: Duration) -> bool {
        self.has_elapsed(uptime.saturating_sub(self.uptime))
    }

    /// Whether the remaining time `left` is zero. If not, schedules a pass for when that time is up.
    pub(super) fn has_elapsed(&mut self, left: Duration) -> bool {
        if !left.is_zero() {
            self.wake_in(left);
        }
        left.is_zero()
    }

    /// Schedules a pass after `time` at the latest.
    pub(super) fn wake_in(&mut self, time: Duration) {
        self.next = self.next.min(time);
    }

    /// Returns the time until the next scheduled pass.
    pub(super) fn next(&self) -> Duration {
        self.next
    }
}
