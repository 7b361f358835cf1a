//! Tells the concurrent rollouts of one process about each other's new workloads, which Incus doesn't list yet.
//! Otherwise they would all choose the same member, and perhaps the same address.

use core::time::Duration;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use domain_fleet::observation::{Link, Observation};
use domain_workloads::rollout::Decision;
use domain_workloads::rollout::memory::Reserved;
use domain_workloads::rollout::step::Step;
use tokio::time::Instant;

/// How long a new workload's IP address stays reserved. After this time, Incus lists the workload with its address.
const ADDRESS_TIME: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct Reservations(Mutex<State>);

#[derive(Default)]
struct State {
    /// The number of workloads that are being created, by member.
    load: BTreeMap<String, usize>,
    /// The address of each new workload and when it was chosen, by instance name.
    addresses: BTreeMap<String, (Ipv4Addr, Instant)>,
}

/// Counts workloads that are being created towards the load of their cluster members, until this guard is dropped.
pub(super) struct Reservation<'a> {
    reservations: &'a Reservations,
    members: Vec<String>,
}

impl Reservations {
    /// Passes other apps' reservations to `decide`, then reserves the members and addresses that `decide` picks.
    pub(super) fn decide(
        &self,
        own: &Observation,
        decide: impl FnOnce(Reserved) -> Decision,
    ) -> (Decision, Reservation<'_>) {
        let mut state = self.lock();
        state
            .addresses
            .retain(|_, (_, at)| at.elapsed() < ADDRESS_TIME);
        let of_others = state
            .addresses
            .iter()
            .filter(|(name, _)| !own.nics.contains_key(*name));
        let decision = decide(Reserved {
            load: state.load.clone(),
            addresses: of_others.map(|(_, (address, _))| *address).collect(),
        });
        let mut members = Vec::new();
        for step in &decision.steps {
            if let Step::Create {
                name, member, nic, ..
            } = step
            {
                members.extend(member.clone());
                let address = nic
                    .as_ref()
                    .and_then(|nic| Link::of(&nic.name, &nic.settings)?.fixed);
                state
                    .addresses
                    .extend(address.map(|address| (name.clone(), (address, Instant::now()))));
            }
        }
        for member in &members {
            *state.load.entry(member.clone()).or_default() += 1;
        }
        (
            decision,
            Reservation {
                reservations: self,
                members,
            },
        )
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        let mut state = self.reservations.lock();
        for member in &self.members {
            state
                .load
                .entry(member.clone())
                .and_modify(|load| *load -= 1);
        }
    }
}
