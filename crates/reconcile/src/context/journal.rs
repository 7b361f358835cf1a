//! The log of everything that changes apps: what was decided, each step, and what came of it.
//!
//! Every loop writes through this file, so that a daemon and an apply can be followed in the same words. Secrets are hidden.

use core::time::Duration;

use domain::app::rollout::{Decision, Next};
use domain::app::spec::secret::{Secrets, redact};

use crate::error::Error;

/// Logs a decision. A decision to wait matters only for debugging.
pub(crate) fn log_decision(decision: &Decision) {
    let steps: Vec<String> = decision.steps.iter().map(ToString::to_string).collect();
    let next = match &decision.next {
        Next::Again => "look again".to_owned(),
        Next::Wait(time) => format!("wait {}", domain::value::duration::format(*time)),
        Next::Converged => "done".to_owned(),
        Next::Failed(_) => "the rollout has failed".to_owned(),
        Next::Conflict(conflict) => format!("the name {} is taken", conflict.name),
        Next::NoAddress(workload) => format!("{workload} has no address"),
        Next::NoMember(cause) => cause.to_string(),
        Next::OutOfReach(_) => "workloads are out of reach".to_owned(),
    };
    let steps = steps.join(", ");
    tracing::debug!("decided: [{steps}], then {next}");
}

/// A step that has ended.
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
