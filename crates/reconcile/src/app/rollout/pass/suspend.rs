//! Detects that the computer slept between two passes.
//!
//! Before: `pass.rs` begins a pass. After a gap it restarts every trial. While a computer sleeps, the clocks of the trials
//! continue and no health check runs.

use core::time::Duration;

use domain::value::moment::Moment;
use tokio::time::Instant;

/// So much more on the clock on the wall than on the one that stands still in a sleep is a gap. Passes are a second apart; a
/// clock that is corrected while it runs is wrong by less, and a nap that is shorter costs no trial.
const GAP: Duration = Duration::from_secs(10);

/// When the last pass began, by both clocks.
#[derive(Default)]
pub(super) struct SuspendDetector {
    last: Option<(Moment, Instant)>,
}

impl SuspendDetector {
    /// A pass begins. Whether there was a gap before it, so that what has passed since the last one says nothing.
    pub(super) fn was_suspended(&mut self, now: Moment, awake: Instant) -> bool {
        let last = self.last.replace((now, awake));
        last.is_some_and(|(before, then)| {
            is_gap(now.since(before), awake.saturating_duration_since(then))
        })
    }
}

/// Whether the computer slept between two passes. On Linux the time `awake` does not count a sleep. A slow pass is no gap.
fn is_gap(on_the_wall: Duration, awake: Duration) -> bool {
    on_the_wall.saturating_sub(awake) >= GAP
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The health deadline counts only time in which checks ran.
    #[test]
    fn a_sleep_between_two_passes_is_a_gap_and_a_long_pass_is_none() {
        for (on_the_wall, awake, expected) in [
            (1, 1, false),
            // Steps that took their time.
            (600, 600, false),
            // A clock that was corrected, either way.
            (3, 1, false),
            (0, 30, false),
            (3600, 1, true),
            // A sleep in the middle of a step.
            (3600, 600, true),
        ] {
            let seconds = Duration::from_secs;
            let found = is_gap(seconds(on_the_wall), seconds(awake));
            assert_eq!(found, expected, "{on_the_wall} s, {awake} s awake");
        }
    }

    #[test]
    fn each_gap_is_told_once() {
        let awake = Instant::now();
        let mut watch = SuspendDetector::default();
        let mut at = |seconds: i64| watch.was_suspended(Moment(seconds * 1000), awake);
        assert!(!at(1_000_000), "nothing was before the first pass");
        assert!(!at(1_000_001));
        assert!(at(1_003_600));
        assert!(!at(1_003_601));
    }
}
