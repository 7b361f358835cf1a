//! Decides what `homelabctl doctor` reports: the faults that make a later apply, reboot or restore fail.
//! `homelabctl status` reports what is wrong now.

mod certificates;
mod machines;
mod network;
mod storage;
#[cfg(test)]
mod tests;
mod versions;

use std::collections::BTreeMap;

use domain_fleet::facts::Facts;
use domain_fleet::report::{Finding, Report};
use domain_fleet::store::Fleet;
use domain_spec::value::issue::Issue;
use domain_spec::value::moment::Moment;

pub use certificates::{Certificate, CertificateKind};
pub use machines::{ClockReading, IncusOs, Machine};
pub use network::{ManagedBridge, SilentEndpoint};

/// The data that the checks need in addition to the fleet and the preflight's facts.
#[derive(Debug, Default)]
pub struct Observation {
    /// The members that answer, or the only server.
    pub machines: Vec<Machine>,
    /// The read error of each remaining member, by name.
    pub unreadable: BTreeMap<String, String>,
    pub bridges: Vec<ManagedBridge>,
    /// The endpoints that accept no connection, by app.
    pub silent_endpoints: BTreeMap<String, SilentEndpoint>,
    /// Whether a workload has the start hook that opens Docker's firewall.
    pub opens_docker: bool,
    pub certificates: Vec<Certificate>,
    /// The warnings that a plan would show about the server and the projects.
    pub warnings: Vec<Issue>,
    /// The number of problems in `homelabctl status`.
    pub current_problems: usize,
    /// Whether the project of `doctor --try` exists.
    pub has_self_test: bool,
    /// The version of OpenTofu on this computer.
    pub tofu_version: Option<String>,
    pub at: Moment,
}

pub fn report(observation: &Observation, fleet: &Fleet, facts: &Facts) -> Report {
    let mut report = Report::default();
    if observation.current_problems > 0 {
        report.problems.push(Finding::new(
            "The fleet is not as declared",
            "Run `homelabctl status`, which lists the problems.",
        ));
    }
    if facts.project_config.is_none() {
        let name = &facts.project;
        report.problems.push(Finding::new(
            format!("The project {name} does not exist"),
            format!("Run `incus project create {name}`, or correct `project`."),
        ));
    }
    report.problems.extend(observation.has_self_test.then(|| {
        Finding::new(
            "The throw-away apps of `homelabctl doctor --try` still exist",
            "Unless that command is still running, run `homelabctl doctor --clean-up`.",
        )
    }));
    versions::check(observation, fleet, facts, &mut report);
    machines::check(observation, facts, &mut report);
    storage::check(observation, fleet, facts, &mut report);
    network::check(observation, fleet, facts, &mut report);
    report.problems.extend(
        observation
            .certificates
            .iter()
            .filter_map(|one| one.check(observation.at)),
    );
    report
        .problems
        .extend(observation.warnings.iter().cloned().map(finding));
    report
}

fn finding(issue: Issue) -> Finding {
    Finding::new(issue.summary, issue.detail)
}
