//! The LAN between the agents. It loses, delays and duplicates frames, and may work in one direction only.

use std::rc::Rc;

use domain_protection::network_lease::message::Message;

use crate::agent::AgentId;
use crate::world::{MAX_MACHINES, Millis, SECOND, World};

/// Until when nothing passes from one machine to another.
#[derive(Default)]
pub(crate) struct Cuts([[Millis; MAX_MACHINES]; MAX_MACHINES]);

impl Cuts {
    /// Cuts what `members` send to all others.
    pub(crate) fn mute(&mut self, members: &[usize], until: Millis) {
        for (inside, outside) in pairs(members) {
            self.0[inside][outside] = until.max(self.0[inside][outside]);
        }
    }

    pub(crate) fn isolate(&mut self, members: &[usize], until: Millis) {
        self.mute(members, until);
        for (inside, outside) in pairs(members) {
            self.0[outside][inside] = until.max(self.0[outside][inside]);
        }
    }

    pub(crate) fn passes(&self, from: usize, to: usize, now: Millis) -> bool {
        now >= self.0[from][to]
    }
}

fn pairs(members: &[usize]) -> impl Iterator<Item = (usize, usize)> {
    let others = (0..MAX_MACHINES).filter(|other| !members.contains(other));
    others.flat_map(|outside| members.iter().map(move |inside| (*inside, outside)))
}

impl World {
    pub(crate) fn broadcast(&mut self, from: AgentId, message: Message) {
        let message = Rc::new(message);
        for to in 0..self.agents.len() {
            if to != from && self.agents[to].is_alive {
                self.transmit(from, to, &message);
            }
        }
    }

    /// Sends an answer to the agent that has asked. All others would ignore it.
    pub(crate) fn reply(&mut self, from: AgentId, to: AgentId, message: Message) {
        self.transmit(from, to, &Rc::new(message));
    }

    fn transmit(&mut self, from: AgentId, to: AgentId, message: &Rc<Message>) {
        let (source, target) = (self.agents[from].member, self.agents[to].member);
        let (trouble, now) = (&self.trouble, self.now);
        let is_missed = now < trouble.deaf[target]
            && source == self.home
            && matches!(**message, Message::Hello { .. } | Message::Request { .. })
            && self.newest_agent(target) == Some(to);
        let (copies, longest) = if source == target {
            (1, 20)
        } else if is_missed
            || !trouble.cable.passes(source, target, now)
            || !trouble.frames.passes(source, target, now)
        {
            return;
        } else if now < trouble.late[target] {
            (1, 20 * SECOND)
        } else if now < trouble.lossy {
            (
                self.rng.u8(..3),
                [50, 2500, 14 * SECOND][self.rng.usize(..3)],
            )
        } else {
            (1, 20)
        };
        for _ in 0..copies {
            let (delay, message) = (self.rng.u64(..longest), Rc::clone(message));
            self.wake(to, delay, move |world| world.on_message(to, from, &message));
        }
    }
}
