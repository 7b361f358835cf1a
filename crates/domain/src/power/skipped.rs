//! Finds the workloads that a stop, a start or a restart has not reached.

use super::Action;
use crate::app::observation::{Observation, Status, Workload};
use crate::store::Fleet;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Skipped {
    /// The workloads that can't start, because their member is evacuated.
    pub evacuated: Vec<String>,
    /// A text for each workload that is out of reach.
    pub warnings: Vec<String>,
}

impl Skipped {
    pub fn after(action: Action, fleet: &Fleet, app: &str, seen: &Observation) -> Self {
        let workloads = seen.workloads.iter();
        if action != Action::Stop {
            let evacuated = workloads.filter(|one| one.status == Status::Evacuated);
            let unreachable = seen
                .workloads
                .iter()
                .filter(|one| !one.status.is_reachable());
            let warn = |one: &Workload| {
                format!(
                    "Workload {} is out of reach, so the {} has left it out.",
                    one.name_and_member(),
                    action.verb()
                )
            };
            return Self {
                evacuated: evacuated.map(Workload::name_and_member).collect(),
                warnings: unreachable.map(warn).collect(),
            };
        }
        let unreachable = workloads.filter(|one| !one.status.is_reachable()).map(|one| {
            format!(
                "Workload {} is out of reach. When its member is back, it runs until the agent or the next apply stops it.",
                one.name_and_member()
            )
        });
        Self {
            evacuated: Vec::new(),
            warnings: unreachable.chain(replaced(fleet, app, seen)).collect(),
        }
    }
}

/// Warns of the unreachable workloads that a failover has replaced. They still run if `fence-confirm` was a mistake.
fn replaced(fleet: &Fleet, app: &str, seen: &Observation) -> Vec<String> {
    let mut warnings = Vec::new();
    for stale in fleet.data.values().flat_map(|(_, record)| &record.stale) {
        let (member, names) = (
            &stale.member,
            stale.workloads.get(app).into_iter().flatten(),
        );
        warnings.extend(names.filter(|name| seen.unclear.contains(*name)).map(|name| {
            format!(
                "A failover has left workload {name} on member {member}, which is out of reach. If {member} has power, that workload may still run. The agent deletes it when {member} is back."
            )
        }));
    }
    warnings
}
