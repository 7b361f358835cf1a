//! The network lease state machine of one member. As a *holder*, it renews the leases of the member's own units once
//! per *beat* (a second). As a *voter*, it grants renewals for all units.
//!
//! Only the agent that has the member's lock has a [`Node`]. That agent must store the [`Memory`] before it acts on any
//! result.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::store::network_lease::{BootId, LeaseId, Voters};
use domain_fleet::unit::Unit;
use domain_spec::value::mac::Mac;
use serde::{Deserialize, Serialize};

use super::Situation;
use super::holder::{Holding, Step};
use super::message::{Answer, CardState, Command, Message, Output, Ticket};
use super::voter::Voter;

/// The state that the agents of a member share until the member's next boot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Memory {
    boot: BootId,
    voter: Voter,
    /// By [`Unit::key`].
    holdings: BTreeMap<String, Holding>,
    /// The NICs whose guard the kernel still has to remove.
    retired: BTreeSet<Mac>,
}

impl Memory {
    pub fn new(boot: BootId) -> Self {
        Self {
            boot,
            voter: Voter::default(),
            holdings: BTreeMap::new(),
            retired: BTreeSet::new(),
        }
    }
}

/// The state of the nftables table, according to the kernel's last answer.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Table {
    #[default]
    Unknown,
    Loaded,
    Gone,
}

#[derive(Debug)]
pub struct Node {
    memory: Memory,
    is_changed: bool,
    ticket: Ticket,
    /// Whether the kernel has yet to confirm `ticket`.
    is_pending: bool,
    cards: BTreeMap<Mac, CardState>,
    table: Table,
    unanswered_beats: u32,
}

impl Node {
    /// `ticket` must be random, so that this agent doesn't reuse a ticket of an earlier agent.
    pub fn new(mut memory: Memory, ticket: Ticket, now: Duration) -> Self {
        memory.voter.begin(now);
        Self {
            memory,
            is_changed: true,
            ticket,
            is_pending: false,
            cards: BTreeMap::new(),
            table: Table::Unknown,
            unanswered_beats: 0,
        }
    }

    /// Returns the memory if it has changed since the last call.
    pub fn take_changes(&mut self) -> Option<&Memory> {
        core::mem::take(&mut self.is_changed).then_some(&self.memory)
    }

    /// Begins a beat. Call it once a second.
    pub fn beat(&mut self) -> Vec<Output> {
        (self.ticket, self.is_pending) = (self.ticket.next(), true);
        self.unanswered_beats = self.unanswered_beats.saturating_add(1);
        for holding in self.memory.holdings.values_mut() {
            holding.grants = None;
            holding.unhooking = holding.unhooking.saturating_sub(1);
        }
        let probes = self.macs().into_iter().map(Command::Probe);
        let commands = probes.chain([Command::Store(self.ticket)]);
        commands.map(Output::Kernel).collect()
    }

    pub fn on_answer(&mut self, answer: Answer, now: Duration) -> Vec<Output> {
        (self.table, self.unanswered_beats) = (Table::Loaded, 0);
        match answer {
            Answer::Stored(ticket) if ticket == self.ticket && self.is_pending => {
                self.is_pending = false;
                return self.renew(now);
            }
            Answer::Stored(_) => {}
            Answer::Card(mac, CardState::Unguarded) => {
                self.cards.remove(&mac);
                self.is_changed |= self.memory.retired.remove(&mac);
            }
            // Ignore a late answer about a retired NIC, so that it isn't mistaken for the state of a later guard.
            Answer::Card(mac, _) if self.memory.retired.contains(&mac) => {}
            Answer::Card(mac, state) => drop(self.cards.insert(mac, state)),
            Answer::TableGone => {
                self.table = Table::Gone;
                self.cards.clear();
                self.is_changed |= !core::mem::take(&mut self.memory.retired).is_empty();
            }
        }
        Vec::new()
    }

    /// Renews the leases, after the kernel has confirmed the ticket. Grants are requested only now, because the
    /// ticket's 2 s must begin before any grant.
    fn renew(&mut self, now: Duration) -> Vec<Output> {
        let ticket = self.ticket;
        let retired = self.memory.retired.iter();
        let mut outputs =
            Vec::from_iter(retired.map(|mac| Output::Kernel(Command::Unguard(ticket, *mac))));
        let mut requests = Vec::new();
        for holding in self.memory.holdings.values_mut().filter(|one| one.holds) {
            if holding.needs_grants() {
                holding.grants = Some(BTreeSet::new());
                requests.push(Message::Request {
                    lease: holding.id,
                    epoch: holding.epoch,
                    ticket,
                    voters: holding.needs.boots(),
                });
            } else {
                outputs.extend(open(holding, ticket));
            }
        }
        for request in requests {
            for own in self.on_message(&request, now) {
                if let Output::Lan(grant) = own {
                    outputs.extend(self.on_message(&grant, now));
                }
            }
            outputs.push(Output::Lan(request));
        }
        outputs
    }

    pub fn on_message(&mut self, message: &Message, now: Duration) -> Vec<Output> {
        let (from, voter) = (self.memory.boot, &mut self.memory.voter);
        match *message {
            Message::Request {
                lease,
                epoch,
                ticket,
                ref voters,
            } if voters.contains(&from) && voter.grant(lease, epoch, now) => {
                vec![Output::Lan(Message::Grant {
                    lease,
                    ticket,
                    from,
                })]
            }
            Message::Poll {
                lease,
                fence,
                poll,
                ref voters,
            } if voters.contains(&from) => {
                if let Some(epoch) = fence {
                    voter.fence(lease, epoch);
                    self.is_changed = true;
                }
                vec![Output::Lan(Message::Silence {
                    poll,
                    from,
                    silence: voter.silence(lease, now),
                })]
            }
            Message::Grant {
                lease,
                ticket,
                from,
            } if ticket == self.ticket => self.count_grant(lease, from),
            _ => Vec::new(),
        }
    }

    fn count_grant(&mut self, lease: LeaseId, voter: BootId) -> Vec<Output> {
        let mut holdings = self.memory.holdings.values_mut();
        let Some(holding) = holdings.find(|one| one.id == lease && one.holds) else {
            return Vec::new();
        };
        let has_won = holding.grants.as_mut().is_some_and(|grants| {
            grants.insert(voter);
            holding.needs.has_majority(|boot| grants.contains(boot))
        });
        if !has_won {
            return Vec::new();
        }
        (holding.grants, holding.has_won) = (None, true);
        open(holding, self.ticket).collect()
    }

    /// Updates the state from one read of the cluster, and returns the requests to send to Incus. `new_id` must be
    /// random; it becomes the lease id of a unit's first record.
    pub fn observe(&mut self, situation: &Situation, new_id: LeaseId) -> Vec<Step> {
        let (boot, before) = (self.memory.boot, self.macs());
        let write = |record| Step::Write(situation.unit.clone(), situation.epoch + 1, record);
        let Some(record) = &situation.record else {
            let first = situation.record(new_id, boot, Voters::default());
            return Vec::from_iter(situation.may_claim.then(|| write(first)));
        };
        let holding = self.memory.holdings.entry(situation.unit.key());
        let holding = holding.or_insert_with(|| Holding::new(record.id, BTreeSet::new()));
        if holding.id != record.id {
            *holding = Holding::new(record.id, core::mem::take(&mut holding.macs));
        }
        // Ignore a stale read. A database leader that was replaced can still answer from its old state.
        if situation.epoch < holding.epoch {
            return Vec::new();
        }
        holding.observe(boot, situation, record);
        let is_open = |mac: &Mac| self.cards.get(mac) == Some(&CardState::Open);
        let next = holding.next_record(boot, situation, record, is_open);
        let steps = next.map(write).into_iter();
        let steps = steps.chain(holding.hook_steps(situation)).collect();
        let macs = self.macs();
        self.memory.retired.extend(before);
        self.memory.retired.retain(|mac| !macs.contains(mac));
        self.cards.retain(|mac, _| macs.contains(mac));
        self.is_changed = true;
        steps
    }

    /// Renews leases without grants from now on, because the user has confirmed that most voters are off. Returns the
    /// affected units. Skips a unit if `is_heard` is true for a majority of its voters.
    pub fn release(&mut self, is_heard: impl Fn(&BootId) -> bool) -> Vec<Unit> {
        let mut units = Vec::new();
        for (key, holding) in &mut self.memory.holdings {
            if holding.holds && !holding.needs.is_empty() && !holding.needs.has_majority(&is_heard)
            {
                (holding.is_released, self.is_changed) = (true, true);
                units.extend(Unit::parse(key));
            }
        }
        units
    }

    fn macs(&self) -> BTreeSet<Mac> {
        let holdings = self.memory.holdings.values();
        holdings.flat_map(|one| &one.macs).copied().collect()
    }

    pub fn boot(&self) -> BootId {
        self.memory.boot
    }

    pub fn table(&self) -> Table {
        self.table
    }

    pub fn unanswered_beats(&self) -> u32 {
        self.unanswered_beats
    }

    /// Whether this member still guards a NIC, or needs voters.
    pub fn is_guarding(&self) -> bool {
        let mut holdings = self.memory.holdings.values();
        !self.memory.retired.is_empty()
            || holdings.any(|one| !one.macs.is_empty() || one.holds && !one.needs.is_empty())
    }

    /// Returns the workloads that are cut off.
    pub fn closed(&self) -> BTreeSet<String> {
        let is_closed = |mac| self.cards.get(mac) == Some(&CardState::Closed);
        let holdings = self.memory.holdings.values();
        let workloads = holdings.flat_map(|one| &one.workloads);
        let closed = workloads.filter(|(_, macs)| macs.iter().any(is_closed));
        closed.map(|(name, _)| name.clone()).collect()
    }

    /// Counts the conditions that a holder waits for before it writes a record: the holdings with a granted beat or a
    /// pending hook removal, and the NICs that have a lease. When a count changes, the caller must read the cluster
    /// again.
    pub fn progress(&self) -> (usize, usize) {
        let holdings = self.memory.holdings.values();
        let won = holdings.filter(|one| one.has_won || one.unhooking > 0);
        let open = self.cards.values().filter(|one| **one == CardState::Open);
        (won.count(), open.count())
    }
}

fn open(holding: &Holding, ticket: Ticket) -> impl Iterator<Item = Output> {
    let macs = holding.macs.iter();
    macs.map(move |mac| Output::Kernel(Command::Open(ticket, *mac)))
}
