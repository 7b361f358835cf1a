//! Records the sanlock leases that each member holds on shared disks, as observed by its agent, and detects when they
//! are dead.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::store::record::{IfUnreadable, Record};

/// What a sanlock daemon knows about one lockspace.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Lockspace {
    pub name: String,
    /// The id of the daemon's own host.
    pub own_id: u64,
    /// The lease of each host, and its state.
    pub hosts: Vec<(Lease, State)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    pub host_id: u64,
    /// Grows each time the host joins the lockspace, for example after a boot.
    pub generation: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    Live,
    Dead,
    /// The lease is free, is failing, or has not been watched long enough.
    Other,
}

/// The profile `lease.<member>`: the member's own leases, as its agent has observed them, by lockspace.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseRecord(BTreeMap<String, Lease>);

impl Record for LeaseRecord {
    const PROFILE: &'static str = "lease";
    const KEY: &'static str = "user.homelab-ops.lease";
    /// Without this record, no lease counts as dead.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Ignore;
    type Subject = str;
}

impl LeaseRecord {
    /// Returns the live leases of the host that has reported `lockspaces`.
    pub fn own(lockspaces: &[Lockspace]) -> Self {
        let own = |space: &Lockspace| {
            let (lease, _) = space
                .hosts
                .iter()
                .find(|(lease, state)| lease.host_id == space.own_id && *state == State::Live)?;
            Some((space.name.clone(), *lease))
        };
        Self(lockspaces.iter().filter_map(own).collect())
    }

    /// Whether the member's lease is dead in every lockspace, and still has the recorded generation.
    pub fn is_dead(&self, lockspaces: &[Lockspace]) -> bool {
        let is_dead = |space: &Lockspace| {
            self.0
                .get(&space.name)
                .is_some_and(|lease| space.hosts.contains(&(*lease, State::Dead)))
        };
        !self.0.is_empty() && self.0.len() == lockspaces.len() && lockspaces.iter().all(is_dead)
    }
}
