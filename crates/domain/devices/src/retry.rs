//! The exponential backoff for an operation on a device that keeps failing.

use core::time::Duration;

use domain_fleet::store::rollout_record::truncate_error;
use domain_spec::value::moment::Moment;

const LONGEST_PAUSE: Duration = Duration::from_secs(120);

/// After this many failures, which take 15 seconds or more, an apply stops waiting. The device keeps trying.
const PERSISTENT_FAILURES: u32 = 5;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retry {
    pub error: String,
    pub next_at: Moment,
    failures: u32,
}

impl Retry {
    /// Records a failure. `earlier` is the retry state after the previous one.
    pub fn after(earlier: Option<Self>, error: &str, now: Moment) -> Self {
        let before = earlier.map_or(0, |earlier| earlier.failures);
        let pause = Duration::from_secs(2_u64.saturating_pow(before)).min(LONGEST_PAUSE);
        Self {
            error: truncate_error(error),
            next_at: now.plus(pause),
            failures: before.saturating_add(1),
        }
    }

    pub fn is_persistent(&self) -> bool {
        self.failures >= PERSISTENT_FAILURES
    }
}
