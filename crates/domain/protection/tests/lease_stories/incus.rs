//! The cluster's database. A write may take effect after its client has given up or died, and a leader that was replaced
//! answers from its old state for up to a minute.

use std::cell::Cell;
use std::rc::Rc;

use crate::agent::{AgentId, Thread};
use crate::state::State;
use crate::world::{Millis, SECOND, TICK, World};

const HEARTBEAT_INTERVAL: Millis = 10 * SECOND;
const OFFLINE_AFTER: Millis = 20 * SECOND;
const WRITE_TIMEOUT: Millis = 5 * SECOND;

/// Another agent rolls an interrupted failover back after this time.
const TAKEOVER_TIME: Millis = 45 * SECOND;

pub(crate) struct Incus {
    pub(crate) state: State,
    pub(crate) leader: Option<usize>,
    deposed: Option<Deposed>,
    /// The generation that is being started, and the deadline of that start.
    pub(crate) starting: (u8, Millis),
}

struct Deposed {
    member: usize,
    state: State,
    until: Millis,
}

impl Incus {
    pub(crate) fn new(members: usize) -> Self {
        Self {
            state: State {
                members,
                ..State::default()
            },
            leader: None,
            deposed: None,
            starting: (0, 0),
        }
    }
}

impl World {
    fn is_connected(&self, one: usize, other: usize) -> bool {
        self.is_on(one)
            && self.is_on(other)
            && self.trouble.cable.passes(one, other, self.now)
            && self.trouble.incus.passes(one, other, self.now)
    }

    pub(crate) fn reaches_database(&self, member: usize) -> bool {
        let leader = self.incus.leader;
        leader.is_some_and(|leader| self.is_connected(member, leader))
    }

    fn can_lead(&self, member: usize) -> bool {
        let members = self.incus.state.members;
        let followers = (0..members).filter(|other| self.is_connected(member, *other));
        2 * followers.count() > members
    }

    fn elect(&mut self) {
        let candidate = self.rng.usize(..self.incus.state.members);
        match self.incus.leader {
            Some(member) if !self.can_lead(member) => {
                self.incus.leader = None;
                self.incus.deposed = Some(Deposed {
                    member,
                    state: self.incus.state.clone(),
                    until: self.now + self.rng.u64(..60 * SECOND),
                });
            }
            None if self.can_lead(candidate) => self.incus.leader = Some(candidate),
            _ => {}
        }
        if self.incus.deposed.as_ref().is_some_and(|old| {
            self.now >= old.until || !self.is_on(old.member) || self.reaches_database(old.member)
        }) {
            self.incus.deposed = None;
        }
    }

    pub(crate) fn tick_incus(&mut self) {
        self.elect();
        if self.incus.leader.is_none() {
            return;
        }
        let now = self.now;
        for member in 0..self.incus.state.members {
            let is_due = (now + 7 * TICK * member as Millis).is_multiple_of(HEARTBEAT_INTERVAL);
            if is_due && self.reaches_database(member) && now >= self.trouble.no_heartbeat[member] {
                self.incus.state.heartbeats[member] = now;
            }
            let state = &mut self.incus.state;
            state.is_offline[member] = now - state.heartbeats[member] >= OFFLINE_AFTER;
        }
        let (prunes, state) = (self.chance(30), &mut self.incus.state);
        (state.is_held, state.is_manual) = (now < self.trouble.hold, now < self.trouble.manual);
        if prunes {
            state.oldest_epoch = state.epoch;
        }
        if state
            .locked_at
            .take_if(|at| now > *at + TAKEOVER_TIME)
            .is_some()
        {
            state.move_revision += 1;
        }
    }

    fn latency(&mut self) -> Millis {
        if self.now < self.trouble.slow && self.chance(35) {
            self.rng.u64(SECOND..12 * SECOND)
        } else {
            self.rng.u64(10..100)
        }
    }

    pub(crate) fn read(
        &mut self,
        (id, thread): (AgentId, Thread),
        then: impl FnOnce(&mut Self, Option<State>) + 'static,
    ) {
        let (member, delay) = (self.agents[id].member, self.latency());
        self.resume((id, thread), delay, move |world| {
            let is_fresh = world.reaches_database(member);
            let may_be_stale = !is_fresh || world.chance(50);
            let state = match &world.incus.deposed {
                Some(old) if may_be_stale && world.is_connected(member, old.member) => {
                    Some(old.state.clone())
                }
                _ => is_fresh.then(|| world.incus.state.clone()),
            };
            let delay = world.latency();
            world.resume((id, thread), delay, move |world| then(world, state));
        });
    }

    /// `then` learns whether Incus has confirmed the change.
    pub(crate) fn write(
        &mut self,
        (id, thread): (AgentId, Thread),
        change: impl FnOnce(&mut Self) -> bool + 'static,
        then: impl FnOnce(&mut Self, bool) + 'static,
    ) {
        let (member, delay) = (self.agents[id].member, self.latency());
        self.resume((id, thread), delay, move |world| {
            let mut delay = world.latency();
            if world.now < world.trouble.slow && world.chance(20) {
                delay = world.rng.u64(WRITE_TIMEOUT..40 * SECOND);
            }
            delay = delay.max(core::mem::take(&mut world.agents[id].late_write));
            let is_done = Rc::new(Cell::new(false));
            if world.reaches_database(member) {
                let is_done = Rc::clone(&is_done);
                world.schedule(delay, move |world| {
                    is_done.set(world.incus.leader.is_some() && change(world));
                });
            }
            let wait = delay.min(WRITE_TIMEOUT) + world.latency();
            world.resume((id, thread), wait, move |world| then(world, is_done.get()));
        });
    }
}
