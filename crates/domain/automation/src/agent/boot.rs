//! Finds the workloads that the agent, rather than Incus's autostart, starts after their member boots.
//!
//! A boot doesn't count as a crash. As if Incus had started them, these workloads need no rollout, record or trial. If
//! a start fails, a rollout takes over and reports the cause.

use domain_fleet::observation::{Observation, Workload};
use domain_fleet::store::rollout_record::StopCause;
use domain_fleet::store::{AppRecord, Progress};
use domain_spec::value::moment::Moment;
use domain_workloads::rollout::Inputs;
use domain_workloads::rollout::policy::{Limits, Policy, Scope};
use domain_workloads::rollout::slot::{self, Slot};

use super::Agent;

impl Agent {
    /// Returns the workloads that ran until their member went down, and need only a start.
    pub(super) fn booted<'a>(
        &self,
        record: &AppRecord,
        observation: &'a Observation,
    ) -> Vec<&'a Workload> {
        // An app that mounts a share or uses another app's network needs more steps than a plain start.
        let is_plain = record.progress() == Progress::Done
            && !record.must_stay_off()
            && record.network_of().is_none()
            && record.spec().is_some_and(|spec| !spec.has_shares());
        let has_booted = |one: &&Workload| {
            let heard = self.stops.of(one, record.revision());
            let stop = record.rollout_record.stop_of(one).or(heard.as_ref());
            let mut others = observation
                .workloads
                .iter()
                .filter(|other| other.name != one.name);
            observation.missed_autostart.contains(&one.name)
                && observation.started_by_agent.contains(&one.name)
                && stop.is_none_or(|stop| stop.by == StopCause::Itself)
                && !one.released
                && !record.rollout_record.is_pending_delete(one)
                && !one
                    .member
                    .iter()
                    .any(|member| record.stale_members.contains(member))
                && others.all(|other| other.place != one.place)
        };
        let workloads = observation.workloads.iter().filter(|_| is_plain);
        workloads.filter(has_booted).collect()
    }
}

/// Returns the names of the `booted` workloads that a rollout would start now.
pub(super) fn due(
    record: &AppRecord,
    observation: &Observation,
    booted: &[&Workload],
    limits: &Limits,
    now: Moment,
) -> Vec<String> {
    let Some(spec) = record.spec().filter(|_| !booted.is_empty()) else {
        return Vec::new();
    };
    let (rollout_record, scope) = (record.current_record(), Scope::Declared);
    let inputs = Inputs::new(spec, observation, &rollout_record, now)
        .with_policy(Policy::Agent { scope, limits });
    let start = |(_, slot)| match slot {
        Slot::Stopped {
            workload,
            served: true,
        } if booted.contains(&workload) => Some(workload.name.clone()),
        _ => None,
    };
    slot::all(&inputs).into_iter().filter_map(start).collect()
}
