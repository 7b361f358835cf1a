//! A member's table of leases, and the card through which its agents command it. The card keeps the order of frames.

use std::collections::BTreeMap;

use domain_protection::network_lease::message::{Answer, CardState, Command, Ticket};
use domain_protection::network_lease::{LEASE_TIME, TICKET_TIME};
use domain_spec::value::mac::Mac;

use crate::agent::AgentId;
use crate::sabotage::Sabotage;
use crate::world::{Millis, World};

#[derive(Default)]
pub(crate) struct Kernel {
    pub(crate) has_table: bool,
    /// Each ticket, and when it expires.
    tickets: Vec<(Ticket, Millis)>,
    /// The guarded cards, and when the lease of each ends.
    guarded: BTreeMap<Mac, Millis>,
}

impl Kernel {
    /// Does what a workload's hook does.
    pub(crate) fn guard(&mut self, mac: Mac) {
        self.has_table = true;
        self.guarded.entry(mac).or_default();
    }

    pub(crate) fn card(&self, mac: Mac, now: Millis) -> CardState {
        match self.guarded.get(&mac) {
            None => CardState::Unguarded,
            Some(end) if now < *end => CardState::Open,
            Some(_) => CardState::Closed,
        }
    }

    fn execute(&mut self, command: Command, now: Millis, ticket_time: Millis) -> Answer {
        if !self.has_table {
            return Answer::TableGone;
        }
        self.tickets.retain(|(_, end)| now < *end);
        let is_valid = |ticket| self.tickets.iter().any(|(one, _)| *one == ticket);
        let mac = match command {
            Command::Store(ticket) => {
                self.tickets.push((ticket, now + ticket_time));
                return Answer::Stored(ticket);
            }
            Command::Open(ticket, mac) if is_valid(ticket) => {
                self.guarded
                    .insert(mac, now + LEASE_TIME.as_millis() as Millis);
                mac
            }
            Command::Unguard(ticket, mac) if is_valid(ticket) => {
                self.guarded.remove(&mac);
                mac
            }
            Command::Open(_, mac) | Command::Unguard(_, mac) | Command::Probe(mac) => mac,
        };
        Answer::Card(mac, self.card(mac, now))
    }
}

impl World {
    /// A frame in the card outlives its agent, but not a reboot.
    pub(crate) fn command(&mut self, id: AgentId, command: Command) {
        let member = self.agents[id].member;
        if self.now < self.trouble.card_loss[member] || self.is_noisy(member) {
            return;
        }
        let machine = &self.machines[member];
        let (boots, delay) = (
            machine.boots,
            machine.card_busy_until.saturating_sub(self.now),
        );
        let factor = if self.has(Sabotage::TicketsLast) {
            30
        } else {
            1
        };
        self.schedule(delay, move |world| {
            let machine = &mut world.machines[member];
            if machine.boots != boots {
                return;
            }
            let ticket_time = factor * TICKET_TIME.as_millis() as Millis;
            let answer = machine.kernel.execute(command, world.now, ticket_time);
            world.check_writers();
            if !world.is_noisy(member) {
                world.wake(id, 0, move |world| world.on_answer(id, answer));
            }
        });
    }

    fn is_noisy(&mut self, member: usize) -> bool {
        self.now < self.trouble.card_noise[member] && self.chance(35)
    }
}
