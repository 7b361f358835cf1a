//! Heartbeats: whether a file that is to be written again and again still is.
//!
//! Before: `reconcile/src/health.rs` reads when it was written, and what time it is there. After: a healthy workload, or
//! the reason why it is none.

use core::time::Duration;

use crate::value::duration;
use crate::value::moment::Moment;

/// How often a heartbeat is written.
pub const TICK: Duration = Duration::from_secs(30);

/// A heartbeat is fresh for three ticks: one may be late, and one lost.
pub const FRESH: Duration = Duration::from_secs(90);

/// How far ahead of the clock a heartbeat may be. Two clocks seldom agree; but one from a distant future would be fresh
/// until then, whatever has become of its writer.
pub const AHEAD: Duration = TICK;

/// Why a heartbeat does not count. The message continues "the file …".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Lapse {
    /// Its writer has stopped.
    #[error(
        "was written {} ago, which is longer than {}",
        duration::format(*_0),
        duration::format(FRESH)
    )]
    Stale(Duration),
    /// The workload that runs now has not written it: it is on a volume that stays when workloads come and go.
    #[error("was written before this workload was started, and not since")]
    OfAnother,
    /// The time of its last write is unknown.
    #[error(
        "is from {} in the future: compare the clocks of the workload and its member",
        duration::format(*_0)
    )]
    Ahead(Duration),
}

/// Judges a heartbeat. `started_at` is when its workload was started, by the clock of its member.
///
/// # Errors
/// If it is too old, if another workload wrote it, or if it is from a future that no two clocks disagree about.
pub fn judge(written_at: Moment, started_at: Option<Moment>, now: Moment) -> Result<(), Lapse> {
    let age = now.since(written_at);
    let ahead = written_at.since(now);
    if age > FRESH {
        return Err(Lapse::Stale(age));
    }
    if ahead > AHEAD {
        return Err(Lapse::Ahead(ahead));
    }
    // Incus tells whole seconds. What was written in the second of the start may be of the workload before.
    let second = |moment: Moment| moment.0.div_euclid(1000);
    if started_at.is_some_and(|started_at| second(written_at) <= second(started_at)) {
        return Err(Lapse::OfAnother);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Three ticks, to the second; and the clocks of two machines may differ by one.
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
            let judged = judge(Moment(now.0 + seconds * 1000), None, now);
            let text = judged.err().map(|lapse| lapse.to_string());
            assert_eq!(text.unwrap_or_default(), told, "{seconds}");
        }
        assert_eq!(FRESH, TICK * 3);
    }

    #[test]
    fn a_heartbeat_of_the_workload_before_does_not_count() {
        let (started_at, now) = (Moment(1_000_400), Moment(1_020_000));
        for (written_at, expected) in [
            (990_000, Err(Lapse::OfAnother)),
            (1_000_000, Err(Lapse::OfAnother)),
            (1_001_000, Ok(())),
        ] {
            let judged = judge(Moment(written_at), Some(started_at), now);
            assert_eq!(judged, expected, "{written_at}");
        }
    }
}
