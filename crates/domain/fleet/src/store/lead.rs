//! The record `lead.r<N>`, which names the acting agent: the only agent that may change the cluster.

use core::time::Duration;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::store::entry::Kind;
use crate::store::record::{IfUnreadable, Record, UnknownFields};

/// The minimum time between two increments of the record's counter. It is a little below the agent's pass interval, so
/// that each regular pass increments the counter.
const INCREMENT_INTERVAL: Duration = Duration::from_secs(25);

/// The record of the acting agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeadRecord {
    /// The name of the agent's instance.
    pub instance: String,
    /// The start time of `instance`. A restart changes that time, so a restarted agent must claim the lead again.
    pub start: String,
    /// The acting agent increments this after a complete pass, about every 30 seconds.
    pub counter: u64,
    /// The time of the last write, by the writer's clock.
    pub at: Moment,
    /// A revision of the agent app that was rejected, because its agent took the lead but never completed a pass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejected: Option<u64>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for LeadRecord {
    const PROFILE: &'static str = Kind::Lead.prefix();
    const KEY: &'static str = "user.homelab-ops.lead";
    /// If the record is unreadable, an agent claims the next revision, which fences the previous acting agent.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Ignore;
    type Subject = ();
}

impl LeadRecord {
    /// Returns the record with its counter incremented; `None` if the last increment is too recent. Increments are
    /// limited because storing the record causes a disk write on every member.
    pub fn incremented(&self, now: Moment) -> Option<Self> {
        let is_due = self.counter == 0 || now < self.at || now.since(self.at) >= INCREMENT_INTERVAL;
        is_due.then(|| Self {
            counter: self.counter + 1,
            at: now,
            ..self.clone()
        })
    }
}
