//! The extra context that a change has when the acting agent makes it. The acting agent is the elected leader, and the
//! only agent that changes apps.

use crate::context::Context;
use crate::context::nic::Nic;
use crate::context::tunnels::Tunnels;
use crate::member::Changes;
use domain_automation::agent::outcomes::Outcomes;
use domain_fleet::observation::Workload;
use domain_workloads::rollout::policy::Limits;
use std::sync::Arc;
use tokio::sync::watch;

/// The state that the leading agent needs while it works on one app.
#[derive(Debug, Clone)]
pub struct Acting {
    /// The `N` of this agent's profile `lead.r<N>`. The agent stops writing once another agent creates a higher `N`.
    pub lead: u64,
    /// The agent's own workload.
    pub own: Workload,
    /// The limits that the agent's latest pass has set for the app.
    pub limits: watch::Receiver<Limits>,
    /// The NIC through which the agent's health checks reach workloads.
    pub nic: Arc<Nic>,
    /// The proxy devices that the health checks of a rollout use where the NIC doesn't work.
    pub tunnels: Arc<Tunnels>,
    /// Ensures that only one machine joins at a time.
    pub member_changes: Arc<Changes>,
    /// Polls the agents that vote on renewing a network lease.
    pub polls: crate::network_lease::Polls,
    pub outcomes: watch::Sender<Outcomes>,
}

impl Context {
    /// Counts a recovery for the metrics, if the caller is an agent.
    pub(crate) fn count_recovery(&self, has_succeeded: bool) {
        if let Some(agent) = self.agent() {
            agent
                .outcomes
                .send_modify(|all| all.recoveries.count(has_succeeded));
        }
    }
}
