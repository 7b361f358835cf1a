//! Makes a removal wait for create requests that another process may still send.

use std::collections::BTreeSet;

use domain::app::observation::Observation;
use domain::store::rollout_record::RolloutRecord;

/// How often a removal reads again, a second apart, while a recorded workload has never been listed.
const LATE_READS: u32 = 5;

/// The recorded workloads that were never seen. Their process may still send the create, and stops afterwards because the
/// tombstone is newer.
pub(super) struct LateCreates {
    names: BTreeSet<String>,
    looks: u32,
}

impl LateCreates {
    pub(super) fn new(work: &RolloutRecord) -> Self {
        let made = work.slots.values().flat_map(|slot| &slot.workloads);
        let names = made.filter(|made| !made.pending_delete);
        Self {
            names: names.map(|made| made.name.clone()).collect(),
            looks: 0,
        }
    }

    pub(super) fn observe(&mut self, observation: &Observation) {
        for workload in &observation.workloads {
            self.names.remove(&workload.name);
        }
    }

    pub(super) fn should_read_again(&mut self) -> bool {
        self.looks += 1;
        !self.names.is_empty() && self.looks <= LATE_READS
    }
}
