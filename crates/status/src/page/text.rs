//! Formats durations, counts, commands and links for the page.

use crate::model::{DataCopy, Endpoint};

const MINUTE: i64 = 60;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

/// Rounds down to one unit. `assets/page.js` has the same rule.
pub(super) fn duration(seconds: i64) -> String {
    match seconds {
        ..MINUTE => format!("{seconds} s"),
        MINUTE..HOUR => format!("{} min", seconds / MINUTE),
        _ if seconds < 2 * DAY => format!("{} h", seconds / HOUR),
        _ => format!("{} days", seconds / DAY),
    }
}

pub(super) fn count(number: &usize, noun: &str) -> String {
    format!("{number} {noun}{}", if *number == 1 { "" } else { "s" })
}

/// Splits a text at its backticks. Returns each part, and whether it is code. A backtick without a partner stays.
pub(super) fn spans(mut text: &str) -> Vec<(&str, bool)> {
    let mut spans = Vec::new();
    while let Some((before, rest)) = text.split_once('`')
        && let Some((code, after)) = rest.split_once('`')
    {
        spans.extend([(before, false), (code, true)]);
        text = after;
    }
    spans.push((text, false));
    spans
}

impl DataCopy {
    /// Returns the declared interval in the largest unit that needs no rounding.
    pub(super) fn interval(&self) -> String {
        match self.every_seconds {
            seconds if seconds % 3600 == 0 => format!("{} h", seconds / 3600),
            seconds if seconds % 60 == 0 => format!("{} min", seconds / 60),
            seconds => format!("{seconds} s"),
        }
    }
}

impl Endpoint {
    /// Returns the URL, unless its scheme could run a script.
    pub(super) fn link(&self) -> Option<&str> {
        self.url
            .as_deref()
            .filter(|url| url.starts_with("http://") || url.starts_with("https://"))
    }
}
