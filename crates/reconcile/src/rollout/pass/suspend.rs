//! Detects that the computer was suspended between two passes. No health check runs during a suspend, so the caller
//! restarts the health timers.

use core::time::Duration;

use domain_spec::value::moment::Moment;
use tokio::time::Instant;

/// If the wall clock advances this much more than the monotonic clock, we assume that the computer was suspended.
/// Corrections of the wall clock are smaller than this gap, and a suspend shorter than this gap does no harm.
const GAP: Duration = Duration::from_secs(10);

/// When the last pass began, by the wall clock and by the monotonic clock.
#[derive(Default)]
pub(super) struct SuspendDetector {
    last: Option<(Moment, Instant)>,
}

impl SuspendDetector {
    /// Records the start of a pass. Returns whether the computer was suspended since the previous one.
    pub(super) fn was_suspended(&mut self, now: Moment, awake: Instant) -> bool {
        let last = self.last.replace((now, awake));
        last.is_some_and(|(before, then)| {
            is_gap(now.since(before), awake.saturating_duration_since(then))
        })
    }
}

/// Whether wall time exceeds `awake` by at least `GAP`. `awake` is monotonic time, which Linux pauses during a suspend.
fn is_gap(wall_time: Duration, awake: Duration) -> bool {
    wall_time.saturating_sub(awake) >= GAP
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A suspend must not count towards the health deadline, because no health check runs during it.
    #[test]
    fn detects_a_suspend_but_not_a_slow_pass() {
        for (wall_time, awake, expected) in [
            (1, 1, false),
            // A slow pass advances both clocks equally, so it doesn't count as a suspend.
            (600, 600, false),
            // The wall clock was corrected forwards or backwards.
            (3, 1, false),
            (0, 30, false),
            (3600, 1, true),
            // A suspend in the middle of a step.
            (3600, 600, true),
        ] {
            let seconds = Duration::from_secs;
            let found = is_gap(seconds(wall_time), seconds(awake));
            assert_eq!(found, expected, "{wall_time} s, {awake} s awake");
        }
    }

    #[test]
    fn reports_each_suspend_once() {
        let awake = Instant::now();
        let mut watch = SuspendDetector::default();
        let mut at = |seconds: i64| watch.was_suspended(Moment(seconds * 1000), awake);
        assert!(!at(1_000_000), "nothing was before the first pass");
        assert!(!at(1_000_001));
        assert!(at(1_003_600));
        assert!(!at(1_003_601));
    }
}
