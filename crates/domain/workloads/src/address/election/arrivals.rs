//! Moves an address without an election or a drain, because its virtual machine has migrated.

use std::net::Ipv4Addr;

use super::{Election, Holder, State};
use crate::address::Candidacy;
use crate::address::lan::Message;

impl Election {
    /// Announces `address` at once. No read of the cluster takes it away until [`Election::end_arrival`].
    pub fn on_arrival(&mut self, address: Ipv4Addr, duty: Candidacy) {
        self.arrivals.insert(address, duty.clone());
        self.duties.insert(address, duty);
        self.states.insert(address, State::holder(self.now));
        let messages = [Message::Take, Message::Announce(self.own.member)];
        self.outbox
            .extend(messages.map(|message| (message, address)));
    }

    /// Lets the reads of the cluster decide about `address` again.
    pub fn end_arrival(&mut self, address: Ipv4Addr) {
        self.arrivals.remove(&address);
    }

    /// Ends the drain of workloads that have left this member with their connections. The new member's agent misses a
    /// migration while it starts, as in the restore of an evacuated member.
    pub fn end_drains(&mut self, has_left: impl Fn(&String) -> bool) {
        for state in self.states.values_mut() {
            if let State::Holder(Holder {
                handover: Some(handover),
                ..
            }) = state
                && handover.workloads.iter().any(&has_left)
            {
                handover.deadline = self.now;
            }
        }
    }

    /// Gives `address` back after a failed migration. The open connections are on the old member.
    pub fn cancel_arrival(&mut self, address: Ipv4Addr) {
        if self.arrivals.remove(&address).is_some() {
            self.hand_over(|other, _| other == address, core::time::Duration::ZERO);
            self.duties.remove(&address);
        }
    }
}
