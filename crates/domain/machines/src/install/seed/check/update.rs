//! Validates a seed's update settings. IncusOS accepts some invalid values and then never updates.

use core::time::Duration;

use domain_spec::value::calendar::DAYS;
use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, Step};
use domain_spec::value::{duration, name};

use super::attribute_path;
use crate::install::seed::declared::{DeclaredUpdate, DeclaredWindow};
use crate::install::seed::secret::quoted;

pub(super) fn check(update: &DeclaredUpdate, issues: &mut Vec<Issue>) {
    if let Given::Known(channel) = &update.channel
        && name::check_label(channel).is_err()
    {
        issues.push(Issue::new(
            attribute_path(&["update", "channel"]),
            "The update channel is not valid",
            format!(
                "The channel is {}. Expected a name in lower case, such as \"stable\" or \"testing\".",
                quoted(channel)
            ),
        ));
    }
    if let Given::Known(text) = &update.check_frequency {
        check_frequency(text, issues);
    }
    let windows = update.maintenance_windows.known().into_iter().flatten();
    for (index, window) in windows.enumerate() {
        check_window(index, window, issues);
    }
}

/// Accepts "never" or a duration. The IncusOS documentation also lists "3h 30m", but that doesn't work.
fn check_frequency(text: &str, issues: &mut Vec<Issue>) {
    let reason = match duration::parse(text) {
        _ if text == "never" => return,
        Ok(length) if length > Duration::ZERO => return,
        Ok(_) => "is zero; \"never\" turns the checks off".to_owned(),
        Err(error) => error.to_string(),
    };
    issues.push(Issue::new(
        attribute_path(&["update", "check_frequency"]),
        "The check frequency of the updates is not valid",
        format!(
            "The text is {}: it {reason}. Expected \"never\" or a duration such as \"6h\" or \"1d\".",
            quoted(text)
        ),
    ));
}

fn check_window(index: usize, window: &DeclaredWindow, issues: &mut Vec<Issue>) {
    let path = |name| {
        let mut path = attribute_path(&["update", "maintenance_windows"]);
        path.extend([Step::Index(index), Step::Attribute(name)]);
        path
    };
    check_days(window, &path, issues);
    for (name, given, last) in [
        ("start_hour", &window.start_hour, 23),
        ("start_minute", &window.start_minute, 59),
        ("end_hour", &window.end_hour, 23),
        ("end_minute", &window.end_minute, 59),
    ] {
        if let Given::Known(number) = given
            && *number > last
        {
            issues.push(Issue::new(
                path(name),
                "The time of a maintenance window is not valid",
                format!("It is {number}. Expected 0 to {last}."),
            ));
        }
    }
    check_order(window, &path, issues);
}

fn check_days(
    window: &DeclaredWindow,
    path: &impl Fn(&'static str) -> Vec<Step>,
    issues: &mut Vec<Issue>,
) {
    let days = [
        ("start_day_of_week", &window.start_day_of_week),
        ("end_day_of_week", &window.end_day_of_week),
    ];
    for (name, given) in days {
        if let Given::Known(day) = given
            && !DAYS.contains(&day.as_str())
        {
            issues.push(Issue::new(
                path(name),
                "A maintenance window has a day that IncusOS does not know",
                format!(
                    "The day is {}. Expected one of {}.",
                    quoted(day),
                    DAYS.join(", ")
                ),
            ));
        }
    }
    for ((name, given), (other_name, other)) in [(days[0], days[1]), (days[1], days[0])] {
        if *given == Given::Absent && other.known().is_some() {
            issues.push(Issue::new(
                path(name),
                "A maintenance window sets only one of its two days",
                format!("{other_name} is set and {name} is not. Set both. For a daily window, set neither."),
            ));
        }
    }
}

/// Checks that a maintenance window that starts and ends on the same weekday ends after its start, as IncusOS requires.
/// A window without weekdays may span midnight. A window of zero length is refused, because it would block all updates.
fn check_order(
    window: &DeclaredWindow,
    path: &impl Fn(&'static str) -> Vec<Step>,
    issues: &mut Vec<Issue>,
) {
    let days = (&window.start_day_of_week, &window.end_day_of_week);
    let on_one_day = match days {
        (Given::Known(start), Given::Known(end)) => start == end,
        _ => false,
    };
    let on_every_day = days == (&Given::Absent, &Given::Absent);
    let minutes = |hour: &Given<u64>, minute: &Given<u64>| {
        let number = |given: &Given<u64>| match given {
            Given::Absent => Some(0),
            Given::Unknown => None,
            // Cap the number so that the sum below can't overflow. The caller reports out-of-range values.
            Given::Known(number) => Some((*number).min(99)),
        };
        Some(number(hour)? * 60 + number(minute)?)
    };
    let start = minutes(&window.start_hour, &window.start_minute);
    let end = minutes(&window.end_hour, &window.end_minute);
    let (Some(start), Some(end)) = (start, end) else {
        return;
    };
    if on_one_day && end < start {
        issues.push(Issue::new(
            path("end_hour"),
            "A maintenance window ends before it starts",
            "start_day_of_week and end_day_of_week are the same day, and the end is earlier than the start. Set \
             end_day_of_week to the next day for a window over midnight, or remove both days for a window that repeats \
             every night.",
        ));
    } else if (on_one_day || on_every_day) && end == start {
        issues.push(Issue::new(
            path("end_hour"),
            "A maintenance window ends when it starts",
            "The start and the end are the same time. Set a later end, such as end_hour = 5.",
        ));
    }
}
