//! The handover protocol, which moves an address from one agent to another: the holder sends `Offer`, a standby agent
//! replies `Accept`, and the holder sends `Give`.

use core::time::Duration;
use std::net::Ipv4Addr;

use super::{Election, Holder, State, TICK};
use crate::address::Candidacy;
use crate::address::handover::Handover;
use crate::address::lan::{AgentMacs, Mac, Message, Segment};

impl Election {
    /// Starts to hand over the addresses that match `is_chosen`. Open connections may finish within their app's `drain`
    /// time, capped at `limit`. This member keeps an address that no other member can serve.
    pub fn hand_over(&mut self, is_chosen: impl Fn(Ipv4Addr, &Candidacy) -> bool, limit: Duration) {
        for (address, duty) in &self.duties {
            if let Some(State::Holder(holder)) = self.states.get_mut(address)
                && is_chosen(*address, duty)
            {
                let ticks = duty.drain.min(limit).div_duration_f64(TICK) as usize;
                let deadline = self.now.saturating_add(ticks);
                let handover = holder.handover.get_or_insert_with(|| {
                    self.outbox.push((Message::Offer, *address));
                    Handover::new(self.now, deadline, duty.workloads.clone())
                });
                handover.deadline = handover.deadline.min(deadline);
            }
        }
    }

    /// Returns the addresses that are being handed over.
    pub fn leaving(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.states
            .iter()
            .filter(|(_, state)| is_leaving(state))
            .map(|(address, _)| *address)
    }

    /// Returns the workloads, each with its address, that a handover still waits for although their traffic has
    /// stopped. The caller checks them for open connections, and calls [`Election::on_drained`] if there are none.
    pub fn draining(&self) -> Vec<(Ipv4Addr, String)> {
        let handovers = self
            .states
            .iter()
            .filter_map(|(address, state)| match state {
                State::Holder(holder) => Some((address, holder.handover.as_ref()?)),
                State::Standby { .. } => None,
            });
        handovers
            .filter(|(_, handover)| handover.is_quiet(self.now) && !handover.is_drained)
            .flat_map(|(address, handover)| {
                handover
                    .workloads
                    .iter()
                    .map(|name| (*address, name.clone()))
            })
            .collect()
    }

    /// Records that a workload behind `address` has no open connection.
    pub fn on_drained(&mut self, address: Ipv4Addr, workload: &str) {
        if let Some(State::Holder(Holder {
            handover: Some(handover),
            ..
        })) = self.states.get_mut(&address)
        {
            handover.workloads.remove(workload);
        }
    }

    /// Handles a handover message from another agent.
    pub fn on_message(&mut self, from: AgentMacs, say: Message, address: Ipv4Addr) {
        let (own, now) = (self.own, self.now);
        let Some(state) = self.states.get_mut(&address).filter(|_| from != own) else {
            return;
        };
        let reply = match (say, &mut *state) {
            // Two agents on this member must not both hand the address over. If both try, the lower NIC MAC wins.
            (Message::Offer, _) if from.member == own.member => {
                if !is_leaving(state) || from.nic < own.nic {
                    *state = State::standby(now);
                }
                return;
            }
            (Message::Take, _) if from.member != own.member => {
                *state = State::standby(now);
                self.arrivals.remove(&address);
                self.partners.insert(address, from.member);
                return;
            }
            (Message::Offer, State::Standby { .. }) => Message::Accept(from.nic),
            (
                Message::Accept(_),
                State::Holder(Holder {
                    handover: Some(handover),
                    since,
                    ..
                }),
            ) => {
                if !handover.accepted(from, now) {
                    return;
                }
                *since = now;
                Message::Announce(own.nic)
            }
            (Message::Give(_), State::Standby { .. }) => {
                *state = State::holder(now);
                Message::Announce(own.member)
            }
            _ => return,
        };
        self.partners.insert(address, from.member);
        self.outbox.push((reply, address));
    }

    /// Returns the next hop for a packet to `address` that has arrived at the agent's NIC.
    pub fn route(&mut self, address: Ipv4Addr, segment: Option<Segment>) -> Option<Mac> {
        if let Some(State::Holder(Holder {
            handover: Some(handover),
            ..
        })) = self.states.get_mut(&address)
        {
            return handover.route(segment, self.now);
        }
        self.partners.get(&address).copied()
    }

    /// Advances each handover by one tick. Then forgets the addresses that this member neither serves nor hands over.
    pub(super) fn continue_handovers(&mut self) {
        for (address, state) in &mut self.states {
            if let State::Holder(Holder {
                handover: Some(handover),
                ..
            }) = state
            {
                match handover.tick(self.now) {
                    Some(say) => self.outbox.push((say, *address)),
                    None => *state = State::holder(self.now),
                }
            }
        }
        self.states
            .retain(|address, state| self.duties.contains_key(address) || is_leaving(state));
    }
}

fn is_leaving(state: &State) -> bool {
    matches!(state, State::Holder(holder) if holder.handover.is_some())
}
