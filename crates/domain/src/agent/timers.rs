//! How long something has been true in every complete read. The agent compares no clocks of different machines.

use core::time::Duration;
use std::collections::BTreeMap;

/// Since when each fact holds. A fact that one pass does not mention is forgotten.
#[derive(Debug, Default)]
pub(super) struct Timers {
    uptime: Duration,
    before: BTreeMap<String, Duration>,
    since: BTreeMap<String, Duration>,
    next: Duration,
}

impl Timers {
    /// Begins a pass.
    pub(super) fn begin(&mut self, uptime: Duration) {
        self.before = core::mem::take(&mut self.since);
        (self.uptime, self.next) = (uptime, Duration::MAX);
    }

    /// Notes that `fact` holds, and says whether it has held for `time`.
    pub(super) fn has_lasted(&mut self, fact: String, time: Duration) -> bool {
        let since = self.before.get(&fact).copied().unwrap_or(self.uptime);
        self.since.insert(fact, since);
        self.has_come(since + time)
    }

    /// Whether the agent has run for so long. If not, it begins a pass then.
    pub(super) fn has_come(&mut self, uptime: Duration) -> bool {
        self.is_over(uptime.saturating_sub(self.uptime))
    }

    /// Whether no time is `left`. Otherwise the agent begins a pass after that time.
    pub(super) fn is_over(&mut self, left: Duration) -> bool {
        if !left.is_zero() {
            self.wake_in(left);
        }
        left.is_zero()
    }

    /// Asks for a pass within this time.
    pub(super) fn wake_in(&mut self, time: Duration) {
        self.next = self.next.min(time);
    }

    /// The time until the first timer ends.
    pub(super) fn next(&self) -> Duration {
        self.next
    }
}
