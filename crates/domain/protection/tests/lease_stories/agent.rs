//! An agent's process: its lock, its file, its beats, and its answers to the kernel and the LAN.

use core::time::Duration;

use domain_fleet::store::network_lease::BootId;
use domain_protection::network_lease::message::{Answer, Command, Message, Output, Ticket};
use domain_protection::network_lease::{BEAT_INTERVAL, Hearing, Memory, Node, Peers};

use crate::failover::OpenPoll;
use crate::sabotage::{self, Sabotage};
use crate::story::Point;
use crate::world::{Millis, SECOND, World};

pub(crate) type AgentId = usize;

/// A sequence of requests to Incus.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Thread {
    Pass,
    Failover,
}

#[derive(Default)]
pub(crate) struct Agent {
    pub(crate) member: usize,
    pub(crate) is_alive: bool,
    pub(crate) paused_until: Millis,
    /// By [`Thread`].
    pub(crate) stalled_until: [Millis; 2],
    pub(crate) late_write: Millis,
    /// `None` without the member's lock.
    pub(crate) node: Option<Node>,
    pub(crate) poll: Option<OpenPoll>,
    pub(crate) is_failing_over: bool,
    peers: Peers,
    ticket: Option<Ticket>,
}

impl World {
    pub(crate) fn newest_agent(&self, member: usize) -> Option<AgentId> {
        let mut agents = self.agents.iter();
        agents.rposition(|agent| agent.is_alive && agent.member == member)
    }

    pub(crate) fn start_missing_agents(&mut self) {
        for member in 0..self.incus.state.members {
            let is_due = self.is_on(member) && self.now >= self.machines[member].agent_due;
            if is_due && self.newest_agent(member).is_none() {
                self.start_agent(member);
            }
        }
    }

    pub(crate) fn start_agent(&mut self, member: usize) {
        let (id, delay) = (self.agents.len(), self.rng.u64(..SECOND));
        self.machines[member].kernel.has_table = true;
        self.agents.push(Agent {
            member,
            is_alive: true,
            ..Agent::default()
        });
        self.wake(id, delay, move |world| {
            world.beat(id);
            world.pass(id);
        });
    }

    /// Runs `action` in the agent's process, once that isn't paused.
    pub(crate) fn wake(
        &mut self,
        id: AgentId,
        delay: Millis,
        action: impl FnOnce(&mut Self) + 'static,
    ) {
        self.schedule(delay, move |world| {
            let agent = &world.agents[id];
            if agent.is_alive && world.now < agent.paused_until {
                world.wake(id, agent.paused_until - world.now, action);
            } else if agent.is_alive {
                action(world);
            }
        });
    }

    pub(crate) fn resume(
        &mut self,
        (id, thread): (AgentId, Thread),
        delay: Millis,
        action: impl FnOnce(&mut Self) + 'static,
    ) {
        let stall = self.agents[id].stalled_until[thread as usize].saturating_sub(self.now);
        self.wake(id, stall + delay, action);
    }

    pub(crate) fn hearing(&self, id: AgentId) -> Hearing {
        let agent = &self.agents[id];
        agent
            .peers
            .hearing(agent.node.as_ref().map(Node::boot), self.clock())
    }

    pub(crate) fn lock_holder(&self, member: usize) -> Option<AgentId> {
        let mut agents = self.agents.iter();
        agents.position(|agent| agent.is_alive && agent.member == member && agent.node.is_some())
    }

    /// Makes the agent begin from its member's file.
    pub(crate) fn load(&mut self, id: AgentId) {
        let memory = match &self.machines[self.agents[id].member].file {
            Some(memory) if self.has(Sabotage::FileKeepsOnlyBootId) => sabotage::only_boot(memory),
            // The text lacks what only a process knows.
            Some(memory) => serde_json::from_value(serde_json::json!(memory)).expect("a memory"),
            None => Memory::new(BootId(self.rng.u64(..))),
        };
        let began = if self.has(Sabotage::NewAgentClaimsSilence) {
            Duration::ZERO
        } else {
            self.clock()
        };
        self.agents[id].node = Some(Node::new(memory, Ticket::new(self.rng.u64(..)), began));
    }

    pub(crate) fn save(&mut self, id: AgentId) {
        let agent = &mut self.agents[id];
        if let Some(memory) = agent.node.as_mut().and_then(Node::take_changes) {
            self.machines[agent.member].file = Some(memory.clone());
        }
    }

    fn beat(&mut self, id: AgentId) {
        let is_free = self.lock_holder(self.agents[id].member).is_none();
        if self.agents[id].node.is_none() && (is_free || self.has(Sabotage::NoLock)) {
            self.load(id);
        }
        let (now, agent) = (self.clock(), &mut self.agents[id]);
        if let Some(node) = &mut agent.node {
            let mut outputs = node.beat();
            outputs.extend(agent.peers.beat(node.boot(), now));
            self.send(id, outputs);
        }
        let interval = BEAT_INTERVAL.as_millis() as Millis;
        self.wake(id, interval, move |world| world.beat(id));
    }

    fn send(&mut self, id: AgentId, outputs: Vec<Output>) {
        self.save(id);
        for output in outputs {
            match output {
                Output::Kernel(command @ Command::Store(ticket)) => {
                    self.agents[id].ticket = Some(ticket);
                    self.command(id, command);
                    if self.has(Sabotage::TicketIsNotConfirmed) {
                        self.on_answer(id, Answer::Stored(ticket));
                    }
                }
                Output::Kernel(command) => {
                    if matches!(command, Command::Open(..)) {
                        self.reach(Point::Open, Some((id, Thread::Pass)));
                    }
                    self.command(id, command);
                }
                Output::Lan(message) => self.broadcast(id, message),
                Output::Ping(_) | Output::Reset(_) => {}
            }
        }
    }

    pub(crate) fn on_answer(&mut self, id: AgentId, answer: Answer) {
        if answer == Answer::TableGone && !self.has(Sabotage::TableIsNotReloaded) {
            self.agents[id].is_alive = false;
            return;
        }
        let now = self.clock();
        if let Some(node) = &mut self.agents[id].node {
            let outputs = node.on_answer(answer, now);
            self.send(id, outputs);
        }
    }

    pub(crate) fn on_message(&mut self, id: AgentId, sender: AgentId, message: &Message) {
        let altered = self.alter(message, self.agents[id].ticket);
        let message = altered.as_ref().unwrap_or(message);
        let (now, agent) = (self.clock(), &mut self.agents[id]);
        agent
            .peers
            .on_message(message, agent.node.as_ref().map(Node::boot), now);
        let outputs = agent
            .node
            .as_mut()
            .map(|node| node.on_message(message, now));
        self.save(id);
        for output in outputs.unwrap_or_default() {
            match output {
                Output::Lan(answer) => self.reply(id, sender, answer),
                other => self.send(id, vec![other]),
            }
        }
        self.count_answer(id, message);
    }
}
