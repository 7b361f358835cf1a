//! Validates `health` and fills in its defaults.

use core::time::Duration;

use super::{DeclaredHealth, check};
use crate::app::spec::{HEALTHY_DEADLINE, Health, MIN_HEALTHY_TIME};
use crate::value::duration;
use crate::value::given::Given;
use crate::value::issue::{Issue, Step};

pub(super) fn read(given: &Given<DeclaredHealth>, issues: &mut Vec<Issue>) -> Option<Health> {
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
    Some(Health {
        check: check?,
        min_healthy_time: min_healthy_time?,
        healthy_deadline: healthy_deadline?,
    })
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

pub(super) fn attribute_path(path: &[&'static str]) -> Vec<Step> {
    path.iter().map(|name| Step::Attribute(name)).collect()
}
