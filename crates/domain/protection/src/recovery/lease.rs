//! Uses an expired sanlock lease as evidence that a member is off. That evidence *fences* the member, which lets its
//! apps restart elsewhere.
//!
//! On an `lvmcluster` pool, each member renews a lease on the shared disk. If it can't, its watchdog resets it before
//! the others see the lease as dead. A member that has only lost its LAN keeps a live lease.

use std::collections::BTreeSet;

use domain_fleet::store::Fleet;
use domain_fleet::store::sanlock::LeaseRecord;
use domain_fleet::view::FleetView;
use domain_spec::app::VolumeClass;

/// The only storage driver whose writers hold a lease.
pub const DRIVER: &str = "lvmcluster";

/// An offline member that is not fenced yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Suspect {
    pub member: String,
    /// The member's last heartbeat, which identifies the outage.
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
    let stacks = fleet
        .stacks
        .keys()
        .filter_map(|name| fleet.stack(name)?.spec.as_ref());
    let of_stacks = (stacks.flat_map(|stack| stack.volumes.values()))
        .filter(|volume| volume.class == VolumeClass::Replicated)
        .filter_map(|volume| volume.pool.clone());
    pools.chain(of_stacks).collect()
}

#[cfg(test)]
mod tests {
    use domain_fleet::store::sanlock::{Lease, Lockspace, State};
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
