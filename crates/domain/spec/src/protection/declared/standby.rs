//! Validates `standby`, which schedules copies of the volumes to a second member for a failover. The checks that need
//! the cluster are in `domain_protection::admit`.

use core::time::Duration;

use serde::Deserialize;

use super::{at, interval, seconds};
use crate::protection::{Failover, Standby};
use crate::value::given::Given;
use crate::value::issue::Issue;
use crate::value::{duration, name};

/// The minimum of `every`. Only copies that don't freeze the workloads can be this frequent.
const MIN_INTERVAL: Duration = Duration::from_secs(10);
/// How long a workload can still acknowledge writes after the last contact with its member.
const LEASE_TAIL: Duration = Duration::from_secs(17);

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredStandby {
    pub every: Given<String>,
    pub member: Given<String>,
    pub failover: Given<String>,
    pub max_loss: Given<String>,
}

impl DeclaredStandby {
    pub(super) fn read(&self, home: Option<&String>, issues: &mut Vec<Issue>) -> Option<Standby> {
        let every = self
            .every
            .known()
            .and_then(|text| interval(at("standby", "every"), text, MIN_INTERVAL, issues));
        if let Some(member) = self.member.known() {
            issues.extend(name::issue(at("standby", "member"), "member", member));
            if Some(member) == home {
                let detail = format!(
                    "The data is on {member} already. Choose another member, or leave `standby.member` out."
                );
                issues.push(Issue::new(
                    at("standby", "member"),
                    "The standby needs a second member",
                    detail,
                ));
            }
        }
        let failover = self
            .failover
            .optional(|text| failover(text, issues))
            .map(Option::unwrap_or_default);
        let max_loss = self
            .max_loss
            .optional(|text| max_loss(text, failover, every, issues));
        Some(Standby {
            every_seconds: every?,
            member: self.member.optional(|member| Some(member.clone()))?,
            failover: failover?,
            max_loss_seconds: max_loss?,
        })
    }
}

fn failover(text: &str, issues: &mut Vec<Issue>) -> Option<Failover> {
    match text {
        "manual" => Some(Failover::Manual),
        "auto" => Some(Failover::Auto),
        _ => {
            issues.push(Issue::new(
                at("standby", "failover"),
                "The kind of failover is not valid",
                format!("It is {text:?}. Expected \"manual\" or \"auto\"."),
            ));
            None
        }
    }
}

/// Validates `max_loss`. `failover` and `every` are `None` if they are unknown or invalid.
fn max_loss(
    text: &str,
    failover: Option<Failover>,
    every: Option<u64>,
    issues: &mut Vec<Issue>,
) -> Option<u64> {
    let path = at("standby", "max_loss");
    let max_loss = seconds(path.clone(), text, issues)?;
    // Just before the next copy, the newest one is as old as `every`.
    let least = Duration::from_secs(every.unwrap_or_default()).saturating_add(LEASE_TAIL);
    if failover == Some(Failover::Manual) {
        issues.push(Issue::new(
            path,
            "`max_loss` needs an automatic failover",
            "It limits only what the agents decide without you. Add `failover = \"auto\"`, or remove `max_loss`.",
        ));
    } else if max_loss < least.as_secs() {
        issues.push(Issue::new(
            path,
            "`max_loss` is too short",
            format!(
                "It is {text:?}. A failover can lose the time between two copies, and {} more until the old workload is cut \
                 off. Set at least {:?}, and add the time that a copy takes.",
                duration::format(LEASE_TAIL),
                duration::format(least)
            ),
        ));
    }
    Some(max_loss)
}
