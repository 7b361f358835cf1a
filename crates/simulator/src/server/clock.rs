//! The server's wall clock. It follows tokio's clock, so it stops when a test pauses that clock.

use std::cell::Cell;

use jiff::{SignedDuration, Timestamp};
use tokio::time::Instant;

thread_local! {
    /// The time last passed to `set` on this thread, and the tokio `Instant` of that call.
    static SET: Cell<Option<(Timestamp, Instant)>> = const { Cell::new(None) };
}

/// Sets the clock of all servers on this thread. By default they use the system time.
pub fn set(now: Timestamp) {
    SET.set(Some((now, Instant::now())));
}

pub(super) fn timestamp() -> Timestamp {
    let Some((set, at)) = SET.get() else {
        return Timestamp::now();
    };
    let elapsed = SignedDuration::try_from(at.elapsed()).unwrap_or_default();
    set.saturating_add(elapsed).unwrap_or(set)
}

/// Returns the current time in the format of Incus.
pub(super) fn now() -> String {
    timestamp().to_string()
}
