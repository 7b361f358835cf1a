//! The read-only inputs from which a rollout decides its next steps.

use domain_fleet::observation::{Observation, Probe, Status, Workload};
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::AppSpec;
use domain_spec::value::moment::Moment;

use super::memory::Memory;
use super::policy::{Policy, Scope};

#[derive(Debug, Clone)]
pub struct Inputs<'a> {
    /// The desired state, from the user.
    pub spec: &'a AppSpec,
    /// The actual state, from Incus.
    pub observation: &'a Observation,
    /// The earlier decisions of all processes, from the fleet project.
    pub rollout_record: &'a RolloutRecord,
    /// The results of this process's own steps and health checks.
    pub memory: &'a Memory,
    /// The limits on what this process may change, such as an agent that may only repair.
    pub policy: Policy<'a>,
    pub now: Moment,
    /// The hash of `spec`. It is cached, because a decision compares it with the hash of every workload.
    pub(super) spec_hash: String,
    /// The hashes of the files that are reloaded in place, cached for the same reason.
    pub(super) file_hashes: String,
}

impl<'a> Inputs<'a> {
    /// Returns the inputs of a process that has executed no step yet and has no restrictions, such as a plan.
    pub fn new(
        spec: &'a AppSpec,
        observation: &'a Observation,
        rollout_record: &'a RolloutRecord,
        now: Moment,
    ) -> Self {
        Self {
            spec,
            observation,
            rollout_record,
            memory: Memory::empty(),
            policy: Policy::Unrestricted,
            now,
            spec_hash: spec.hash(),
            file_hashes: spec.file_hashes(),
        }
    }

    #[must_use]
    pub fn with_memory(self, memory: &'a Memory) -> Self {
        Self { memory, ..self }
    }

    #[must_use]
    pub fn with_policy(self, policy: Policy<'a>) -> Self {
        Self { policy, ..self }
    }

    /// Whether the rollout only starts stopped workloads and recreates lost ones.
    pub(crate) fn only_repairs(&self) -> bool {
        matches!(
            self.policy,
            Policy::Agent {
                scope: Scope::Repairs,
                ..
            }
        )
    }

    /// Whether a workload matches the spec. Always true if the rollout only repairs, so that it upgrades nothing.
    pub(crate) fn is_up_to_date(&self, workload: &Workload) -> bool {
        let files = self.observation.files.get(&workload.name);
        self.only_repairs()
            || workload.spec == self.spec_hash
                && files.is_none_or(|files| files.hashes == self.file_hashes)
                && self.relocation(workload).is_none()
                && !self.is_apart_from_volumes(workload)
                && (self.is_exclusive() || !self.rollout_record.must_restart(workload))
    }

    /// Returns the workloads that still run although a user has stopped the app.
    pub(super) fn to_stop(&self) -> impl Iterator<Item = &'a Workload> {
        self.observation.workloads.iter().filter(|one| {
            self.rollout_record.is_stopped
                && crate::power::is_up(one)
                && one
                    .member
                    .as_ref()
                    .is_none_or(|member| self.is_open(member))
        })
    }

    /// Whether a member is online and the policy allows changes on it.
    pub(crate) fn is_open(&self, member: &str) -> bool {
        self.observation.is_online(member) && !self.policy.is_closed(member)
    }

    /// Whether a workload's member has been unreachable for long enough to replace the workload.
    pub(super) fn is_lost(&self, workload: &Workload) -> bool {
        let is_on_closed = workload
            .member
            .as_ref()
            .is_some_and(|name| self.policy.is_closed(name));
        // The agent's policy tracks how long an evacuated member has been unreachable. An apply tracks that in
        // `memory`.
        let is_silent = workload.status == Status::Unknown
            && (is_on_closed || self.memory.silent_members.has_lost(workload));
        (workload.status == Status::Lost || is_silent) && self.policy.may_replace(workload)
    }

    /// Whether the app has a stack, which has not left the member of `workload`.
    pub(super) fn is_with_its_stack(&self, workload: &Workload) -> bool {
        let member = self.spec.member();
        self.spec.stack.is_some() && (member.is_none() || member == workload.member.as_deref())
    }

    /// Whether a workload is stopped, and this process has not tried to start it. Such a workload has not necessarily
    /// crashed: Incus may still be starting it for an earlier, interrupted process.
    pub(super) fn was_found_stopped(&self, workload: &Workload) -> bool {
        workload.status == Status::Stopped && !self.memory.steps.has_started(&workload.name)
    }

    pub(super) fn probe(&self, workload: &Workload) -> Option<&'a Probe> {
        self.memory.health.probes.get(&workload.name)
    }

    /// Whether a workload's "healthy since" stamp is outdated, because the workload restarted or health checks paused.
    pub(super) fn has_stale_stamp(&self, workload: &Workload) -> bool {
        let health = &self.memory.health;
        workload.restarted || health.has_gap || health.restarted.contains(&workload.name)
    }

    /// Returns when this pass's health checks ended. That can be 30 s after `now` if a dying member slows down reads.
    pub(super) fn checked_at(&self) -> Moment {
        self.memory.health.checked_at.unwrap_or(self.now)
    }
}
