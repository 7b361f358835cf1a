//! Delays the removal of an app while another process may still ask Incus to create one of the app's workloads.

use std::collections::BTreeSet;

use domain_fleet::observation::Observation;
use domain_fleet::store::rollout_record::RolloutRecord;

/// How often a removal lists the instances again, a second apart, to wait for a workload that may still be created.
const LATE_READS: u32 = 5;

/// The workloads that the rollout record names, but that Incus has not listed yet. Another process may still send a
/// create request for one of them, before that process notices that the app is being destroyed.
pub(super) struct LateCreates {
    names: BTreeSet<String>,
    reads: u32,
}

impl LateCreates {
    pub(super) fn new(rollout_record: &RolloutRecord) -> Self {
        let recorded = rollout_record
            .slots
            .values()
            .flat_map(|slot| &slot.workloads);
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
