//! Makes a removal wait for create requests that another process may still send.

use std::collections::BTreeSet;

use domain::app::observation::Observation;
use domain::store::rollout_record::RolloutRecord;

/// How many more times a removal lists the instances, a second apart, while a recorded workload has not appeared.
const LATE_READS: u32 = 5;

/// The workloads that the rollout record names, but that Incus has not listed yet. Another process may still send a
/// create request for one of them, before that process notices that the app is being destroyed.
pub(super) struct LateCreates {
    names: BTreeSet<String>,
    reads: u32,
}

impl LateCreates {
    pub(super) fn new(work: &RolloutRecord) -> Self {
        let recorded = work.slots.values().flat_map(|slot| &slot.workloads);
        let names = recorded.filter(|workload| !workload.pending_delete);
        Self {
            names: names.map(|workload| workload.name.clone()).collect(),
            reads: 0,
        }
    }

    pub(super) fn observe(&mut self, observation: &Observation) {
        for workload in &observation.workloads {
            self.names.remove(&workload.name);
        }
    }

    pub(super) fn should_read_again(&mut self) -> bool {
        self.reads += 1;
        !self.names.is_empty() && self.reads <= LATE_READS
    }
}
