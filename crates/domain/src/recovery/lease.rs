//! A dead sanlock lease as evidence that a member is off.
//!
//! On an `lvmcluster` pool, each member renews a lease on the shared disk. If it can't, its watchdog resets it before
//! the others see the lease as dead. A member that has only lost its LAN keeps a live lease.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::agent::FleetView;
use crate::app::spec::VolumeClass;
use crate::store::Fleet;

/// The only storage driver whose writers hold a lease.
pub const DRIVER: &str = "lvmcluster";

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

/// The profile `lease.<member>`: the leases that the member's agent has seen it hold, by lockspace.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseRecord(BTreeMap<String, Lease>);

impl LeaseRecord {
    pub const KEY: &str = "user.homelab-ops.lease";

    pub fn profile_name(member: &str) -> String {
        format!("lease.{member}")
    }

    pub fn member_of(profile: &str) -> Option<&str> {
        profile.strip_prefix("lease.")
    }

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

/// An offline member that is not fenced yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Suspect {
    pub member: String,
    /// The member's last heartbeat.
    pub outage: String,
    pub leases: LeaseRecord,
}

pub fn suspects(view: &FleetView<'_>) -> Vec<Suspect> {
    let unfenced = view
        .outages
        .iter()
        .filter(|(member, _)| super::fence(view, member).is_none());
    unfenced
        .filter_map(|(member, outage)| {
            Some(Suspect {
                member: member.clone(),
                outage: outage.clone(),
                leases: view.fleet.leases.get(member)?.clone(),
            })
        })
        .collect()
}

/// Returns the pools of all replicated volumes. Leases count only if each of them has the driver [`DRIVER`], because
/// a fence lets all apps of its member restart.
pub fn shared_pools(fleet: &Fleet) -> BTreeSet<String> {
    let records = fleet.apps.values().filter(|record| !record.is_destroyed());
    let pools = records
        .filter_map(|record| Some((record.spec()?, record.resume_info())))
        .flat_map(|(spec, info)| {
            let replicated = spec
                .volumes
                .values()
                .filter(|volume| volume.class == VolumeClass::Replicated);
            replicated
                .filter_map(move |volume| volume.pool.clone().or_else(|| info?.shared_pool.clone()))
        });
    pools.collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn lockspace(name: usize, own_id: u64, generation: u64, state: State) -> Lockspace {
        let other = (
            Lease {
                host_id: 1,
                generation: 1,
            },
            State::Dead,
        );
        Lockspace {
            name: format!("lvm_{name}"),
            own_id,
            hosts: vec![
                other,
                (
                    Lease {
                        host_id: 2,
                        generation,
                    },
                    state,
                ),
            ],
        }
    }

    proptest! {
        #[test]
        fn only_dead_leases_of_the_recorded_generation_are_evidence(
            recorded in 0..3_usize,
            now in prop::collection::vec((4..6_u64, prop::sample::select(vec![State::Live, State::Dead, State::Other])), 0..3),
        ) {
            let record = LeaseRecord::own(&Vec::from_iter((0..recorded).map(|name| lockspace(name, 2, 4, State::Live))));
            let seen = Vec::from_iter(now.iter().enumerate().map(|(name, (generation, state))| lockspace(name, 3, *generation, *state)));
            prop_assert_eq!(record.is_dead(&seen), recorded > 0 && now == vec![(4, State::Dead); recorded]);
        }
    }
}
