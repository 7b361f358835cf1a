//! The attribute `backup.at`: the time of day at which the agent makes backups.

use core::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::declared::DeclaredBackup;
use crate::agent::window::minutes;
use crate::value::calendar::zone_advice;
use crate::value::issue::{Issue, Step};
use crate::value::moment::{InZone, Moment};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TimeOfDay {
    /// Minutes after midnight.
    pub minutes: i64,
    /// A zone of the IANA database.
    pub timezone: String,
}

impl TimeOfDay {
    /// Returns `None` if a value is unknown or invalid. `every` is the interval in seconds.
    pub(super) fn read(
        backup: &DeclaredBackup,
        every: Option<u64>,
        issues: &mut Vec<Issue>,
    ) -> Option<Option<Self>> {
        let mut refuse = |name: &'static str, detail: &str| {
            issues.push(Issue::new(
                ["backup", name].map(Step::Attribute),
                format!("`backup.{name}` is not valid"),
                detail,
            ));
        };
        if let Some(zone) = backup.timezone.known() {
            if let Some(advice) = zone_advice(zone) {
                refuse("timezone", &format!("It is {zone:?}. {advice}"));
            } else if !backup.at.is_set() {
                refuse(
                    "timezone",
                    "It only applies to `at`. Add `at`, or remove `timezone`.",
                );
            }
        }
        backup.at.optional(|text| {
            let day = DAY.as_secs();
            if every.is_some_and(|every| !every.is_multiple_of(day) && !day.is_multiple_of(every)) {
                refuse("every", "With `at`, it must divide a day or be whole days, such as \"6h\", \"24h\" or \"168h\".");
            }
            let minutes = minutes(text);
            if minutes.is_none() {
                refuse("at", &format!("It is {text:?}. Expected a time from \"00:00\" to \"23:59\"."));
            }
            Some(Self { minutes: minutes?, timezone: backup.timezone.optional(Some)?.map_or("UTC", String::as_str).to_owned() })
        })
    }

    /// Returns when the backup after the one at `last` is due.
    pub fn next(&self, last: Moment, every: Duration, in_zone: InZone) -> Moment {
        let offset = |at: Moment| in_zone(at, &self.timezone).map_or(0, |local| local.0 - at.0);
        let period = Moment(0).plus(every.min(DAY)).0.max(1);
        let local = last.plus(every.saturating_sub(DAY)).0 + offset(last);
        let due = local + period - (local - self.minutes * 60_000).rem_euclid(period);
        // Daylight saving time may begin or end before the backup is due.
        let guess = Moment(due - offset(last));
        let corrected = Moment(due - offset(guess));
        if every >= DAY && offset(corrected) == offset(guess) {
            corrected
        } else {
            guess
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3_600_000;

    /// One hour ahead of UTC, and two hours from 01:00 UTC on day 10.
    fn in_zone(at: Moment, _: &str) -> Option<Moment> {
        Some(Moment(
            at.0 + if at.0 < 241 * HOUR { HOUR } else { 2 * HOUR },
        ))
    }

    #[test]
    fn backups_keep_their_time_of_day() {
        // All in hours. `last` and `next` are in UTC.
        for (at, every, last, next) in [
            (4, 24, 3, 27),
            (4, 24, 20, 27),
            (4, 6, 4, 9),
            (4, 168, 3, 171),
            (4, 24, 219, 242),
            (4, 168, 171, 338),
            // The clocks skip 02:00 on that day.
            (2, 24, 217, 241),
            (2, 24, 241, 264),
        ] {
            let time = TimeOfDay {
                minutes: at * 60,
                timezone: String::new(),
            };
            let found = time.next(
                Moment(last * HOUR),
                Duration::from_secs(every * 3600),
                in_zone,
            );
            assert_eq!(found, Moment(next * HOUR), "{at} {every} {last}");
        }
    }
}
