//! Detects evacuated members that don't answer. Incus lists them as Evacuated even when they are switched off, so a
//! rollout would wait for them for ever. We recognise such a member by its instances, which Incus lists without config.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::{MemberStatus, Observation, Status, Workload};
use domain_spec::value::moment::Moment;

/// An evacuated member counts as Offline after not answering for this long. The timeout exceeds Incus's own 20 s,
/// because users evacuate a member to reboot it, and a short reboot should not cause workloads to be replaced.
pub const SILENCE_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SilentMembers {
    /// The time since which each evacuated member has not answered, by member name.
    since: BTreeMap<String, Moment>,
    /// The members that have been silent for [`SILENCE_TIMEOUT`].
    lost: BTreeSet<String>,
}

impl SilentMembers {
    pub fn observe(&mut self, observation: &Observation, now: Moment) {
        let unknown = observation
            .workloads
            .iter()
            .filter(|one| one.status == Status::Unknown);
        let unanswering: BTreeSet<&String> =
            unknown.filter_map(|one| one.member.as_ref()).collect();
        let evacuated = observation
            .members
            .iter()
            .filter(|one| one.status == MemberStatus::Evacuated);
        let silent = evacuated
            .map(|one| &one.name)
            .filter(|name| unanswering.contains(name));
        self.since = silent
            .map(|name| (name.clone(), *self.since.get(name).unwrap_or(&now)))
            .collect();
        let lost = self
            .since
            .iter()
            .filter(|(_, since)| now.since(**since) >= SILENCE_TIMEOUT);
        self.lost = lost.map(|(name, _)| name.clone()).collect();
    }

    pub(super) fn has_lost(&self, workload: &Workload) -> bool {
        workload
            .member
            .as_ref()
            .is_some_and(|member| self.lost.contains(member))
    }
}
