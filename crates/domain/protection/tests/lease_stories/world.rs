//! The machines of a story, and the clock that runs their actions and the story's events.

use core::time::Duration;
use std::collections::VecDeque;

use domain_protection::network_lease::Memory;
use fastrand::Rng;

use crate::agent::{Agent, AgentId, Thread};
use crate::checks::Judge;
use crate::faults::Trouble;
use crate::incus::Incus;
use crate::kernel::Kernel;
use crate::sabotage::Sabotage;
use crate::story::{Event, Point, Story};

pub(crate) type Millis = u64;

pub(crate) const SECOND: Millis = 1000;
pub(crate) const MAX_MACHINES: usize = 5;

/// The time between two looks of Incus and of the judge.
pub(crate) const TICK: Millis = 500;

/// The resolution of the clock.
const SLOT: Millis = 10;

type Action = Box<dyn FnOnce(&mut World)>;

#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) kernel: Kernel,
    /// The file that its agents share.
    pub(crate) file: Option<Memory>,
    pub(crate) boots: u32,
    pub(crate) off_until: Millis,
    /// When Incus restarts a crashed agent.
    pub(crate) agent_due: Millis,
    pub(crate) card_busy_until: Millis,
}

pub(crate) struct World {
    pub(crate) rng: Rng,
    pub(crate) now: Millis,
    pub(crate) shares_mac: bool,
    pub(crate) machines: Vec<Machine>,
    /// All agents that have ever run, oldest first.
    pub(crate) agents: Vec<Agent>,
    pub(crate) incus: Incus,
    pub(crate) trouble: Trouble,
    pub(crate) judge: Judge,
    /// The member that the story calls `home`.
    pub(crate) home: usize,
    /// Who has reached the last point.
    pub(crate) it: Option<(AgentId, Thread)>,
    sabotage: Option<Sabotage>,
    events: VecDeque<Event>,
    /// When the story stops waiting for its first event.
    deadline: Option<Millis>,
    slots: Vec<Vec<Action>>,
}

impl World {
    pub(crate) fn new(story: &Story, sabotage: Option<Sabotage>) -> Self {
        let has_join = story.events.iter().any(|event| event.starts_with("join"));
        let mut world = Self {
            rng: Rng::with_seed(story.seed),
            now: 0,
            shares_mac: story.seed % 2 == 1,
            machines: Vec::from_iter((0..story.machines).map(|_| Machine::default())),
            agents: Vec::new(),
            incus: Incus::new(if has_join { 3 } else { story.machines }),
            trouble: Trouble::default(),
            judge: Judge::default(),
            home: 0,
            it: None,
            sabotage,
            events: VecDeque::new(),
            deadline: None,
            slots: Vec::new(),
        };
        world.tick();
        world
    }

    /// Whether the story runs without a rule.
    pub(crate) fn has(&self, sabotage: Sabotage) -> bool {
        self.sabotage == Some(sabotage)
    }

    pub(crate) fn clock(&self) -> Duration {
        Duration::from_millis(self.now)
    }

    pub(crate) fn is_on(&self, member: usize) -> bool {
        self.now >= self.machines[member].off_until
    }

    pub(crate) fn chance(&mut self, percent: u8) -> bool {
        self.rng.u8(..100) < percent
    }

    /// Actions with the same time run in the order of these calls.
    pub(crate) fn schedule(&mut self, delay: Millis, action: impl FnOnce(&mut Self) + 'static) {
        let slot = (self.now + delay.max(1)).div_ceil(SLOT) as usize;
        if self.slots.len() <= slot {
            self.slots.resize_with(slot + 1, Vec::new);
        }
        self.slots[slot].push(Box::new(action));
    }

    pub(crate) fn run_for(&mut self, time: Millis) {
        let end = self.now + time;
        while self.now < end && self.judge.broken.is_none() {
            self.now += SLOT;
            for action in core::mem::take(&mut self.slots[(self.now / SLOT) as usize]) {
                action(self);
            }
        }
    }

    fn tick(&mut self) {
        self.tick_incus();
        self.tick_workloads();
        self.start_missing_agents();
        self.look();
        self.schedule(TICK, Self::tick);
    }

    pub(crate) fn play(&mut self, events: &[String]) {
        self.events = events.iter().map(|text| Event::parse(text)).collect();
        self.advance();
        while !self.events.is_empty() && self.judge.broken.is_none() {
            self.run_for(SECOND);
        }
    }

    /// Lets the story's next faults happen, if it waits for `point`.
    pub(crate) fn reach(&mut self, point: Point, by: Option<(AgentId, Thread)>) {
        if matches!(self.events.front(), Some(Event::At(wanted)) if *wanted == point) {
            (self.it, self.deadline) = (by, Some(self.now));
            self.advance();
        }
    }

    fn advance(&mut self) {
        while let Some(event) = self.events.front().cloned() {
            let wait = match event {
                Event::Wait(time) => time,
                Event::At(_) => 60 * SECOND,
                Event::Fault(..) => 0,
            };
            if self.deadline.is_none() && wait > 0 {
                self.deadline = Some(self.now + wait);
                self.schedule(wait, Self::advance);
            }
            if self.deadline.is_some_and(|deadline| self.now < deadline) {
                return;
            }
            self.deadline = None;
            self.events.pop_front();
            if let Event::Fault(fault, target, time) = event {
                self.inject(fault, &target, time);
            }
        }
    }
}
