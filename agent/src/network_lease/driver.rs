//! Connects the state machines of `domain_protection` to the member. It stores the node's memory before any result leaves.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use domain_fleet::store::network_lease::{BootId, LeaseId, LeaseMember};
use domain_fleet::view::FleetView;
use domain_protection::network_lease::fence::Poll;
use domain_protection::network_lease::message::{Message, Output, Ticket};
use domain_protection::network_lease::{Hearing, LeaseSetup, Memory, Node, Peers, Step, Table};
use reconcile::network_lease::PollRequest;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::release::ReleaseHandler;
use super::{Input, LeaseHost};

/// A poll repeats its question, because a frame may be lost.
const QUESTIONS: usize = 3;

pub(super) struct LeaseDriver {
    pub(super) host: Arc<dyn LeaseHost>,
    started_at: Instant,
    /// `None` without the member's lock.
    pub(super) node: Option<Node>,
    pub(super) setup: LeaseSetup,
    pub(super) peers: Peers,
    pub(super) releases: ReleaseHandler,
    polls: Vec<(Poll, oneshot::Sender<Duration>)>,
    /// What to publish about this member; `None` leaves that to the agent with the lock.
    pub(super) state: Option<LeaseMember>,
    news: News,
}

/// The facts whose change needs a pass.
#[derive(Default, PartialEq)]
struct News {
    hearing: Hearing,
    node: Option<(Table, (usize, usize), bool)>,
    problem: Option<String>,
}

impl LeaseDriver {
    pub(super) fn new(host: Arc<dyn LeaseHost>, fleet_project: &str) -> Self {
        Self {
            host,
            started_at: Instant::now(),
            node: None,
            setup: LeaseSetup::default(),
            peers: Peers::default(),
            releases: ReleaseHandler::new(fleet_project),
            polls: Vec::new(),
            state: None,
            news: News::default(),
        }
    }

    fn now(&self) -> Duration {
        self.started_at.elapsed()
    }

    fn boot(&self) -> Option<BootId> {
        self.node.as_ref().map(Node::boot)
    }

    pub(super) fn lock(&mut self) {
        if self.node.is_some() {
            return;
        }
        let locked = self.host.lock();
        self.setup.has_folder = !locked
            .as_ref()
            .is_err_and(|error| error.kind() != ErrorKind::WouldBlock);
        if let Ok(text) = locked {
            // With a new id, the member holds nothing and is no voter of any record. So an unreadable text is harmless.
            let memory = serde_json::from_str(&text)
                .unwrap_or_else(|_| Memory::new(BootId(self.host.random())));
            self.node = Some(Node::new(
                memory,
                Ticket::new(self.host.random()),
                self.now(),
            ));
            tracing::info!("this agent keeps the network leases of its member");
        }
    }

    pub(super) fn unlock(&mut self) {
        (self.node, self.setup.has_folder, self.setup.problem) = (None, false, None);
        self.host.unlock();
    }

    pub(super) fn beat(&mut self, inputs: &mpsc::Sender<Input>) {
        // The fleet may have stopped using leases since this beat was scheduled.
        if !self.setup.is_active() {
            return;
        }
        self.lock();
        self.host.connect(inputs);
        let now = self.now();
        self.polls.retain(|(poll, _)| !poll.is_over(now));
        if let Some(node) = &mut self.node {
            let outputs = [node.beat(), self.peers.beat(node.boot(), now)].concat();
            self.send(&outputs);
        }
    }

    pub(super) fn on_input(&mut self, input: Input) {
        let now = self.now();
        match input {
            Input::Kernel(answer) => {
                let outputs = self.node.as_mut().map(|node| node.on_answer(answer, now));
                self.setup.had_table |= self.table() == Table::Loaded;
                self.send(&outputs.unwrap_or_default());
            }
            Input::Lan(message) => self.on_message(&message),
            Input::Arp(address) => self.peers.on_arp(address, now),
            Input::Datagram(datagram) => {
                let present = self.hearing().present;
                let Some(node) = &mut self.node else { return };
                let release = || node.release(|boot| present.contains(boot));
                let reply = self.releases.answer(&datagram, &*self.host, now, release);
                if let Some((address, reply)) = reply.filter(|_| self.store()) {
                    self.host.reply(address, &reply);
                }
            }
        }
    }

    fn on_message(&mut self, message: &Message) {
        let now = self.now();
        self.peers.on_message(message, self.boot(), now);
        let outputs = self.node.as_mut().map(|node| node.on_message(message, now));
        self.send(&outputs.unwrap_or_default());
        self.count(message);
    }

    fn count(&mut self, message: &Message) {
        let now = self.now();
        for (mut poll, sender) in core::mem::take(&mut self.polls) {
            poll.on_message(message, now);
            match poll.proof() {
                Some(silence) => drop(sender.send(silence)),
                None => self.polls.push((poll, sender)),
            }
        }
    }

    pub(super) fn begin_poll(&mut self, request: PollRequest) {
        let poll = Poll::new(
            request.record,
            request.fence,
            self.host.random(),
            self.now(),
        );
        let question = poll.question();
        self.polls.push((poll, request.silence));
        self.send(&vec![Output::Lan(question.clone()); QUESTIONS]);
        self.on_message(&question);
    }

    fn send(&mut self, outputs: &[Output]) {
        if !self.store() {
            return;
        }
        for output in outputs {
            self.host.send(output);
            // This member's own voter answers this agent's polls too.
            if let Output::Lan(message @ Message::Silence { .. }) = output {
                self.count(message);
            }
        }
    }

    /// Stores the node's changes. After a failure, the next beat begins again from the stored text.
    fn store(&mut self) -> bool {
        let Some(memory) = self.node.as_mut().and_then(Node::take_changes) else {
            return true;
        };
        let text = serde_json::to_string(memory).map_err(std::io::Error::from);
        let stored = text.and_then(|text| self.host.store(&text));
        if let Err(error) = &stored {
            self.unlock();
            self.setup.problem = Some(format!("the agent can't write into /run: {error}"));
        }
        stored.is_ok()
    }

    /// Takes in one read of the cluster, and returns the requests that follow from it.
    pub(super) fn observe(&mut self, view: &FleetView<'_>, member: &str) -> Vec<Step> {
        let (hearing, new_id) = (self.hearing(), || LeaseId(self.host.random()));
        let (mut steps, state) =
            self.setup
                .observe(view, member, self.node.as_mut(), &hearing, new_id);
        self.state = state;
        steps.retain(|_| self.store() && self.node.is_some());
        steps
    }

    pub(super) fn table(&self) -> Table {
        self.node.as_ref().map_or(Table::Unknown, Node::table)
    }

    pub(super) fn hearing(&self) -> Hearing {
        self.peers.hearing(self.boot(), self.now())
    }

    pub(super) fn closed(&self) -> BTreeSet<String> {
        self.node.as_ref().map(Node::closed).unwrap_or_default()
    }

    /// Whether anything has changed since the last call that needs a pass.
    pub(super) fn take_news(&mut self) -> bool {
        let node = self.node.as_ref();
        let news = News {
            hearing: self.hearing(),
            node: node.map(|node| (node.table(), node.progress(), node.is_guarding())),
            problem: self.setup.problem.clone(),
        };
        core::mem::replace(&mut self.news, news) != self.news
    }
}
