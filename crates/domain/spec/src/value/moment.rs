//! A timestamp type. This crate never reads a clock, so callers pass the current time as an argument.

use core::time::Duration;

use serde::{Deserialize, Serialize};

/// Milliseconds since 1970-01-01 UTC.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Moment(pub i64);

/// Converts a moment to the local time of a zone, as the Unix time plus the zone's UTC offset. Returns `None` if the
/// zone is unknown.
pub type InZone = fn(Moment, &str) -> Option<Moment>;

impl Moment {
    /// Returns the time since `earlier`, or zero if `earlier` is later, which clock skew between machines can cause.
    pub fn since(self, earlier: Moment) -> Duration {
        Duration::from_millis(u64::try_from(self.0.saturating_sub(earlier.0)).unwrap_or(0))
    }

    /// Adds `duration`, saturating on overflow.
    pub fn plus(self, duration: Duration) -> Moment {
        Moment(
            self.0
                .saturating_add(i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)),
        )
    }
}
