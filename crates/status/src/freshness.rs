//! Decides whether an agent's status still describes the fleet.

use jiff::{SignedDuration, Timestamp};

use crate::{AgentStatus, FleetStatus};

/// An idle agent reads the cluster every 30 seconds, so it has missed two passes after this time.
const MAX_AGE: SignedDuration = SignedDuration::from_secs(90);

impl AgentStatus {
    /// Returns the fleet's status, unless the last pass has failed or the agent has stopped reading.
    pub(crate) fn current_fleet(&self, now: Timestamp) -> Option<&FleetStatus> {
        self.fleet.as_ref().filter(|fleet| {
            self.read_error.is_none() && now.duration_since(fleet.read_at) <= MAX_AGE
        })
    }
}
