//! Remembers the members on which Incus could not create or start a workload, so that the next attempt tries another.

use std::collections::BTreeMap;

use domain_spec::app::place::Place;
use serde::{Deserialize, Serialize};

use super::RolloutRecord;

/// The failed attempts at one place.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedCreates {
    /// The hash of the spec. The failures of another spec say nothing about a member.
    spec: String,
    /// The number of failures, by member.
    members: BTreeMap<String, u32>,
}

impl RolloutRecord {
    /// Records that Incus could not create or start the workload `name`, which has the spec hash `spec`.
    pub fn record_failed_create(&mut self, name: &str, spec: &str) {
        let found = self.by_name(name);
        let Some((place, member)) =
            found.and_then(|(place, made)| Some((place, made.member.clone()?)))
        else {
            return;
        };
        let failed = &mut self.slots.entry(place).or_default().failed_creates;
        failed.take_if(|failed| failed.spec != spec);
        let failed = failed.get_or_insert_default();
        spec.clone_into(&mut failed.spec);
        let count = failed.members.entry(member).or_default();
        *count = count.saturating_add(1);
    }

    /// Returns how often a workload with the spec hash `spec` has failed at `place` on `member`.
    pub fn failed_creates(&self, place: &Place, spec: &str, member: &str) -> u32 {
        let failed = self
            .slots
            .get(place)
            .and_then(|slot| slot.failed_creates.as_ref());
        let count = failed
            .filter(|failed| failed.spec == spec)
            .and_then(|failed| failed.members.get(member));
        count.copied().unwrap_or(0)
    }
}
