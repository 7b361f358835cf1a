//! Decides whether the file of a `heartbeat_file` health check is fresh.

use core::time::Duration;

use domain_spec::value::duration;
use domain_spec::value::moment::Moment;

/// The interval at which a workload should write its heartbeat file.
pub const TICK: Duration = Duration::from_secs(30);

/// The maximum age of a heartbeat file. It is three times [`TICK`], so one write may be late and one may be missed.
pub const MAX_AGE: Duration = Duration::from_secs(90);

/// How far in the future a heartbeat may be dated. Without a limit, it could stay fresh long after the workload died.
pub const MAX_CLOCK_SKEW: Duration = TICK;

/// The reason why a heartbeat doesn't count. Each message continues the sentence "the file …".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HeartbeatError {
    /// The file is older than [`MAX_AGE`].
    #[error(
        "was written {} ago, which is longer than {}",
        duration::format(*_0),
        duration::format(MAX_AGE)
    )]
    Stale(Duration),
    /// An earlier workload wrote the file, on a volume that the generations share.
    #[error("was written before this workload was started, and not since")]
    FromPreviousWorkload,
    /// The file's timestamp is more than [`MAX_CLOCK_SKEW`] in the future.
    #[error(
        "is from {} in the future: compare the clocks of the workload and its member",
        duration::format(*_0)
    )]
    InFuture(Duration),
}

/// Checks that a heartbeat is fresh and from this workload. `started_at` is the workload's start, by its member's
/// clock.
pub fn check(
    written_at: Moment,
    started_at: Option<Moment>,
    now: Moment,
) -> Result<(), HeartbeatError> {
    let age = now.since(written_at);
    let ahead = written_at.since(now);
    if age > MAX_AGE {
        return Err(HeartbeatError::Stale(age));
    }
    if ahead > MAX_CLOCK_SKEW {
        return Err(HeartbeatError::InFuture(ahead));
    }
    // Incus reports whole seconds. A write in the same second as the start may be from the previous workload.
    let second = |moment: Moment| moment.0.div_euclid(1000);
    if started_at.is_some_and(|started_at| second(written_at) <= second(started_at)) {
        return Err(HeartbeatError::FromPreviousWorkload);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The limits are inclusive, and the clocks may differ by one tick.
    #[test]
    fn a_heartbeat_is_fresh_for_three_ticks() {
        let now = Moment(1_000_000_000);
        for (seconds, told) in [
            (0, ""),
            (-90, ""),
            (30, ""),
            (-91, "was written 1m31s ago, which is longer than 1m30s"),
            (
                31,
                "is from 31s in the future: compare the clocks of the workload and its member",
            ),
        ] {
            let judged = check(Moment(now.0 + seconds * 1000), None, now);
            let text = judged.err().map(|lapse| lapse.to_string());
            assert_eq!(text.unwrap_or_default(), told, "{seconds}");
        }
        assert_eq!(MAX_AGE, TICK * 3);
    }

    #[test]
    fn heartbeat_of_the_previous_workload_does_not_count() {
        let (started_at, now) = (Moment(1_000_400), Moment(1_020_000));
        for (written_at, expected) in [
            (990_000, Err(HeartbeatError::FromPreviousWorkload)),
            (1_000_000, Err(HeartbeatError::FromPreviousWorkload)),
            (1_001_000, Ok(())),
        ] {
            let judged = check(Moment(written_at), Some(started_at), now);
            assert_eq!(judged, expected, "{written_at}");
        }
    }
}
