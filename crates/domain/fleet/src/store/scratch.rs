//! The profile `scratch.<id>`, which exists as long as the temporary volumes, instances and bridge with that id may.

use core::time::Duration;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::store::Fleet;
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

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Purpose {
    RestoreTest,
    Files,
}

impl Scratch {
    /// The key of the profile. On an instance, its value is the id.
    pub const KEY: &str = "user.homelab-ops.scratch";

    /// The bridge has this name as its owner, too.
    pub fn profile_name(id: &str) -> String {
        format!("scratch.{id}")
    }

    pub fn id_of(profile: &str) -> Option<&str> {
        profile.strip_prefix("scratch.")
    }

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
