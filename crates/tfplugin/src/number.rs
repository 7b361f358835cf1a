//! Exact decimal numbers. OpenTofu's numbers have arbitrary precision, and a float would change a value such as 0.1. So
//! a number is stored as text, supports no arithmetic, and is compared by numeric value.

use std::cmp::Ordering;
use std::fmt;

/// An error for text that is not a decimal number.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("reading a number: expected decimal digits with an optional fraction and exponent")]
pub struct ParseNumberError;

/// An exact decimal number, kept as it was written.
///
/// `1.50` and `1.5` are equal, but each keeps its own digits.
#[derive(Clone)]
pub struct Number {
    /// Invariant: [`Decimal::parse`] accepts this text.
    text: String,
}

/// Larger exponents are rejected, so that exponent arithmetic can't overflow.
const LARGEST_EXPONENT: i64 = 1_000_000_000;

impl Number {
    /// Parses a decimal such as `-12`, `0.1` or `1e400`.
    pub fn parse(text: &str) -> Result<Number, ParseNumberError> {
        Decimal::parse(text).ok_or(ParseNumberError)?;
        Ok(Number {
            text: text.to_owned(),
        })
    }

    /// Converts a float to its exact decimal expansion. Returns `None` for infinity and NaN.
    pub fn from_f64(number: f64) -> Option<Number> {
        if !number.is_finite() {
            return None;
        }
        let text = if number.fract() == 0.0 {
            format!("{number:.0}")
        } else {
            // The smallest f64 has 1074 decimal places, so this never rounds.
            let expansion = format!("{number:.1074}");
            expansion.trim_end_matches('0').to_owned()
        };
        Some(Number { text })
    }

    /// Returns the number as an `i64`, if it is an integer in range.
    pub fn as_i64(&self) -> Option<i64> {
        self.decimal().whole()?.parse().ok()
    }

    /// Returns the number as a `u64`, if it is an integer in range.
    pub fn as_u64(&self) -> Option<u64> {
        self.decimal().whole()?.parse().ok()
    }

    /// Returns the nearest `f64`, which may lose precision.
    pub fn as_f64(&self) -> f64 {
        self.text.parse().unwrap_or(f64::NAN)
    }

    /// Returns the number as it was written.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    fn decimal(&self) -> Decimal {
        // Every constructor produces valid text, so the default is unreachable.
        Decimal::parse(&self.text).unwrap_or_default()
    }
}

/// A normalised number: ±0.`digits` × 10^`exponent`, where `digits` has no leading or trailing zeros.
#[derive(Default, PartialEq, Eq)]
struct Decimal {
    negative: bool,
    exponent: i64,
    /// The significant digits. Empty if the number is zero.
    digits: String,
}

impl Decimal {
    fn parse(text: &str) -> Option<Decimal> {
        let (negative, rest) = match text.strip_prefix('-') {
            Some(rest) => (true, rest),
            None => (false, text.strip_prefix('+').unwrap_or(text)),
        };
        let (mantissa, exponent) = match rest.split_once(['e', 'E']) {
            Some((mantissa, exponent)) => (mantissa, parse_exponent(exponent)?),
            None => (rest, 0),
        };
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let only_digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
        if (whole.is_empty() && fraction.is_empty())
            || !only_digits(whole)
            || !only_digits(fraction)
        {
            return None;
        }
        let all = format!("{whole}{fraction}");
        let significant = all.trim_start_matches('0');
        let leading_zeros = all.len() - significant.len();
        let digits = significant.trim_end_matches('0').to_owned();
        if digits.is_empty() {
            return Some(Decimal::default());
        }
        let exponent = exponent + whole.len() as i64 - leading_zeros as i64;
        Some(Decimal {
            negative,
            exponent,
            digits,
        })
    }

    /// Formats the number as a signed integer, if it is an integer of at most 20 digits.
    fn whole(&self) -> Option<String> {
        if self.digits.is_empty() {
            return Some("0".to_owned());
        }
        let places = usize::try_from(self.exponent).ok()?;
        if places < self.digits.len() || places > 20 {
            return None;
        }
        let sign = if self.negative { "-" } else { "" };
        Some(format!("{sign}{:0<places$}", self.digits))
    }

    /// Compares by numeric value.
    fn compare(&self, other: &Decimal) -> Ordering {
        let sign = |decimal: &Decimal| match (decimal.digits.is_empty(), decimal.negative) {
            (true, _) => 0,
            (false, true) => -1,
            (false, false) => 1,
        };
        let by_size = (self.exponent, &self.digits).cmp(&(other.exponent, &other.digits));
        let by_size = if self.negative {
            by_size.reverse()
        } else {
            by_size
        };
        sign(self).cmp(&sign(other)).then(by_size)
    }
}

fn parse_exponent(text: &str) -> Option<i64> {
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let exponent: i64 = text.parse().ok()?;
    (exponent.abs() <= LARGEST_EXPONENT).then_some(exponent)
}

impl Ord for Number {
    fn cmp(&self, other: &Number) -> Ordering {
        self.decimal().compare(&other.decimal())
    }
}

impl PartialOrd for Number {
    fn partial_cmp(&self, other: &Number) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Number {
    fn eq(&self, other: &Number) -> bool {
        self.text == other.text || self.cmp(other) == Ordering::Equal
    }
}

impl Eq for Number {}

impl fmt::Display for Number {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

impl fmt::Debug for Number {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

impl From<i64> for Number {
    fn from(number: i64) -> Number {
        Number {
            text: number.to_string(),
        }
    }
}

impl From<u64> for Number {
    fn from(number: u64) -> Number {
        Number {
            text: number.to_string(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn number(text: &str) -> Number {
        Number::parse(text).expect("a number")
    }

    #[test]
    fn equality_is_numeric_and_the_spelling_is_kept() {
        for (left, right) in [
            ("1.50", "1.5"),
            ("1e2", "100"),
            ("-0", "0"),
            ("0.1", "1E-1"),
            ("+7", "007"),
            (".5", "5e-1"),
        ] {
            assert_eq!(number(left), number(right), "{left} and {right}");
            assert_eq!(number(left).to_string(), left);
        }
        for (left, right) in [
            ("1", "-1"),
            ("0.1", "0.10000000000000001"),
            ("10", "1"),
            ("1e400", "1e401"),
        ] {
            assert_ne!(number(left), number(right), "{left} and {right}");
        }
    }

    #[test]
    fn order_is_numeric() {
        let mut numbers = ["3", "-2", "0.5", "-10", "1e3", "0", "20"].map(number);
        numbers.sort();
        assert_eq!(
            numbers.map(|number| number.to_string()),
            ["-10", "-2", "0", "0.5", "3", "20", "1e3"]
        );
    }

    #[test]
    fn rejects_invalid_decimals() {
        for text in [
            "",
            "-",
            ".",
            "1.2.3",
            "0x10",
            "1e",
            "1e+",
            "NaN",
            "inf",
            " 1",
            "1 ",
            "1_000",
            "1e99999999999999999999",
        ] {
            assert_eq!(Number::parse(text), Err(ParseNumberError), "{text:?}");
        }
    }

    #[test]
    fn whole_numbers_convert_only_when_they_fit() {
        assert_eq!(number("9223372036854775807").as_i64(), Some(i64::MAX));
        assert_eq!(number("-9223372036854775808").as_i64(), Some(i64::MIN));
        assert_eq!(number("9223372036854775808").as_i64(), None);
        assert_eq!(number("18446744073709551615").as_u64(), Some(u64::MAX));
        assert_eq!(number("1.5e1").as_i64(), Some(15));
        assert_eq!(number("1.0").as_i64(), Some(1));
        assert_eq!(number("0.5").as_i64(), None);
        assert_eq!(number("1e1000000").as_i64(), None);
        assert_eq!(number("-1").as_u64(), None);
    }

    #[test]
    fn floats_convert_exactly() {
        assert_eq!(Number::from_f64(0.5), Some(number("0.5")));
        assert_eq!(Number::from_f64(-3.0), Some(number("-3")));
        assert_ne!(Number::from_f64(0.1), Some(number("0.1")));
        assert_eq!(
            Number::from_f64(5e-324).map(|number| number.as_f64()),
            Some(5e-324)
        );
        assert_eq!(Number::from_f64(f64::INFINITY), None);
    }
}
