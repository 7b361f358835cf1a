//! Maps `incusos_release` to the seed fields that the release supports. IncusOS refuses a file with an unknown field.

use core::fmt;

use domain_spec::value::given::Given;

/// The default and minimum of `incusos_release`. It is a cut-off date, and need not be a real release of IncusOS. A
/// seed that is rendered for this date also works on all later releases.
pub const OLDEST_SUPPORTED: &str = "202608220000";

/// The first release that supports the file `storage` and Tailscale's `port`.
pub const NEWEST_FIELDS: &str = "202610161222";

/// The releases of IncusOS, grouped by the seed fields that they support. Older groups sort first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Release {
    /// Releases that support only the seed fields that existed in August 2026.
    Oldest,
    /// Releases that also support the seed fields added in October 2026.
    Newest,
}

impl Release {
    /// Parses a release of the form `YYYYMMDDHHMM`. Future releases count as `Newest`, because IncusOS has only ever
    /// added fields. The error is the end of a sentence about the input, such as "is not twelve digits".
    pub(super) fn parse(text: &str) -> Result<Release, &'static str> {
        if text.len() != 12 || !text.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err("is not twelve digits");
        }
        let part = |range| {
            text.get(range)
                .and_then(|part: &str| part.parse::<u32>().ok())
        };
        let within = |range, allowed: core::ops::RangeInclusive<u32>| {
            part(range).is_some_and(|number| allowed.contains(&number))
        };
        if !(within(4..6, 1..=12)
            && within(6..8, 1..=31)
            && within(8..10, 0..=23)
            && within(10..12, 0..=59))
        {
            return Err("is not a date and a time");
        }
        // Both strings have twelve digits, so string order is chronological order.
        match text {
            _ if text < OLDEST_SUPPORTED => Err("is older than the oldest supported one"),
            _ if text < NEWEST_FIELDS => Ok(Release::Oldest),
            _ => Ok(Release::Newest),
        }
    }

    /// Returns the declared release, or `Oldest` by default. Returns `None` if the value is unknown or invalid.
    pub(super) fn of(given: &Given<String>) -> Option<Release> {
        match given {
            Given::Absent => Some(Release::Oldest),
            Given::Unknown => None,
            Given::Known(text) => Release::parse(text).ok(),
        }
    }
}

impl fmt::Display for Release {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Release::Oldest => OLDEST_SUPPORTED,
            Release::Newest => NEWEST_FIELDS,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn maps_release_dates_to_field_sets() {
        for (text, expected) in [
            ("202608220000", Ok(Release::Oldest)),
            ("202609271243", Ok(Release::Oldest)),
            ("202610161221", Ok(Release::Oldest)),
            ("202610161222", Ok(Release::Newest)),
            ("203101010000", Ok(Release::Newest)),
            (
                "202608212359",
                Err("is older than the oldest supported one"),
            ),
            ("202613010000", Err("is not a date and a time")),
            ("202609272460", Err("is not a date and a time")),
            ("20260927", Err("is not twelve digits")),
            ("v20260927124", Err("is not twelve digits")),
            ("stable", Err("is not twelve digits")),
        ] {
            assert_eq!(Release::parse(text), expected, "{text}");
        }
    }
}
