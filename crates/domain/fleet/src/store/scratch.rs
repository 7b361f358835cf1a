//! The profile `scratch.<id>`, which exists as long as the temporary volumes, instances and bridge with that id may.

use core::time::Duration;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::store::Fleet;
use crate::store::record::{IfUnreadable, Keys, Record, decode_field};
use crate::unit::Unit;

/// No command runs longer.
const MAX_AGE: Duration = Duration::from_secs(25 * 60 * 60);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scratch {
    pub unit: Unit,
    pub project: String,
    pub purpose: Purpose,
    /// The run id of the person's process. `None` stands for the acting agent.
    pub run: Option<String>,
    pub since: Moment,
}

impl Record for Scratch {
    const PROFILE: &'static str = "scratch";
    const KEY: &'static str = "user.homelab-ops.scratch";
    /// Without it, a backup could expire while it is read.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::BlockUnit;
    type Subject = str;

    fn unit(_: &str, keys: &Keys, _: &Fleet) -> Option<Unit> {
        decode_field::<Self, _>(keys, "unit")
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Purpose {
    RestoreTest,
    Files,
}

impl Scratch {
    /// Whether its process has surely ended. The agent knows that sooner, from the process's heartbeat.
    pub fn is_expired(&self, now: Moment) -> bool {
        now.since(self.since) > MAX_AGE
    }
}

impl Fleet {
    /// Returns the running restore tests. Without an agent none counts, because nothing ends the record of a killed one.
    pub fn running_tests(&self, now: Moment) -> impl Iterator<Item = &Scratch> {
        self.scratch.values().filter(move |one| {
            one.purpose == Purpose::RestoreTest && !one.is_expired(now) && self.agent().is_some()
        })
    }
}
