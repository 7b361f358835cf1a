//! The voter's side of a network lease. Each member's agent is a voter. It grants the holder's renewals until a fence
//! tells it a higher epoch (revision number of the holder record). It also reports how long ago it last granted.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_fleet::store::network_lease::LeaseId;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Voter {
    /// The highest epoch of a fence, for each lease.
    fences: BTreeMap<LeaseId, u64>,
    /// The time of this process's last grant.
    #[serde(skip)]
    grants: BTreeMap<LeaseId, Duration>,
    /// When this process became the voter. The previous agent on this member may have granted until then.
    #[serde(skip)]
    began: Duration,
}

impl Voter {
    pub(super) fn begin(&mut self, now: Duration) {
        self.began = now;
    }

    pub(super) fn grant(&mut self, lease: LeaseId, epoch: u64, now: Duration) -> bool {
        let is_fenced = self.fences.get(&lease).is_some_and(|fence| epoch < *fence);
        if !is_fenced {
            self.grants.insert(lease, now);
        }
        !is_fenced
    }

    pub(super) fn fence(&mut self, lease: LeaseId, epoch: u64) {
        let highest = self.fences.entry(lease).or_default();
        *highest = epoch.max(*highest);
    }

    pub(super) fn silence(&self, lease: LeaseId, now: Duration) -> Duration {
        now.saturating_sub(self.grants.get(&lease).copied().unwrap_or(self.began))
    }
}
