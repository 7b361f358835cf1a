//! The record `lead.r<N>`, which names the acting agent. `agent/role.rs` decides who writes the next one.

use core::time::Duration;

use serde::{Deserialize, Serialize};

use crate::value::moment::Moment;

/// The key of the profile that has the record as JSON.
pub const KEY: &str = "user.homelab-ops.lead";

/// A little less than the time between two regular passes, so that each of them counts.
const COUNT_TIME: Duration = Duration::from_secs(25);

/// The record of the acting agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lead {
    /// The name of its instance.
    pub instance: String,
    /// The start of that instance. An agent that has restarted claims the role again.
    pub start: String,
    /// The holder increments it after a complete pass, about every 30 seconds.
    pub counter: u64,
    /// When the record was written last, by the clock of its writer.
    pub at: Moment,
    /// The revision of the agent app whose new agent got the role and did not act.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejected: Option<u64>,
}

impl Lead {
    /// The record with the next counter, if that is due. Each write costs every member a write to its disk.
    pub(crate) fn counted(&self, now: Moment) -> Option<Self> {
        let is_due = self.counter == 0 || now < self.at || now.since(self.at) >= COUNT_TIME;
        is_due.then(|| Self {
            counter: self.counter + 1,
            at: now,
            ..self.clone()
        })
    }
}
