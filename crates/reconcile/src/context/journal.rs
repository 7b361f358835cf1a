//! Logs decisions and step results in one format for the agent and the provider. Redacts secrets.

use core::time::Duration;

use domain_spec::app::secret::{Secrets, redact};
use domain_workloads::rollout::{Decision, Next};

use crate::error::Error;

/// Logs a decision at debug level.
pub(crate) fn log_decision(decision: &Decision) {
    let steps: Vec<String> = decision.steps.iter().map(ToString::to_string).collect();
    let next = match &decision.next {
        Next::Again => "run another pass".to_owned(),
        Next::Wait(time) => format!("wait {}", domain_spec::value::duration::format(*time)),
        Next::Converged => "done".to_owned(),
        Next::Failed(_) => "the rollout has failed".to_owned(),
        Next::Conflict(conflict) => format!("the name {} is taken", conflict.name),
        Next::NoAddress(workload) => format!("{workload} has no address"),
        Next::NoMember(cause) => cause.to_string(),
        Next::OutOfReach(_) => "workloads are on unreachable members".to_owned(),
    };
    let steps = steps.join(", ");
    tracing::debug!("decided: [{steps}], then {next}");
}

/// Logs the result and duration of a step.
pub(crate) fn log_step<T>(
    step: &str,
    took: Duration,
    result: &Result<T, Error>,
    secrets: &Secrets,
) {
    let took = took.as_millis();
    match result {
        Ok(_) => tracing::info!("{step}: done in {took} ms"),
        Err(error) => {
            let error = redact(&error.describe(), secrets);
            tracing::warn!("{step}: failed after {took} ms: {error}");
        }
    }
}
