//! Defines relocations: requests to move workloads to another member, stored in a revision of the app.

use std::collections::BTreeMap;

use domain_spec::app::AppSpec;
use serde::{Deserialize, Serialize};

use crate::observation::Workload;
use crate::store::rollout_record::RolloutRecord;
use crate::store::{AppRecord, Progress};

/// The workloads that must leave their member, by instance name.
pub type Relocations = BTreeMap<String, Relocation>;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relocation {
    pub to: String,
    /// The reason, for the history.
    pub reason: String,
}

impl Relocation {
    /// Returns the relocations that bring `workloads` to the member `to`.
    pub fn of_all<'a>(
        workloads: impl IntoIterator<Item = &'a Workload>,
        to: &str,
        reason: &str,
    ) -> Relocations {
        let relocation = || Self {
            to: to.to_owned(),
            reason: reason.to_owned(),
        };
        workloads
            .into_iter()
            .map(|one| (one.name.clone(), relocation()))
            .collect()
    }
}

/// Whether a relocation migrates the instance itself. Otherwise a new generation replaces it.
pub fn migrates(spec: &AppSpec, workload: &Workload) -> bool {
    spec.keeps_root_disk() || spec.live_migration && workload.spec == spec.hash()
}

impl AppRecord {
    /// Returns the rollout record from which a process continues with the highest revision.
    pub fn current_record(&self) -> RolloutRecord {
        self.continued(self.rollout_record.clone())
    }

    /// Updates `rollout_record` to the highest revision. The relocations of that revision apply until it is rolled out.
    pub fn continued(&self, mut rollout_record: RolloutRecord) -> RolloutRecord {
        if self.progress() != Progress::Done || rollout_record.revision != self.revision() {
            let unfinished = self
                .resume_info()
                .filter(|_| self.progress() != Progress::Done);
            rollout_record.relocations = unfinished
                .map(|info| info.relocations.clone())
                .unwrap_or_default();
        }
        rollout_record.revision = self.revision();
        rollout_record.is_stopped = self.must_stay_off();
        let unfinished = self
            .resume_info()
            .filter(|_| self.progress() != Progress::Done);
        rollout_record.restart_requests = unfinished
            .map(|info| info.restart_requests.clone())
            .unwrap_or_default();
        rollout_record
    }
}
