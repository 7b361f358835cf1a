//! The wall clock, and RFC 3339 timestamps. No other module of this crate reads the wall clock, and `domain` gets the
//! time as an argument.

use std::cell::Cell;

use domain_spec::value::moment::Moment;
use std::sync::{Mutex, PoisonError};

use jiff::Timestamp;
use tokio::time::Instant;

thread_local! {
    /// The time that a test has set for this thread, and the instant at which it did so.
    static MOCK_TIME: Cell<Option<(Moment, Instant)>> = const { Cell::new(None) };
    /// The last result of [`unique`] under the mock time, without the offset.
    static LAST_MOCKED: Cell<Moment> = const { Cell::new(Moment(0)) };
    /// The simulated clock skew of the mock time, in milliseconds.
    static MOCK_OFFSET: Cell<i64> = const { Cell::new(0) };
}

pub fn now() -> Moment {
    match MOCK_TIME.get() {
        Some((moment, at)) => Moment(moment.0 + MOCK_OFFSET.get()).plus(at.elapsed()),
        None => Moment(Timestamp::now().as_millisecond()),
    }
}

/// Returns the current time, but never the same value twice, so that names built from it don't collide.
pub(crate) fn unique() -> Moment {
    static LAST: Mutex<Moment> = Mutex::new(Moment(0));
    let after = |last: Moment| now().max(Moment(last.0 + 1));
    if MOCK_TIME.get().is_some() {
        let next = after(Moment(LAST_MOCKED.get().0 + MOCK_OFFSET.get()));
        LAST_MOCKED.set(Moment(next.0 - MOCK_OFFSET.get()));
        return next;
    }
    let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
    *last = after(*last);
    *last
}

/// Sets the clock of this thread, for tests. From then on the time advances with Tokio's clock, which tests can pause.
pub fn set(now: Moment) {
    MOCK_TIME.set(Some((now, Instant::now())));
    LAST_MOCKED.set(Moment(0));
    MOCK_OFFSET.set(0);
}

/// Skews the mock clock of [`set`] by `milliseconds`, for tests. Returns the previous offset.
pub fn set_offset(milliseconds: i64) -> i64 {
    MOCK_OFFSET.replace(milliseconds)
}

/// Returns a unique token, built from the process id and the time in nanoseconds.
pub(crate) fn writer() -> String {
    let now = Timestamp::now().as_nanosecond();
    format!("{}-{now}", std::process::id())
}

/// Formats a moment as RFC 3339, the format of our config keys.
pub fn rfc3339(moment: Moment) -> String {
    Timestamp::from_millisecond(moment.0)
        .unwrap_or(Timestamp::UNIX_EPOCH)
        .to_string()
}

/// Reads RFC 3339; `None` for anything else.
pub fn parse(text: &str) -> Option<Moment> {
    text.parse::<Timestamp>()
        .ok()
        .map(|timestamp| Moment(timestamp.as_millisecond()))
}

/// Converts `time` to the local time in `zone`. Uses the bundled time zone database, because the agent's container has
/// none.
pub(crate) fn in_zone(time: Moment, zone: &str) -> Option<Moment> {
    let zone = jiff::tz::TimeZoneDatabase::bundled().get(zone).ok()?;
    let offset = zone.to_offset(jiff::Timestamp::from_millisecond(time.0).ok()?);
    Some(Moment(time.0 + i64::from(offset.seconds()) * 1000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moments_read_back_as_written() {
        for text in ["2026-11-30T05:01:02.345Z", "1970-01-01T00:00:00Z"] {
            assert_eq!(rfc3339(parse(text).expect("a moment")), text);
        }
        assert_eq!(
            parse("2026-11-30T06:01:02.345678901+01:00"),
            parse("2026-11-30T05:01:02.345Z")
        );
        assert_eq!(parse("yesterday"), None);
        assert_eq!(parse(""), None);
    }

    #[test]
    fn a_zone_has_its_summer_time() {
        for (time, local) in [
            ("2027-01-02T22:00:00Z", "2027-01-02T23:00:00Z"),
            ("2027-07-03T22:00:00Z", "2027-07-04T00:00:00Z"),
        ] {
            assert_eq!(
                in_zone(parse(time).expect("a time"), "Europe/Vienna"),
                parse(local)
            );
        }
    }
}
