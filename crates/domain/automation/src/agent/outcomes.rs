//! Counters for an agent's metrics: how often it has checked whether an offline member is fenced, and how many
//! recoveries it has run since it started.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Outcomes {
    pub fence_probes: FenceProbes,
    pub recoveries: Recoveries,
}

/// The results of asking the voters or sanlock whether the lease of an offline member has ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FenceProbes {
    pub ended: u64,
    /// The lease still holds, or too few voters have answered.
    pub unproven: u64,
    /// The agent could not ask sanlock.
    pub failed: u64,
}

/// The failovers to a standby copy, and the moves of workloads on a shared pool away from a fenced member.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Recoveries {
    pub succeeded: u64,
    pub failed: u64,
}

impl FenceProbes {
    pub fn count(&mut self, has_ended: bool) {
        self.ended += u64::from(has_ended);
        self.unproven += u64::from(!has_ended);
    }
}

impl Recoveries {
    pub fn count(&mut self, has_succeeded: bool) {
        self.succeeded += u64::from(has_succeeded);
        self.failed += u64::from(!has_succeeded);
    }
}
