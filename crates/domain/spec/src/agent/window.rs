//! The maintenance window: the weekly times at which the agent may reboot members and update images.

use serde::{Deserialize, Serialize};

use crate::value::calendar::{self, DAYS};
use crate::value::given::Given;
use crate::value::issue::{Issue, Step};
use crate::value::moment::Moment;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    /// The days on which the window opens. Sunday is 0.
    days: Vec<i64>,
    /// Minutes after midnight.
    from: i64,
    to: i64,
    pub timezone: String,
}

impl Window {
    /// Whether the window is open at `local`, which is the Unix time plus the UTC offset of the window's time zone.
    pub fn is_open(&self, local: Moment) -> bool {
        let minutes = local.0.div_euclid(60_000);
        let (day, minute) = (minutes.div_euclid(24 * 60), minutes.rem_euclid(24 * 60));
        // The first of January 1970 was a Thursday.
        let opened_on = |day: i64| self.days.contains(&(day + 4).rem_euclid(7));
        if self.from < self.to {
            opened_on(day) && (self.from..self.to).contains(&minute)
        } else {
            opened_on(day) && minute >= self.from || opened_on(day - 1) && minute < self.to
        }
    }
}

/// The attribute `maintenance` as the user wrote it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredWindow {
    pub days: Given<Vec<Given<String>>>,
    pub from: Given<String>,
    pub to: Given<String>,
    pub timezone: Given<String>,
}

impl DeclaredWindow {
    /// Returns `None` if a value is unknown or invalid.
    pub(crate) fn read(&self, issues: &mut Vec<Issue>) -> Option<Window> {
        let mut refuse = |name: &'static str, detail: String| {
            issues.push(Issue::new(
                [Step::Attribute("maintenance"), Step::Attribute(name)],
                format!("`maintenance.{name}` is not valid"),
                detail,
            ));
        };
        let [from, to] = [("from", &self.from), ("to", &self.to)].map(|(name, given)| {
            let text = given.known()?;
            let minutes = minutes(text);
            if minutes.is_none() {
                refuse(
                    name,
                    format!("It is {text:?}. Expected a time from \"00:00\" to \"23:59\"."),
                );
            }
            minutes
        });
        if from.is_some() && from == to {
            refuse(
                "to",
                "The window closes when it opens. Set a later time.".to_owned(),
            );
        }
        if let Some(name) = self.timezone.known()
            && let Some(advice) = calendar::zone_advice(name)
        {
            refuse("timezone", format!("It is {name:?}. {advice}"));
        }
        let days = self.days.optional(|days| {
            let numbers: Option<Vec<i64>> = days.iter().map(|day| weekday(day.known()?)).collect();
            let numbers = numbers.filter(|numbers| !numbers.is_empty());
            if numbers.is_none() && !days.iter().any(Given::is_unknown) {
                refuse(
                    "days",
                    format!("Expected one or more of {}.", DAYS.join(", ")),
                );
            }
            numbers
        });
        Some(Window {
            days: days?.unwrap_or_else(|| (0..7).collect()),
            from: from?,
            to: to?,
            timezone: self
                .timezone
                .optional(Some)?
                .map_or("UTC", String::as_str)
                .to_owned(),
        })
    }
}

/// Parses `HH:MM`.
pub(crate) fn minutes(text: &str) -> Option<i64> {
    let (hour, minute) = text
        .split_once(':')
        .filter(|(_, minute)| minute.len() == 2)?;
    let (hour, minute): (i64, i64) = (hour.parse().ok()?, minute.parse().ok()?);
    ((0..24).contains(&hour) && (0..60).contains(&minute)).then(|| hour * 60 + minute)
}

/// Parses a day's name or its first three letters, in any case.
fn weekday(text: &str) -> Option<i64> {
    let index = DAYS
        .iter()
        .position(|day| day.eq_ignore_ascii_case(text) || day[..3].eq_ignore_ascii_case(text))?;
    i64::try_from(index).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn declared(day: &str, from: &str, to: &str, timezone: &str) -> DeclaredWindow {
        let known = |text: &str| Given::Known(text.to_owned());
        DeclaredWindow {
            days: Given::Known(vec![known(day)]),
            from: known(from),
            to: known(to),
            timezone: known(timezone),
        }
    }

    #[test]
    fn a_window_over_midnight_belongs_to_the_day_on_which_it_opens() {
        let window = declared("sat", "23:00", "01:30", "Europe/Vienna")
            .read(&mut Vec::new())
            .expect("a window");
        let (saturday, sunday) = (2, 3);
        for (day, hour, minute, is_open) in [
            (saturday, 0, 30, false),
            (saturday, 22, 59, false),
            (saturday, 23, 0, true),
            (sunday, 1, 29, true),
            (sunday, 1, 30, false),
            (sunday, 23, 0, false),
        ] {
            assert_eq!(
                window.is_open(Moment(((day * 24 + hour) * 60 + minute) * 60_000)),
                is_open,
                "{day} {hour}:{minute}"
            );
        }
    }

    #[test]
    fn every_invalid_part_is_refused() {
        let mut issues = Vec::new();
        assert_eq!(
            declared("Samstag", "3", "24:00", "Vienna").read(&mut issues),
            None
        );
        assert_eq!(issues.len(), 4, "{issues:#?}");
    }
}
