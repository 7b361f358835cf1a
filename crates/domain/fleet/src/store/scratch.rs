//! Defines the profile `scratch.<id>`, which tracks the temporary volumes, instances and bridge of a restore test or of
//! `homelabctl files`. The profile exists for as long as any of them may exist.

use core::time::Duration;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::store::Fleet;
use crate::store::record::{IfUnreadable, Keys, Record, decode_field};
use crate::unit::Unit;

/// The age at which a record expires. No command runs this long.
const MAX_AGE: Duration = Duration::from_secs(25 * 60 * 60);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scratch {
    pub unit: Unit,
    pub project: String,
    pub purpose: Purpose,
    /// The run id of the CLI process; `None` for the acting agent.
    pub run: Option<String>,
    pub since: Moment,
}

impl Record for Scratch {
    const PROFILE: &'static str = "scratch";
    const KEY: &'static str = "user.homelab-ops.scratch";
    /// Without this record, a backup could expire while it is being read.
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
    /// Whether the record is so old that its process must have ended. The agent detects that sooner, from the process's
    /// heartbeat.
    pub fn is_expired(&self, now: Moment) -> bool {
        now.since(self.since) > MAX_AGE
    }
}

impl Fleet {
    /// Returns the running restore tests. Without an agent, returns none, because nothing would remove the record of a
    /// killed test.
    pub fn running_tests(&self, now: Moment) -> impl Iterator<Item = &Scratch> {
        self.scratch.values().filter(move |one| {
            one.purpose == Purpose::RestoreTest && !one.is_expired(now) && self.agent().is_some()
        })
    }
}
