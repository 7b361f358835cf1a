//! Parses and formats durations in Go's syntax: `30s`, `1h30m`, `1.5h`, `100ms`. The parser also takes `d` for 24
//! hours, which Go lacks. Negative durations are refused.

use core::fmt::Write as _;
use core::time::Duration;

use crate::value::issue::{Issue, Step};

/// The reason why a duration is invalid. Each message completes the sentence "The duration "…" …".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("is empty")]
    Empty,
    #[error("is negative")]
    Negative,
    #[error("has no number before {0:?}")]
    MissingNumber(String),
    /// Only `0` may appear without a unit.
    #[error("has the number {0} without a unit")]
    MissingUnit(String),
    #[error("has the unknown unit {0:?}")]
    UnknownUnit(String),
    /// The nanoseconds don't fit into an `i64`.
    #[error("is longer than 292 years")]
    TooLong,
}

/// The units and their lengths in nanoseconds. [`format`] relies on the order, longest first.
const UNITS: [(&str, u64); 6] = [
    ("h", 3_600_000_000_000),
    ("m", 60_000_000_000),
    ("s", 1_000_000_000),
    ("ms", 1_000_000),
    ("us", 1_000),
    ("ns", 1),
];

/// [`format`] never writes this unit, so that Go programs can read its output.
const DAY: (&str, u64) = ("d", 86_400_000_000_000);

/// The number of fraction digits that are parsed. Later digits are worth less than a nanosecond, even for days.
const FRACTION_DIGITS: usize = 18;

/// Parses one or more pairs of number and unit, and rounds down to nanoseconds.
pub fn parse(text: &str) -> Result<Duration, Error> {
    let mut rest = match text.strip_prefix('-') {
        Some(_) => return Err(Error::Negative),
        None => text.strip_prefix('+').unwrap_or(text),
    };
    if rest.is_empty() {
        return Err(Error::Empty);
    }
    if rest == "0" {
        return Ok(Duration::ZERO);
    }
    let mut total: u64 = 0;
    while !rest.is_empty() {
        let (nanoseconds, behind) = parse_one(rest)?;
        total = total.checked_add(nanoseconds).ok_or(Error::TooLong)?;
        rest = behind;
    }
    // Go stores durations in an `i64`.
    if total > i64::MAX.unsigned_abs() {
        return Err(Error::TooLong);
    }
    Ok(Duration::from_nanos(total))
}

/// Parses one number with its unit. Returns the nanoseconds and the remaining text.
fn parse_one(text: &str) -> Result<(u64, &str), Error> {
    let (whole, behind) = split_digits(text);
    let (fraction, behind) = match behind.strip_prefix('.') {
        Some(behind) => split_digits(behind),
        None => ("", behind),
    };
    if whole.is_empty() && fraction.is_empty() {
        return Err(Error::MissingNumber(text.to_owned()));
    }
    let number = &text[..text.len() - behind.len()];
    let end = behind
        .find(|character: char| character.is_ascii_digit() || character == '.')
        .unwrap_or(behind.len());
    let (unit, behind) = behind.split_at(end);
    if unit.is_empty() {
        return Err(Error::MissingUnit(number.to_owned()));
    }
    let length = unit_length(unit).ok_or_else(|| Error::UnknownUnit(unit.to_owned()))?;
    let nanoseconds = scaled(whole, fraction, length).ok_or(Error::TooLong)?;
    Ok((nanoseconds, behind))
}

fn split_digits(text: &str) -> (&str, &str) {
    let end = text
        .find(|character: char| !character.is_ascii_digit())
        .unwrap_or(text.len());
    text.split_at(end)
}

fn unit_length(unit: &str) -> Option<u64> {
    // Accepts both the micro sign (U+00B5) and the Greek letter mu (U+03BC).
    let unit = if matches!(unit, "µs" | "μs") {
        "us"
    } else {
        unit
    };
    UNITS
        .iter()
        .chain([&DAY])
        .find(|(name, _)| *name == unit)
        .map(|(_, length)| *length)
}

/// Converts the decimal number `whole.fraction` to nanoseconds, exactly. `length` is the unit in nanoseconds.
fn scaled(whole: &str, fraction: &str, length: u64) -> Option<u64> {
    let whole: u64 = if whole.is_empty() {
        0
    } else {
        whole.parse().ok()?
    };
    let fraction = &fraction[..fraction.len().min(FRACTION_DIGITS)];
    let mut numerator: u128 = 0;
    let mut denominator: u128 = 1;
    for digit in fraction.bytes() {
        numerator = numerator * 10 + u128::from(digit - b'0');
        denominator *= 10;
    }
    let part = u64::try_from(numerator * u128::from(length) / denominator).ok()?;
    whole.checked_mul(length)?.checked_add(part)
}

/// Formats a duration compactly: `1h30m`, `1.5s`, `100ms`, `0s`. [`parse`] reads the result back without loss.
pub fn format(duration: Duration) -> String {
    let mut text = String::new();
    let mut nanoseconds = duration.as_nanos();
    // Writes whole hours and minutes first. The remainder becomes one decimal number.
    for (unit, length) in &UNITS[..2] {
        let count = nanoseconds / u128::from(*length);
        nanoseconds %= u128::from(*length);
        if count > 0 {
            let _ = write!(text, "{count}{unit}");
        }
    }
    if nanoseconds == 0 {
        return if text.is_empty() {
            "0s".to_owned()
        } else {
            text
        };
    }
    let (unit, length) = UNITS[2..]
        .iter()
        .find(|(_, length)| nanoseconds >= u128::from(*length))
        .copied()
        // Unreachable: every remainder is at least one nanosecond.
        .unwrap_or(("ns", 1));
    let whole = nanoseconds / u128::from(length);
    let width = length.ilog10() as usize;
    let fraction = format!("{:0width$}", nanoseconds % u128::from(length));
    let fraction = fraction.trim_end_matches('0');
    let point = if fraction.is_empty() { "" } else { "." };
    let _ = write!(text, "{whole}{point}{fraction}{unit}");
    text
}

/// Writes the days of a duration as hours, for a Go program. Returns any other text unchanged.
pub fn for_go(text: &str) -> String {
    match parse(text) {
        Ok(duration) if text.contains(DAY.0) => format(duration),
        _ => text.to_owned(),
    }
}

/// Whether both texts denote the same duration. Compares invalid durations as strings.
pub fn is_same(left: &str, right: &str) -> bool {
    left == right || matches!((parse(left), parse(right)), (Ok(left), Ok(right)) if left == right)
}

/// Like [`parse`], but returns the error as an issue at the attribute `path`.
pub fn parse_at(path: impl Into<Vec<Step>>, text: &str) -> Result<Duration, Issue> {
    parse(text).map_err(|error| {
        let detail = format!(
            "The duration {text:?} {error}. Expected one or more numbers, each with a unit of \
             d, h, m, s, ms, us or ns, such as \"30s\", \"1h30m\" or \"7d\"."
        );
        Issue::new(path, "A duration is not valid", detail)
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn durations_are_read_as_go_reads_them() {
        for (text, nanoseconds) in [
            ("0", 0),
            ("0s", 0),
            ("30s", 30_000_000_000),
            ("+30s", 30_000_000_000),
            ("1h30m", 5_400_000_000_000),
            ("1.5h", 5_400_000_000_000),
            (".5s", 500_000_000),
            ("1.s", 1_000_000_000),
            ("100ms", 100_000_000),
            ("1m1ms", 60_001_000_000),
            ("1us", 1_000),
            ("1µs", 1_000),
            ("1μs", 1_000),
            ("1ns", 1),
            ("0.1ns", 0),
            ("0.000000000000000000000000001h", 0),
            ("0.3333333333333333333h", 1_199_999_999_999),
            ("9223372036854775807ns", i64::MAX.unsigned_abs()),
            ("60m", 3_600_000_000_000),
            ("2m1h", 3_720_000_000_000),
        ] {
            assert_eq!(parse(text), Ok(Duration::from_nanos(nanoseconds)), "{text}");
        }
    }

    #[test]
    fn invalid_durations_report_the_reason() {
        for (text, message) in [
            ("", "is empty"),
            ("+", "is empty"),
            ("-5s", "is negative"),
            ("s", "has no number before \"s\""),
            (".s", "has no number before \".s\""),
            (" 5s", "has no number before \" 5s\""),
            ("30", "has the number 30 without a unit"),
            ("1h30", "has the number 30 without a unit"),
            ("1.5.5s", "has the number 1.5 without a unit"),
            ("5 s", "has the unknown unit \" s\""),
            ("5s ", "has the unknown unit \"s \""),
            ("3w", "has the unknown unit \"w\""),
            ("5S", "has the unknown unit \"S\""),
            ("9223372036854775808ns", "is longer than 292 years"),
            ("99999999999999999999h", "is longer than 292 years"),
            ("9223372036854775807ns1ns", "is longer than 292 years"),
        ] {
            let error = parse(text).expect_err(text);
            assert_eq!(error.to_string(), message, "{text}");
        }
    }

    #[test]
    fn formatting_omits_zero_units() {
        for (nanoseconds, text) in [
            (0, "0s"),
            (1, "1ns"),
            (1_500, "1.5us"),
            (100_000_000, "100ms"),
            (1_500_000_000, "1.5s"),
            (60_000_000_000, "1m"),
            (5_400_000_000_000, "1h30m"),
            (3_600_050_000_000, "1h50ms"),
        ] {
            assert_eq!(format(Duration::from_nanos(nanoseconds)), text);
        }
    }

    #[test]
    fn equal_durations_match_in_any_notation() {
        assert!(is_same("90m", "1h30m"));
        assert!(is_same("nonsense", "nonsense"));
        assert!(!is_same("nonsense", "other"));
        assert!(!is_same("90m", "1h"));
    }

    proptest! {
        #[test]
        fn format_and_parse_round_trip(nanoseconds in 0..=i64::MAX.unsigned_abs()) {
            let duration = Duration::from_nanos(nanoseconds);
            prop_assert_eq!(parse(&format(duration)), Ok(duration));
        }

        #[test]
        fn parsing_never_panics(text in "\\PC*|[0-9.hmsunµ+-]{0,40}") {
            let _ = parse(&text);
        }
    }

    #[test]
    fn a_day_has_24_hours_and_go_gets_hours() {
        assert_eq!(parse("7d"), parse("168h"));
        assert_eq!(
            ["1d12h", "0.5d", "90m", "never"].map(for_go),
            ["36h", "12h", "90m", "never"]
        );
    }
}
