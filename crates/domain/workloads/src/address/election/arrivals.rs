//! Moves an address to this member after its virtual machine has migrated here. Such an *arrival* skips the election
//! and the draining of connections.

use std::net::Ipv4Addr;

use super::{Election, Holder, State};
use crate::address::Candidacy;
use crate::address::lan::Message;

impl Election {
    /// Takes and announces `address` at once. The agent keeps it regardless of what it reads from the cluster, until
    /// [`Election::end_arrival`].
    pub fn on_arrival(&mut self, address: Ipv4Addr, duty: Candidacy) {
        self.arrivals.insert(address, duty.clone());
        self.duties.insert(address, duty);
        self.states.insert(address, State::holder(self.now));
        let messages = [Message::Take, Message::Announce(self.own.member)];
        self.outbox
            .extend(messages.map(|message| (message, address)));
    }

    /// Ends the arrival, so that the observed state of the cluster decides again whether this member serves `address`.
    pub fn end_arrival(&mut self, address: Ipv4Addr) {
        self.arrivals.remove(&address);
    }

    /// Stops draining workloads that have migrated away, because their connections went with them. This covers a
    /// migration that the new member's agent misses while it is starting, as when an evacuated member is restored.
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
