//! Tells the concurrent applies and rollouts of one process about each other's new stacks and workloads, which Incus
//! doesn't list yet. Otherwise they would all choose the same member, and perhaps the same address.

use core::time::Duration;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use domain_fleet::observation::{Link, Observation};
use domain_fleet::unit::{Unit, UnitsByMember};
use domain_workloads::rollout::Decision;
use domain_workloads::rollout::memory::Reserved;
use domain_workloads::rollout::step::Step;
use tokio::time::Instant;

/// How long a new workload's IP address stays reserved. After this time, Incus lists the workload with its address.
const ADDRESS_TIME: Duration = Duration::from_secs(60);

/// How long a unit's choice of members stays reserved. The unit isn't counted twice if Incus also lists it there.
const MEMBER_TIME: Duration = Duration::from_secs(5 * 60);

#[derive(Default)]
pub(crate) struct Reservations(Mutex<State>);

#[derive(Default)]
struct State {
    /// The members that each unit has last chosen, and when.
    members: BTreeMap<Unit, (Vec<String>, Instant)>,
    /// The address of each new workload and when it was chosen, by instance name.
    addresses: BTreeMap<String, (Ipv4Addr, Instant)>,
}

impl State {
    /// Adds the reservations of all units but `own` to `units`.
    fn with_others(&mut self, own: &Unit, mut units: UnitsByMember) -> UnitsByMember {
        self.members.retain(|_, (_, at)| at.elapsed() < MEMBER_TIME);
        for (unit, (members, _)) in self.members.iter().filter(|(unit, _)| *unit != own) {
            for member in members {
                units
                    .entry(member.clone())
                    .or_default()
                    .insert(unit.clone());
            }
        }
        units
    }

    fn reserve(&mut self, unit: &Unit, members: Vec<String>) {
        if !members.is_empty() {
            self.members.insert(unit.clone(), (members, Instant::now()));
        }
    }
}

impl Reservations {
    /// Passes `stacks` and the reservations of other units to `decide`, then reserves the members and addresses that
    /// `decide` picks.
    pub(super) fn decide(
        &self,
        (unit, own): (&Unit, &Observation),
        stacks: UnitsByMember,
        decide: impl FnOnce(Reserved) -> Decision,
    ) -> Decision {
        let mut state = self.lock();
        let units = state.with_others(unit, stacks);
        state
            .addresses
            .retain(|_, (_, at)| at.elapsed() < ADDRESS_TIME);
        let of_others = state
            .addresses
            .iter()
            .filter(|(name, _)| !own.nics.contains_key(*name));
        let decision = decide(Reserved {
            units,
            addresses: of_others.map(|(_, (address, _))| *address).collect(),
        });
        let mut members = Vec::new();
        for step in &decision.steps {
            // A new volume also reserves its member, because the workload will run where its volumes are.
            if let Step::Create { member, .. } | Step::CreateVolume { member, .. } = step {
                members.extend(member.clone());
            }
            if let Step::Create { name, nic, .. } = step {
                let address = nic
                    .as_ref()
                    .and_then(|nic| Link::of(&nic.name, &nic.settings)?.fixed);
                state
                    .addresses
                    .extend(address.map(|address| (name.clone(), (address, Instant::now()))));
            }
        }
        state.reserve(unit, members);
        decision
    }

    /// Like [`decide`](Self::decide), for the member of a stack.
    pub(crate) fn choose<E>(
        &self,
        unit: &Unit,
        stacks: UnitsByMember,
        choose: impl FnOnce(&UnitsByMember) -> Result<Option<String>, E>,
    ) -> Result<Option<String>, E> {
        let mut state = self.lock();
        let member = choose(&state.with_others(unit, stacks))?;
        state.reserve(unit, Vec::from_iter(member.clone()));
        Ok(member)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
