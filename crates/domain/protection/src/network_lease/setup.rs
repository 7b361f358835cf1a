//! Tracks whether an agent's member is set up for network leases, and whether the agent must restart to set it up. The
//! agent's start hook loads the nftables table that enforces the leases, and creates the folder that the member's
//! agents share.

use std::collections::BTreeMap;

use domain_fleet::store::network_lease::{LeaseId, LeaseMember};
use domain_fleet::view::FleetView;

use super::{Hearing, LocalState, Node, Step, Table, situations};

#[derive(Debug, Default)]
pub struct LeaseSetup {
    /// Whether the member's folder was there at the last attempt to lock it.
    pub has_folder: bool,
    /// Whether the agent's last pass found that leases are needed.
    pub is_used: bool,
    /// Whether this process has added the agent's start hook. Such a hook has not run yet.
    pub has_new_hook: bool,
    pub had_table: bool,
    pub problem: Option<String>,
    /// Why each of these workloads can't get the hook.
    pub unguardable: BTreeMap<String, String>,
}

impl LeaseSetup {
    /// Whether the agent runs the lease protocol each second.
    pub fn is_active(&self) -> bool {
        self.is_used || self.has_folder
    }

    /// Whether the agent should restart, so that its hook creates the missing table or folder. A new hook waits for the
    /// end of the agents' rollout, because a restart would fail that rollout.
    pub fn needs_restart(&self, table: Table, is_rolling_out: bool) -> bool {
        let is_gone = table == Table::Gone;
        self.had_table && is_gone
            || self.has_new_hook && (is_gone || !self.has_folder) && !is_rolling_out
    }

    /// Processes one read of the cluster. `node` is `None` if this agent doesn't have the member's lock.
    ///
    /// Returns the requests to send to Incus, and the state to publish for `member`. The state is `None` if publishing
    /// is left to the agent with the lock.
    pub fn observe(
        &mut self,
        view: &FleetView<'_>,
        member: &str,
        node: Option<&mut Node>,
        hearing: &Hearing,
        mut new_id: impl FnMut() -> LeaseId,
    ) -> (Vec<Step>, Option<LeaseMember>) {
        self.is_used = view.fleet.uses_network_leases();
        let exists = |name: &str| {
            view.apps
                .values()
                .any(|observation| observation.workload(name).is_some())
        };
        self.unguardable.retain(|name, _| exists(name));
        let Some(node) = node else {
            let problem = self.problem.clone().filter(|_| !self.has_folder);
            let state = problem.map(|problem| LeaseMember {
                problem: Some(problem),
                ..LeaseMember::default()
            });
            return (Vec::new(), state);
        };
        let local = LocalState {
            member,
            boot: node.boot(),
            hearing,
            has_table: node.table() == Table::Loaded,
            has_problem: self.problem.is_some(),
            unguardable: &self.unguardable,
        };
        let mut steps = Vec::new();
        for situation in situations(view, &local) {
            steps.extend(node.observe(&situation, new_id()));
        }
        self.is_used |= node.is_guarding() || !steps.is_empty();
        (steps, Some(local.state(view, node, self.problem.clone())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lost_table_restarts_an_agent_during_its_rollout() {
        let flushed = LeaseSetup {
            had_table: true,
            has_folder: true,
            ..LeaseSetup::default()
        };
        let new = LeaseSetup {
            has_new_hook: true,
            ..LeaseSetup::default()
        };
        assert!(
            flushed.needs_restart(Table::Gone, true)
                && !flushed.needs_restart(Table::Loaded, false)
        );
        assert!(
            new.needs_restart(Table::Unknown, false) && !new.needs_restart(Table::Unknown, true)
        );
    }
}
