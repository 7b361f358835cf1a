//! What one read of Incus shows, and what the agents conclude from it. This mirrors `situations` and `outlook`, which
//! need a whole fleet. The simulator's tests run those.

use std::collections::BTreeSet;
use std::rc::Rc;

use domain_fleet::store::network_lease::{BootId, HolderRecord, Voters};
use domain_fleet::unit::Unit;
use domain_protection::network_lease::{Hearing, LONGEST_LEASE, Situation};
use domain_spec::value::mac::Mac;

use crate::world::{MAX_MACHINES, Millis, SECOND};

pub(crate) const MAX_LOSS: Millis = 60 * SECOND;

#[derive(Clone, Default)]
pub(crate) struct State {
    /// The machines below this number are members.
    pub(crate) members: usize,
    pub(crate) heartbeats: [Millis; MAX_MACHINES],
    pub(crate) is_offline: [bool; MAX_MACHINES],
    pub(crate) announced: [Option<BootId>; MAX_MACHINES],
    pub(crate) epoch: u64,
    pub(crate) record: Option<Rc<HolderRecord>>,
    /// The records below this number are deleted, so a late write can create them again.
    pub(crate) oldest_epoch: u64,
    pub(crate) home: usize,
    /// The generation that should run.
    pub(crate) generation: u8,
    /// Counts the moves and failovers.
    pub(crate) volume: usize,
    pub(crate) workloads: Vec<Workload>,
    /// When the unfinished failover has locked the unit.
    pub(crate) locked_at: Option<Millis>,
    /// A change of the move's record needs the number that its writer knows.
    pub(crate) move_revision: u64,
    pub(crate) copy: Option<StandbyCopy>,
    /// The volume that each failover has left, and the time of its copy.
    pub(crate) failovers: Vec<(usize, Millis)>,
    pub(crate) is_held: bool,
    pub(crate) is_manual: bool,
}

#[derive(Clone, Copy)]
pub(crate) struct StandbyCopy {
    pub(crate) member: usize,
    pub(crate) at: Millis,
}

#[derive(Clone, Copy)]
pub(crate) struct Workload {
    pub(crate) generation: u8,
    pub(crate) member: usize,
    pub(crate) volume: usize,
    pub(crate) mac: Mac,
    pub(crate) has_hook: bool,
    pub(crate) has_started: bool,
    pub(crate) is_running: bool,
}

impl Workload {
    pub(crate) fn name(&self) -> String {
        format!("db-g{}", self.generation)
    }
}

pub(crate) fn member_name(member: usize) -> &'static str {
    ["m0", "m1", "m2", "m3", "m4"][member]
}

impl State {
    pub(crate) fn workloads_on(&self, member: usize) -> impl Iterator<Item = &Workload> {
        self.workloads
            .iter()
            .filter(move |one| one.member == member)
    }

    pub(crate) fn current(&self) -> Option<Workload> {
        let mut all = self.workloads.iter().copied();
        all.find(|one| one.generation == self.generation)
    }

    /// Creates a record as Incus creates a profile: that fails only if its name exists.
    pub(crate) fn create_record(&mut self, epoch: u64, record: HolderRecord) -> bool {
        if epoch > self.epoch {
            (self.epoch, self.record) = (epoch, Some(Rc::new(record)));
            return true;
        }
        epoch < self.oldest_epoch
    }

    /// Returns the copy, if a failover needs only the end of the lease.
    pub(crate) fn usable_copy(&self, now: Millis) -> Option<StandbyCopy> {
        let online = (0..self.members).filter(|one| *one != self.home && !self.is_offline[*one]);
        let is_possible = !self.is_manual && !self.is_held && 2 * online.count() > self.members;
        self.copy.filter(|copy| {
            let is_fresh = now - copy.at + LONGEST_LEASE.as_millis() as Millis <= MAX_LOSS;
            is_possible && !self.is_offline[copy.member] && (is_fresh || self.is_offline[self.home])
        })
    }

    pub(crate) fn voters(&self) -> Voters {
        let voter = |one| Some((member_name(one).to_owned(), self.announced[one]?));
        Voters((0..self.members).filter_map(voter).collect())
    }

    /// Returns the situation of a holder that can't arm.
    pub(crate) fn situation(&self, member: usize, has_table: bool) -> Situation {
        let here = || self.workloads_on(member);
        let hooked = here().filter(|one| one.has_hook);
        let unhooked = here().filter(|one| !one.has_hook && one.has_started && has_table);
        let is_abandoned = here().any(|one| one.volume != self.volume);
        let is_needed = !self.is_manual
            || here().any(|one| one.has_hook)
            || self.record.as_ref().is_some_and(|record| record.is_armed());
        Situation {
            unit: Unit::App("db".to_owned()),
            member: member_name(member).to_owned(),
            epoch: self.epoch,
            record: self.record.as_deref().cloned(),
            may_claim: self.home == member
                && !is_abandoned
                && is_needed
                && self.locked_at.is_none(),
            is_abandoned,
            needs_guard: !self.is_manual,
            guarded: hooked
                .map(|one| (one.name(), BTreeSet::from([one.mac])))
                .collect(),
            unguarded: unhooked.map(Workload::name).collect(),
            voters: Voters::default(),
        }
    }

    /// Returns the voters with which the holder on `home` should arm.
    pub(crate) fn wanted_voters(&self, boot: BootId, hearing: &Hearing, now: Millis) -> Voters {
        let voters = self.voters();
        let may_arm = self.workloads_on(self.home).any(|one| one.has_hook)
            && self.announced[self.home] == Some(boot)
            && voters.has_majority(|one| *one != boot && hearing.mutual.contains(one))
            && self.usable_copy(now).is_some();
        if may_arm { voters } else { Voters::default() }
    }
}
