//! The holder's side of the network lease of one unit. The holder is the agent on the unit's member, and renews the
//! lease with grants from the voters (the members' agents). This file decides when it holds the lease, which voters it
//! needs, and which holder record it writes next.
//!
//! A record's *epoch* is its revision number. A record is *armed* if it lists voters, which allows an automatic
//! failover. A *beat* is one renewal, once a second.

use std::collections::BTreeSet;

use domain_fleet::store::network_lease::{BootId, Cards, HolderRecord, LeaseId, Voters};
use domain_fleet::unit::Unit;
use domain_spec::value::mac::Mac;
use serde::{Deserialize, Serialize};

use super::Situation;

/// How many beats the holder waits after a request to remove a hook before it arms again. Incus may still execute that
/// request after the agent has stopped waiting for it.
const BEATS_AFTER_UNHOOKING: u32 = 120;

/// A request to Incus. It may fail, or take effect much later.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Creates the record with this epoch.
    Write(Unit, u64, HolderRecord),
    /// Gives a workload the hook that guards it at each start.
    AddHook(String),
    RemoveHook(String),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Holding {
    pub(super) id: LeaseId,
    /// The highest epoch that this member has read.
    pub(super) epoch: u64,
    /// The highest epoch of an armed record that this member has tried to write.
    attempted: u64,
    pub(super) holds: bool,
    /// The voters whose grants a renewal needs: those of any record of this member that has the highest epoch, or may
    /// still get it.
    pub(super) needs: Voters,
    /// Whether the user has confirmed that a majority of `needs` is off.
    pub(super) is_released: bool,
    pub(super) workloads: Cards,
    /// The NICs that must stay guarded. Each renewal lets all of them pass packets.
    pub(super) macs: BTreeSet<Mac>,
    /// The number of beats until no request to remove a hook can still be in flight.
    pub(super) unhooking: u32,
    /// The voters that have granted the current beat. `None` if the beat needs no more grants.
    #[serde(skip)]
    pub(super) grants: Option<BTreeSet<BootId>>,
    /// Whether a majority has granted a beat since `needs` was set.
    #[serde(skip)]
    pub(super) has_won: bool,
}

impl Holding {
    pub(super) fn new(id: LeaseId, macs: BTreeSet<Mac>) -> Self {
        Self {
            id,
            epoch: 0,
            attempted: 0,
            holds: false,
            needs: Voters::default(),
            is_released: false,
            workloads: Cards::new(),
            macs,
            unhooking: 0,
            grants: None,
            has_won: false,
        }
    }

    /// Whether a renewal needs grants.
    pub(super) fn needs_grants(&self) -> bool {
        !self.needs.is_empty() && !self.is_released
    }

    fn set_needs(&mut self, voters: Voters) {
        (self.needs, self.grants, self.has_won) = (voters, None, false);
    }

    /// Updates the state from a read in which `record` has the highest epoch. The read must not be older than an
    /// earlier one.
    pub(super) fn observe(&mut self, boot: BootId, situation: &Situation, record: &HolderRecord) {
        if situation.epoch > self.epoch {
            self.epoch = situation.epoch;
            self.holds = record.boot == boot && !record.fenced;
            if self.holds && !record.is_armed() {
                self.set_needs(Voters::default());
                self.is_released = false;
            }
        }
        self.holds &= !situation.is_abandoned;
        // A NIC stays guarded while any record that lists it can lead to a failover.
        if self.epoch >= self.attempted && !situation.is_abandoned {
            self.macs.clear();
        }
        self.workloads.clone_from(&situation.guarded);
        self.macs.extend(self.workloads.values().flatten());
        // Keep the record's NICs too. After a reboot, a hook may have guarded one for a workload that is gone by now.
        if record.member == situation.member && (record.is_armed() || situation.may_claim) {
            self.macs.extend(record.workloads.values().flatten());
        }
    }

    /// Returns the record to write after `record`, if any. `is_open` says whether the kernel has confirmed the lease of
    /// a NIC.
    pub(super) fn next_record(
        &mut self,
        boot: BootId,
        situation: &Situation,
        record: &HolderRecord,
        is_open: impl Fn(&Mac) -> bool,
    ) -> Option<HolderRecord> {
        let wanted = match &situation.voters {
            voters if self.holds && !self.is_released && self.unhooking == 0 => voters.clone(),
            _ => Voters::default(),
        };
        let is_current = record.voters == wanted && record.workloads == situation.guarded;
        let voters = if !self.holds {
            situation.may_claim.then(Voters::default)?
        } else if !self.needs.is_empty() && self.needs != wanted {
            Voters::default()
        } else if is_current {
            return None;
        } else if wanted.is_empty() {
            wanted
        } else if self.needs.is_empty() {
            // Don't write the armed record yet. Earlier renewals needed no grants, so the voters' silence proves that
            // the lease has ended only after they have granted a beat.
            self.set_needs(wanted);
            return None;
        } else {
            let is_proven = self.has_won && situation.guarded.values().flatten().all(is_open);
            is_proven.then_some(wanted)?
        };
        if !voters.is_empty() {
            self.attempted = self.epoch + 1;
        }
        Some(situation.record(self.id, boot, voters))
    }

    /// Returns the changes of the workloads' hooks.
    pub(super) fn hook_steps(&mut self, situation: &Situation) -> Vec<Step> {
        if !self.holds {
            Vec::new()
        } else if situation.needs_guard {
            Vec::from_iter(situation.unguarded.iter().cloned().map(Step::AddHook))
        } else if self.needs.is_empty() && !situation.guarded.is_empty() {
            self.unhooking = BEATS_AFTER_UNHOOKING;
            Vec::from_iter(situation.guarded.keys().cloned().map(Step::RemoveHook))
        } else {
            Vec::new()
        }
    }
}
