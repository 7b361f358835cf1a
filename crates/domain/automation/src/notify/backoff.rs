//! Decides when the agent retries a notification that was not delivered.

use core::time::Duration;

const FIRST_PAUSE: Duration = Duration::from_secs(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(15 * 60);

/// The backoff state of one receiver since its last successful delivery. Times are durations since any fixed moment.
#[derive(Debug, Default)]
pub struct Backoff {
    /// The value of `notify_wo_version`.
    version: u64,
    refusals: u32,
    until: Duration,
}

impl Backoff {
    /// Whether sending must wait. A new `version` ends the pause, so a corrected receiver gets its messages at once.
    pub fn is_paused(&self, version: u64, now: Duration) -> bool {
        self.version == version && now < self.until
    }

    /// Records a failed delivery. Each refusal doubles the pause, because ntfy locks out an address that keeps sending
    /// a wrong token.
    pub fn record_failure(&mut self, version: u64, is_refusal: bool, now: Duration) {
        let earlier = if is_refusal && self.version == version {
            self.refusals
        } else {
            0
        };
        let pause = FIRST_PAUSE.saturating_mul(2_u32.saturating_pow(earlier));
        *self = Self {
            version,
            refusals: earlier + u32::from(is_refusal),
            until: now + pause.min(LONGEST_PAUSE),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_refusals_of_the_same_receiver_make_the_pause_longer() {
        for (is_refusal, expected) in [(true, 9), (false, 180)] {
            let (mut backoff, mut attempts) = (Backoff::default(), 0);
            for now in (0..3600).map(Duration::from_secs) {
                if !backoff.is_paused(1, now) {
                    backoff.record_failure(1, is_refusal, now);
                    attempts += 1;
                }
                assert!(!backoff.is_paused(2, now));
            }
            assert_eq!(attempts, expected);
        }
    }
}
