//! Finds the workloads that a stop, a start or a restart has skipped, for example because their member was unreachable.

use domain_fleet::observation::{Observation, Status, Workload};
use domain_fleet::store::Fleet;

use super::{Action, is_up};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Skipped {
    /// The workloads that can't start, because their member is evacuated.
    pub evacuated: Vec<String>,
    /// A warning for each workload that the command couldn't reach.
    pub warnings: Vec<String>,
}

impl Skipped {
    /// Compares the app's state `before` the command with the `observation` after it. A member may have come back
    /// online in between.
    pub fn after(
        action: Action,
        fleet: &Fleet,
        app: &str,
        before: &Observation,
        observation: &Observation,
    ) -> Self {
        let workloads = observation.workloads.iter();
        if action != Action::Stop {
            let was_away = |one: &Workload| {
                let mut earlier = before.workloads.iter();
                earlier.any(|then| then.name == one.name && !then.status.is_reachable())
            };
            let is_left_out = |one: &&Workload| {
                !one.status.is_reachable()
                    || was_away(one) && (action == Action::Restart || !is_up(one))
            };
            let warn = |one: &Workload| {
                format!(
                    "Workload {} was out of reach, so the {} has left it out.",
                    one.name_and_member(),
                    action.verb()
                )
            };
            let evacuated = workloads
                .clone()
                .filter(|one| one.status == Status::Evacuated);
            return Self {
                evacuated: evacuated.map(Workload::name_and_member).collect(),
                warnings: workloads.filter(is_left_out).map(warn).collect(),
            };
        }
        let warn = |one: &Workload| {
            let name = one.name_and_member();
            if !one.status.is_reachable() {
                return Some(format!(
                    "Workload {name} is out of reach. When its member is back, it runs until the agent or the next apply stops it."
                ));
            }
            is_up(one).then(|| {
                format!(
                    "Workload {name} still runs. Its member may have just returned. Run `homelabctl stop {app}` again."
                )
            })
        };
        Self {
            evacuated: Vec::new(),
            warnings: workloads
                .filter_map(warn)
                .chain(replaced(fleet, app, observation))
                .collect(),
        }
    }
}

/// Warns of the unreachable workloads that a failover has replaced. They still run if `fence-confirm` was a mistake.
fn replaced(fleet: &Fleet, app: &str, observation: &Observation) -> Vec<String> {
    let mut warnings = Vec::new();
    for stale in fleet.data.values().flat_map(|(_, record)| &record.stale) {
        let (member, names) = (
            &stale.member,
            stale.workloads.get(app).into_iter().flatten(),
        );
        warnings.extend(names.filter(|name| observation.unclear.contains(*name)).map(|name| {
            format!(
                "A failover has left workload {name} on member {member}, which is out of reach. If {member} has power, that workload may still run. The agent deletes it when {member} is back."
            )
        }));
    }
    warnings
}
