//! The health of workloads after their rollout.
//!
//! Each agent checks the workloads and the endpoints on its own member. It lists those that don't pass in one config
//! key of its own instance, so the instance list shows the health of the whole fleet.

pub mod firewall;

use std::collections::BTreeMap;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::health::firewall::Firewall;
use crate::observation::{ListedInstance, Power, Status, Workload};

/// The config key in which an agent stores its [`HealthReport`] as JSON.
pub const REPORT_KEY: &str = "user.homelab-ops.health";

/// What an agent checks about a workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// The app's `health.check`.
    Check,
    /// The network forward that leads to the workload.
    Endpoint,
}

/// The state of a check that doesn't pass. The variants are ordered from the mildest to the worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase", from = "String")]
pub enum Verdict {
    /// The agent can't reach the workload, which may be healthy.
    Unknown,
    /// The workload answers, but its endpoint doesn't. The acting agent rewrites the network forward.
    Misrouted,
    /// The workload has restarted less than `healthy_deadline` ago, and has not passed since.
    Starting,
    /// The endpoint still doesn't answer after [`Verdict::Misrouted`].
    Blocked,
    Unhealthy,
}

impl From<String> for Verdict {
    /// A verdict of a later release counts as unknown.
    fn from(word: String) -> Self {
        match word.as_str() {
            "misrouted" => Self::Misrouted,
            "starting" => Self::Starting,
            "blocked" => Self::Blocked,
            "unhealthy" => Self::Unhealthy,
            _ => Self::Unknown,
        }
    }
}

/// A check that doesn't pass.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    pub verdict: Verdict,
    /// The time of the first result that led to the verdict, by the clock of the workload's member.
    pub since: Moment,
    pub reason: String,
    /// The [`run_of`] the workload. The condition is void after the next start or trial.
    pub run: String,
}

impl Condition {
    /// Whether the verdict shows that clients get no proper answer.
    pub fn is_failing(&self) -> bool {
        self.verdict >= Verdict::Starting
    }
}

/// Identifies a workload's last start and its last trial.
pub fn run_of(workload: &Workload) -> String {
    let stamp = workload.healthy_since.map_or(0, |since| since.0);
    format!("{} {stamp}", workload.started_at)
}

/// The checks that don't pass, by the name of the workload.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Conditions {
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub checks: BTreeMap<String, Condition>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub endpoints: BTreeMap<String, Condition>,
}

impl Conditions {
    /// Collects the valid conditions of `workloads`. If a member has two agents, the worse verdict counts.
    pub fn of(workloads: &[Workload], reports: &[HealthReport]) -> Self {
        let mut all = Self::default();
        let is_up = |one: &&Workload| {
            matches!(one.status, Status::Running | Status::Other | Status::Failed)
        };
        for workload in workloads.iter().filter(is_up) {
            for subject in [Subject::Check, Subject::Endpoint] {
                let here = reports
                    .iter()
                    .filter(|report| report.member == workload.member);
                let found =
                    here.filter_map(|report| report.conditions.get(subject, &workload.name));
                let worst = found
                    .filter(|one| one.run == run_of(workload))
                    .max_by_key(|one| one.verdict);
                all.set(subject, &workload.name, worst.cloned());
            }
        }
        all
    }

    pub fn get(&self, subject: Subject, workload: &str) -> Option<&Condition> {
        match subject {
            Subject::Check => self.checks.get(workload),
            Subject::Endpoint => self.endpoints.get(workload),
        }
    }

    /// Sets or removes a condition.
    pub fn set(&mut self, subject: Subject, workload: &str, condition: Option<Condition>) {
        let conditions = match subject {
            Subject::Check => &mut self.checks,
            Subject::Endpoint => &mut self.endpoints,
        };
        match condition {
            Some(condition) => conditions.insert(workload.to_owned(), condition),
            None => conditions.remove(workload),
        };
    }

    /// Returns the failing condition of a workload. If both fail, the check is the cause.
    pub fn failure(&self, workload: &str) -> Option<(Subject, &Condition)> {
        let failing = |subject| {
            Some((
                subject,
                self.get(subject, workload).filter(|one| one.is_failing())?,
            ))
        };
        failing(Subject::Check).or_else(|| failing(Subject::Endpoint))
    }

    pub fn has_failure(&self) -> bool {
        self.checks
            .values()
            .chain(self.endpoints.values())
            .any(Condition::is_failing)
    }
}

/// What one agent knows about its member. An agent without findings stores no report.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HealthReport {
    /// The name of the agent's instance. It exposes a report in a copy of that instance, which has the same config key
    /// but another name.
    pub agent: String,
    #[serde(skip)]
    pub member: Option<String>,
    #[serde(flatten)]
    pub conditions: Conditions,
    /// Why the agent can't answer for the addresses of apps.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lan_error: Option<String>,
    /// Why the agent can't serve the status page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub page_error: Option<String>,
    /// The member's firewall, if it isolates a stack or has lost rules.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub firewall: Option<Firewall>,
}

impl HealthReport {
    /// Whether a workload that has just started has not passed its check yet.
    pub fn has_starting(&self) -> bool {
        self.conditions
            .checks
            .values()
            .chain(self.conditions.endpoints.values())
            .any(|one| one.verdict == Verdict::Starting)
    }

    /// Returns the report of an instance, if the instance is a running agent that has one.
    pub fn read(instance: &ListedInstance) -> Option<Self> {
        let report: Self = serde_json::from_str(instance.config.as_ref()?.get(REPORT_KEY)?).ok()?;
        (instance.power == Power::Running && report.agent == instance.name).then(|| Self {
            member: instance.member.clone(),
            ..report
        })
    }

    /// Returns the value for [`REPORT_KEY`]. It is empty, which removes the key, if there are no findings.
    pub fn encode(&self) -> String {
        if self.conditions == Conditions::default()
            && self.lan_error.is_none()
            && self.page_error.is_none()
            && self.firewall.is_none()
        {
            return String::new();
        }
        serde_json::to_string(self).unwrap_or_default()
    }
}
