//! Describes the workloads and endpoints that the agents have found unhealthy, or could not check.

use domain_fleet::health::{Subject, Verdict};
use domain_fleet::observation::{Observation, Workload};
use domain_fleet::report::Finding;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::{AppSpec, Check, OnFailure};
use domain_spec::value::moment::Moment;
use domain_workloads::service::bridge;

/// Returns one problem for each failing workload. `is_repaired` says whether an agent acts on the app.
pub fn problems(spec: &AppSpec, observation: &Observation, is_repaired: bool) -> Vec<Finding> {
    let problem = |workload: &Workload| {
        let (subject, condition) = observation.health.failure(&workload.name)?;
        let (app, name, at) = (&spec.name, &workload.name, workload.name_and_member());
        let (kind, logs) = (
            kind(&spec.health.check),
            format!("`homelabctl logs {app}` shows its output."),
        );
        let (summary, help) = match (subject, condition.verdict) {
            (_, Verdict::Starting) => (
                format!("Workload {at} has restarted, and doesn't answer yet"),
                format!("Wait for it to start. {logs}"),
            ),
            (Subject::Check, _) => (
                format!("Workload {at} is unhealthy: its {kind} check fails"),
                if is_repaired && spec.health.on_failure == OnFailure::Restart {
                    format!("The agent restarts the workload. {logs}")
                } else {
                    format!(
                        "{logs} To restart it, run `homelabctl restart {app}` or `incus restart {name}`."
                    )
                },
            ),
            (Subject::Endpoint, _) => (
                format!("The endpoint of workload {at} doesn't answer"),
                format!(
                    "Check that the program listens on the ports of `service`, and that no firewall drops forwarded packets. {}",
                    bridge::FIREWALL_ADVICE
                ),
            ),
        };
        Some(Finding {
            reason: Some(condition.reason.clone()),
            ..Finding::new(summary, help).since(condition.since)
        })
    };
    observation.workloads.iter().filter_map(problem).collect()
}

/// Returns the notes about recent restarts, and one note if an agent can't check a workload.
pub(super) fn notes(
    observation: &Observation,
    rollout_record: &RolloutRecord,
    now: Moment,
) -> Vec<Finding> {
    let restarted = observation.workloads.iter().filter_map(|workload| {
        let restarts = rollout_record.recent_restarts(workload, now)?;
        let times = match restarts.count {
            1 => "once".to_owned(),
            count => format!("{count} times"),
        };
        let summary = format!(
            "The agent has restarted workload {} {times}, because its check failed",
            workload.name
        );
        Some(
            Finding::new(summary, "The pause before a restart grows with each one.")
                .since(restarts.at),
        )
    });
    let mut conditions = observation
        .health
        .checks
        .iter()
        .chain(&observation.health.endpoints);
    let unknown = conditions.find(|(_, one)| one.verdict == Verdict::Unknown).map(|(name, condition)| Finding {
        reason: Some(condition.reason.clone()),
        ..Finding::new(
            format!("The health of workload {name} is unknown"),
            "The agent of its member can't reach it. The agent moves no traffic and restarts nothing for that reason.",
        )
        .since(condition.since)
    });
    restarted.chain(unknown).collect()
}

fn kind(check: &Check) -> &'static str {
    match check {
        Check::Running {} => "running",
        Check::Exec { .. } => "exec",
        Check::Image {} => "image",
        Check::Http { .. } => "http",
        Check::Tcp { .. } => "tcp",
        Check::HeartbeatFile { .. } => "heartbeat_file",
    }
}
