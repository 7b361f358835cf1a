//! Stores the failure and the status of a finished rollout in the fleet project.

use domain_fleet::store::Progress;
use domain_fleet::store::status::AppStatus;
use domain_spec::app::secret::{Secrets, redact};
use domain_spec::value::moment::Moment;
use domain_workloads::rollout::phase::Phase;
use domain_workloads::rollout::policy::Scope;

use super::Rollout;
use crate::clock;
use crate::cluster::Cluster;
use crate::error::{Error, RolloutError};
use crate::rollout::failed_output;
use crate::store::{AppRecord, note};

impl Rollout<'_> {
    /// Records that the rollout has failed. Without this record, the agent would assume an interruption and resume.
    pub(super) async fn record_failure(&mut self, error: &Error) {
        let is_agent = self.context.agent().is_some();
        let has_agent = self
            .found
            .resume_info()
            .is_some_and(|resume_info| resume_info.agent.is_some());
        let is_final = match error {
            // Ctrl-C fails the rollout only in a fleet without an agent. With one, the provider puts the app on hold.
            Error::Stopped { .. } => !is_agent && !has_agent,
            // An apply records these errors as a failure. The agent retries instead, as offline members may return.
            Error::TimedOut { .. }
            | Error::Rollout(RolloutError::NoMember { .. })
            | Error::Rollout(RolloutError::Irreplaceable { .. }) => !is_agent,
            error => !(error.is_overtaken() || error.is_unanswered() || error.is_unavailable()),
        };
        let mut rollout_record = self.rollout_record.clone();
        // Clear the planned relocations, so that the agent doesn't retry a failed attempt to spread the app across
        // members.
        rollout_record.relocations.clear();
        if self.scope == Scope::Declared && self.found.progress() != Progress::Done {
            rollout_record.record_failed_attempt(&reason(error, [&self.secrets]), clock::now());
        }
        if is_final && rollout_record != self.rollout_record {
            // Ignore a failed write, so that the caller reports the rollout's own error.
            let _ = self.record(rollout_record).await;
        }
    }
}

/// Stores `error` in the app's status. If there is no error, deletes the status.
pub(crate) async fn write_status(
    cluster: &Cluster,
    app: &str,
    found: &AppRecord,
    error: Option<&Error>,
    next_attempt: Option<Moment>,
) {
    let Some(error) = error else {
        if found.status.is_some() {
            note::status(cluster, app, None).await;
        }
        failed_output::delete(cluster, app, found).await;
        return;
    };
    let phase = match error {
        Error::Rollout(RolloutError::RolloutFailed { .. }) => Phase::Reverted.as_str(),
        Error::Stopped { phase, .. } | Error::TimedOut { phase, .. } => phase,
        error if error.is_overtaken() || error.is_unanswered() => return,
        _ => Phase::Degraded.as_str(),
    };
    let reason = reason(error, found.secrets.values().flatten());
    let status = AppStatus {
        next_attempt,
        ..AppStatus::new(found.revision(), phase, Some(&reason), clock::now())
    };
    tracing::warn!("revision {} has failed: {reason}", found.revision());
    note::status(cluster, app, Some(&status)).await;
}

fn reason<'a>(error: &Error, secrets: impl IntoIterator<Item = &'a Secrets>) -> String {
    match error {
        Error::Rollout(RolloutError::RolloutFailed { failure, .. }) => {
            format!("{}: {}", failure.candidate, failure.record.error)
        }
        other => secrets
            .into_iter()
            .fold(other.describe(), |text, secrets| redact(&text, secrets)),
    }
}
