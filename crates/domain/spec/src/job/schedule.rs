//! The schedule of a job. The crate `croner` parses it, and treats daylight saving time as Vixie cron does.

use core::cmp::Ordering;

use croner::parser::{CronParser, FixedTimeRule, Seconds, Year};
use croner::time::{day_of_year, days_in_month, days_in_year};
use croner::{
    CivilDate, CivilDateTime, CivilTime, Cron, CronDateTime, CronError, Resolution, Weekday,
};
use serde::{Deserialize, Serialize};

use crate::value::issue::{Issue, attribute};
use crate::value::moment::{InZone, Moment};

const DAY: i64 = 24 * 60 * 60;
const MAX_LENGTH: usize = 200;
const FIELDS: [(&str, &str); 5] = [
    ("minute", "0 to 59"),
    ("hour", "0 to 23"),
    ("day", "1 to 31"),
    ("month", "1 to 12"),
    ("weekday", "0 to 7"),
];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Schedule {
    pub cron: String,
    /// A zone of the IANA database.
    pub timezone: String,
    /// When an apply set this schedule, by the cluster's clock. The job doesn't run for scheduled times before that.
    pub since: Moment,
}

impl Schedule {
    /// Validates a cron expression. The error says why it is invalid.
    pub fn check(cron: &str) -> Result<(), String> {
        if cron.len() > MAX_LENGTH {
            return Err(format!("It is longer than {MAX_LENGTH} characters"));
        }
        let start = LocalTime {
            seconds: 0,
            zone: "",
            in_zone: |at, _| Some(at),
        };
        let parsed = parse(cron).map_err(|_| format!("It is {cron:?}{}", bad_field(cron)))?;
        match parsed.find_next_occurrence(&start, false) {
            Ok(_) => Ok(()),
            Err(_) => Err(format!("It is {cron:?}, and no day matches that")),
        }
    }

    /// Warns if `cron` selects different days here than in Vixie cron. Vixie cron requires both the day and the weekday
    /// to match if either begins with a star. `croner` requires that only for a bare star.
    pub fn warning(cron: &str) -> Option<Issue> {
        let [minute, hour, day, month, weekday] = Vec::from_iter(cron.split_whitespace())[..]
        else {
            return None;
        };
        let is_open = |field: &str| matches!(field.split(',').next(), Some("*" | "?"));
        let either = |test: fn(&str) -> bool| test(day) || test(weekday);
        let differs = either(|field| field.starts_with("*/"))
            && !either(is_open)
            && !weekday.starts_with('+');
        (differs && parse(cron).is_ok()).then(|| {
            let (days, weekdays) = (day.replace('*', "1-31"), weekday.replace('*', "0-7"));
            Issue::new(
                attribute("schedule"),
                format!("The schedule {cron:?} runs on more days than in a crontab"),
                format!(
                    "The job runs when the day or the weekday matches. In a crontab both must match, because one of them \
                     begins with a star.\n\nTo require both, write \"{minute} {hour} {day} {month} +{weekday}\". To keep the \
                     days and end this warning, write \"{minute} {hour} {days} {month} {weekdays}\"."
                ),
            )
        })
    }

    /// Warns about a schedule such as `* 3 * * *`, which runs every minute of the chosen hours. The user usually means
    /// once in each of those hours.
    pub fn every_minute_warning(cron: &str) -> Option<Issue> {
        let ["*", hour, day, month, weekday] = Vec::from_iter(cron.split_whitespace())[..] else {
            return None;
        };
        let digits = hour.split(|letter: char| !letter.is_ascii_digit()).next();
        let first = digits
            .and_then(|digits| digits.parse::<u8>().ok())
            .unwrap_or(0);
        (hour != "*" && parse(cron).is_ok()).then(|| {
            let rest = format!("{hour} {day} {month} {weekday}");
            Issue::new(
                attribute("schedule"),
                format!("The schedule {cron:?} runs 60 times in each of its hours"),
                format!(
                    "The job runs at {first:02}:00, {first:02}:01, {first:02}:02 and so on, until {first:02}:59.\n\nTo run it once, \
                     write \"0 {rest}\". To keep the times and end this warning, write \"0-59 {rest}\"."
                ),
            )
        })
    }

    /// Returns the first time of the schedule after `at`.
    pub fn next_after(&self, at: Moment, in_zone: InZone) -> Option<Moment> {
        let start = LocalTime {
            seconds: at.0.div_euclid(1000),
            zone: &self.timezone,
            in_zone,
        };
        let next = parse(&self.cron).ok()?.find_next_occurrence(&start, false);
        Some(Moment(next.ok()?.seconds * 1000))
    }
}

/// Returns the end of an error message, which names the first invalid field of `cron`. Empty if no single field is at
/// fault.
fn bad_field(cron: &str) -> String {
    let fields = Vec::from_iter(cron.split_whitespace());
    let is_bad = |index: &usize| {
        let mut alone = ["*"; FIELDS.len()];
        alone[*index] = fields[*index];
        parse(&alone.join(" ")).is_err()
    };
    let count = if fields.len() == FIELDS.len() {
        fields.len()
    } else {
        0
    };
    (0..count).find(is_bad).map_or_else(String::new, |index| {
        let (name, range) = FIELDS[index];
        format!(", and {:?} is no {name} from {range}", fields[index])
    })
}

fn parse(cron: &str) -> Result<Cron, CronError> {
    let parser = CronParser::builder()
        .seconds(Seconds::Disallowed)
        .year(Year::Disallowed)
        .fixed_time_rule(FixedTimeRule::NoWildcard);
    parser.build().parse(cron)
}

/// A moment in a time zone, for `croner`. This crate has no time zone data, so the caller supplies `in_zone`.
#[derive(Clone, Copy)]
struct LocalTime<'a> {
    /// Since 1970-01-01 UTC.
    seconds: i64,
    zone: &'a str,
    in_zone: InZone,
}

impl LocalTime<'_> {
    /// Returns how many seconds the zone is ahead of UTC at a moment.
    fn offset_at(&self, seconds: i64) -> i64 {
        let local = (self.in_zone)(Moment(seconds * 1000), self.zone);
        local.map_or(0, |local| local.0 / 1000 - seconds)
    }

    /// Returns the local days since 1970, and the seconds of that day.
    fn day_and_time(&self) -> (u32, u32) {
        let local = (self.seconds + self.offset_at(self.seconds)).max(0);
        let narrow = |number| u32::try_from(number).unwrap_or_default();
        (narrow(local / DAY), narrow(local % DAY))
    }
}

impl CronDateTime for LocalTime<'_> {
    fn to_civil(&self) -> CivilDateTime {
        let ((mut days, time), mut year, mut month) = (self.day_and_time(), 1970, 1);
        while days >= days_in_year(year) {
            (days, year) = (days - days_in_year(year), year + 1);
        }
        while days >= days_in_month(year, month) {
            (days, month) = (days - days_in_month(year, month), month + 1);
        }
        CivilDateTime::new(
            CivilDate::from_parts_unchecked(year, month, days + 1),
            CivilTime::from_parts_unchecked(time / 3600, time / 60 % 60, time % 60),
        )
    }

    fn civil_weekday(&self) -> Weekday {
        // 1970 began with a Thursday.
        Weekday::from_days_from_sunday((self.day_and_time().0 + 4) % 7)
    }

    fn resolve_civil(&self, civil: CivilDateTime) -> Result<Resolution<Self>, CronError> {
        let years: u32 = (1970..civil.year()).map(days_in_year).sum();
        let days = years + day_of_year(civil.year(), civil.month(), civil.day()) - 1;
        let time = civil.hour() * 3600 + civil.minute() * 60 + civil.second();
        let local = i64::from(days) * DAY + i64::from(time);
        // Try the UTC offsets of a day earlier and a day later. That suffices, because no zone changes its offset twice
        // within two days.
        let [before, after] = [local - DAY, local + DAY].map(|near| {
            let offset = self.offset_at(near);
            let seconds = local - offset;
            (self.offset_at(seconds) == offset).then_some(Self { seconds, ..*self })
        });
        Ok(match (before, after) {
            (Some(first), Some(second)) if first.seconds != second.seconds => {
                Resolution::Ambiguous(first, second)
            }
            (Some(only), _) | (None, Some(only)) => Resolution::Single(only),
            (None, None) => Resolution::Gap,
        })
    }

    fn checked_add_seconds(&self, seconds: i64) -> Option<Self> {
        let seconds = self.seconds.checked_add(seconds)?;
        Some(Self { seconds, ..*self })
    }

    fn cmp_instant(&self, other: &Self) -> Ordering {
        self.seconds.cmp(&other.seconds)
    }
}
