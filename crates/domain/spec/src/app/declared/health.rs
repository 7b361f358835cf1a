//! Validates `health` and fills in its defaults.

use core::time::Duration;

use super::{DeclaredHealth, check, check_address};
use crate::app::health::MIN_INTERVAL;
use crate::app::{AppType, HEALTHY_DEADLINE, Health, MIN_HEALTHY_TIME, OnFailure};
use crate::value::duration;
use crate::value::given::Given;
use crate::value::issue::{Issue, Step};

/// The maximum value of `interval`.
const MAX_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);

pub fn read(
    given: &Given<DeclaredHealth>,
    r#type: Option<AppType>,
    issues: &mut Vec<Issue>,
) -> Option<Health> {
    let absent = DeclaredHealth::default();
    let health = match given {
        Given::Absent => &absent,
        Given::Unknown => return None,
        Given::Known(health) => health,
    };
    let check = check::read(&health.check, issues);
    let min_healthy_time = read_duration(
        &health.min_healthy_time,
        MIN_HEALTHY_TIME,
        &["health", "min_healthy_time"],
        issues,
    );
    let healthy_deadline = read_duration(
        &health.healthy_deadline,
        HEALTHY_DEADLINE,
        &["health", "healthy_deadline"],
        issues,
    );
    if let (Some(min), Some(deadline)) = (min_healthy_time, healthy_deadline)
        && min >= deadline
    {
        issues.push(Issue::new(
            vec![Step::Attribute("health"), Step::Attribute("min_healthy_time")],
            "The health deadline is too short",
            format!(
                "`min_healthy_time` is {}, `healthy_deadline` is {}. The deadline must be longer. Raise \
                 `healthy_deadline`, or lower `min_healthy_time`.",
                duration::format(min),
                duration::format(deadline)
            ),
        ));
    }
    let interval = read_interval(&health.interval, issues);
    let on_failure = read_on_failure(&health.on_failure, issues);
    for (name, given) in [
        ("interval", &health.interval),
        ("on_failure", &health.on_failure),
    ] {
        if r#type == Some(AppType::Agent) && *given != Given::Absent {
            issues.push(Issue::new(
                attribute_path(&["health", name]),
                format!("The agent app has no `health.{name}`"),
                "The agents check other apps, and Incus restarts an agent that ends. Set the attribute on the app that it is for.",
            ));
        }
    }
    let address = check_address::read(&health.address, check.as_ref(), issues);
    Some(Health {
        address: address?,
        is_implied: false,
        // The flag means nothing to a device, which has no type, or to an agent, whose upgrade always takes the whole
        // time. Their earlier releases couldn't read it.
        is_time_declared: min_healthy_time == Some(MIN_HEALTHY_TIME)
            && health.min_healthy_time != Given::Absent
            && r#type.is_some_and(|r#type| r#type != AppType::Agent),
        interval: interval?,
        on_failure: on_failure?,
        check: check?,
        min_healthy_time: min_healthy_time?,
        healthy_deadline: healthy_deadline?,
    })
}

/// Returns the interval in milliseconds, or `Some(None)` if it is unset.
fn read_interval(given: &Given<String>, issues: &mut Vec<Issue>) -> Option<Option<u64>> {
    let path = ["health", "interval"];
    let interval = read_duration(given, MIN_INTERVAL, &path, issues)?;
    if !(MIN_INTERVAL..=MAX_INTERVAL).contains(&interval) {
        issues.push(Issue::new(
            attribute_path(&path),
            "The health interval is out of range",
            format!(
                "`interval` is {}. Choose a time from `1s` to `24h`.",
                duration::format(interval)
            ),
        ));
    }
    Some(
        u64::try_from(interval.as_millis())
            .ok()
            .filter(|_| *given != Given::Absent),
    )
}

fn read_on_failure(given: &Given<String>, issues: &mut Vec<Issue>) -> Option<OnFailure> {
    match given {
        Given::Absent => Some(OnFailure::Report),
        Given::Unknown => None,
        Given::Known(text) if text == "report" => Some(OnFailure::Report),
        Given::Known(text) if text == "restart" => Some(OnFailure::Restart),
        Given::Known(text) => {
            issues.push(Issue::new(
                attribute_path(&["health", "on_failure"]),
                "The reaction to a failed health check is unknown",
                format!("`on_failure` is {text:?}. Write \"report\" or \"restart\"."),
            ));
            None
        }
    }
}

/// Reads a duration and truncates it to milliseconds, as it is stored. Otherwise a third of a second would differ from
/// the stored value in every plan.
pub(super) fn read_duration(
    given: &Given<String>,
    default: Duration,
    path: &[&'static str],
    issues: &mut Vec<Issue>,
) -> Option<Duration> {
    match given {
        Given::Absent => Some(default),
        Given::Unknown => None,
        Given::Known(text) => match duration::parse_at(attribute_path(path), text) {
            Ok(duration) => Some(Duration::from_millis(
                u64::try_from(duration.as_millis()).unwrap_or(u64::MAX),
            )),
            Err(issue) => {
                issues.push(issue);
                None
            }
        },
    }
}

pub fn attribute_path(path: &[&'static str]) -> Vec<Step> {
    path.iter().map(|name| Step::Attribute(name)).collect()
}
