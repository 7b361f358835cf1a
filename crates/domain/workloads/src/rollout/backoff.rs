//! Decides whether and when to restart a candidate (a new workload on trial) that has exited.
//!
//! Many images exit while their database is not up, and rely on Docker to restart them. A rollout does the same while
//! the app has no other workload to fall back on: at its first start, after a move, and after a failover.

use core::time::Duration;

use domain_fleet::observation::Workload;
use domain_spec::app::oci::launcher;
use domain_spec::value::moment::Moment;

use super::Inputs;

/// The maximum delay between two starts. The delay begins at one second and doubles with each restart.
const MAX_PAUSE_SECONDS: u64 = 10;

impl Inputs<'_> {
    /// Returns when to restart an exited candidate, or `None` if the candidate counts as failed.
    pub(super) fn next_restart(&self, candidate: &Workload) -> Option<Moment> {
        let container = self.observation.containers.get(&candidate.name)?;
        let exit_code = self.memory.steps.exit_code(&candidate.name);
        if container.has_launcher && exit_code.is_some_and(launcher::means_no_program) {
            return None;
        }
        let is_fallback = |one: &Workload| {
            let is_older = one.place == candidate.place && one.name != candidate.name;
            one.status.is_reachable() && (is_older || !self.is_up_to_date(one))
        };
        if self.rollout_record.serves(candidate)
            || self.observation.workloads.iter().any(is_fallback)
        {
            return None;
        }
        let limit = self.spec.health.restart_time();
        let restarts = self
            .memory
            .steps
            .restarts
            .get(&candidate.name)
            .copied()
            .unwrap_or(0);
        let pauses = (0..=restarts).map(|count| 2_u64.saturating_pow(count).min(MAX_PAUSE_SECONDS));
        let began_at = self.trial_start(candidate);
        let due = began_at.plus(Duration::from_secs(pauses.sum()));
        (due.max(self.now) < began_at.plus(limit)).then_some(due)
    }

    /// Returns when a candidate's trial began, or the current time if the rollout record has no trial for it.
    pub(super) fn trial_start(&self, candidate: &Workload) -> Moment {
        self.rollout_record
            .trial_since(&candidate.place, candidate.generation)
            .unwrap_or(self.now)
    }
}
