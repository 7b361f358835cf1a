//! The requests of an automatic failover, in the order of `fail_over` and `end_lease` in `reconcile`. Every agent may act
//! here, which includes all that two agents do when both believe that they are the acting one.

use core::time::Duration;

use domain_fleet::store::network_lease::HolderRecord;
use domain_protection::network_lease::fence::{POLL_TIME, Poll, check_proof};
use domain_protection::network_lease::message::Message;
use domain_protection::network_lease::outlook::check_armed;

use crate::agent::{AgentId, Thread};
use crate::sabotage::Sabotage;
use crate::state::{MAX_LOSS, StandbyCopy, State, Workload, member_name};
use crate::story::Point;
use crate::world::{Millis, World};

pub(crate) struct OpenPoll {
    poll: Poll,
    began: Duration,
    attempt: Attempt,
    next: fn(&mut World, Attempt),
}

#[derive(Clone, Copy)]
struct Attempt {
    id: AgentId,
    from: usize,
    /// The last heartbeat of `from`.
    outage: Millis,
    copy: StandbyCopy,
    /// The number of the move's record as this agent knows it.
    revision: u64,
    has_lock: bool,
}

impl Attempt {
    fn thread(self) -> (AgentId, Thread) {
        (self.id, Thread::Failover)
    }
}

impl World {
    fn armed_record(&self, state: &State, member: usize) -> Option<HolderRecord> {
        let listed = state
            .workloads_on(member)
            .filter(|_| !self.has(Sabotage::NoCheckOfWorkloads));
        let names = Vec::from_iter(listed.map(Workload::name));
        let names = names.iter().map(String::as_str);
        check_armed(state.record.as_deref(), member_name(member), names)
            .ok()
            .cloned()
    }

    pub(crate) fn consider_failover(&mut self, id: AgentId, state: &State) {
        let (agent, from) = (&self.agents[id], state.home);
        let may_act = self
            .trouble
            .acting
            .is_none_or(|member| member == agent.member);
        if !state.is_offline[from] || state.locked_at.is_some() || agent.is_failing_over || !may_act
        {
            return;
        }
        if let Some(copy) = state.usable_copy(self.now)
            && let Some(record) = self.armed_record(state, from)
            && (self.now < self.trouble.suspect || self.hearing(id).suspects(&record))
        {
            self.agents[id].is_failing_over = true;
            let attempt = Attempt {
                id,
                from,
                outage: state.heartbeats[from],
                copy,
                revision: state.move_revision,
                has_lock: false,
            };
            self.poll(attempt, record, None, Self::lock);
        }
    }

    fn lock(&mut self, attempt: Attempt) {
        self.reach(Point::Lock, Some(attempt.thread()));
        let lock = move |world: &mut Self| {
            let state = &mut world.incus.state;
            let is_next = state.move_revision == attempt.revision;
            if is_next {
                (state.locked_at, state.move_revision) = (Some(world.now), attempt.revision + 1);
            }
            is_next
        };
        self.write(attempt.thread(), lock, move |world, has_lock| {
            if !has_lock {
                return world.give_up(attempt);
            }
            let revision = attempt.revision + 1;
            let attempt = Attempt {
                revision,
                has_lock,
                ..attempt
            };
            world.read(attempt.thread(), move |world, state| {
                world.fence(attempt, state)
            });
        });
    }

    fn fence(&mut self, attempt: Attempt, state: Option<State>) {
        let state = state.filter(|state| {
            state.is_offline[attempt.from] && state.heartbeats[attempt.from] == attempt.outage
        });
        let found =
            state.and_then(|state| Some((self.armed_record(&state, attempt.from)?, state.epoch)));
        let Some((record, epoch)) = found else {
            return self.give_up(attempt);
        };
        if record.fenced && self.has(Sabotage::FenceReusesRecord) {
            return self.prove(attempt, record, epoch);
        }
        self.reach(Point::Fence, Some(attempt.thread()));
        let (epoch, record, fence) = (epoch + 1, record.to_fence(), record.to_fence());
        let create = move |world: &mut Self| world.create_record(epoch, fence);
        self.write(attempt.thread(), create, move |world, is_done| {
            if !is_done {
                return world.give_up(attempt);
            }
            world.read(attempt.thread(), move |world, state| {
                let is_highest = state.is_some_and(|state| state.epoch == epoch);
                if is_highest || world.has(Sabotage::FenceTrustsItsWrite) {
                    world.prove(attempt, record, epoch);
                } else {
                    world.give_up(attempt);
                }
            });
        });
    }

    fn prove(&mut self, attempt: Attempt, record: HolderRecord, epoch: u64) {
        self.reach(Point::Fenced, Some(attempt.thread()));
        if self.has(Sabotage::NoSecondPoll) {
            return self.commit(attempt);
        }
        let fence = (!self.has(Sabotage::PollTellsNoEpoch)).then_some(epoch);
        self.resume(attempt.thread(), 0, move |world| {
            world.poll(attempt, record, fence, Self::commit);
        });
    }

    fn commit(&mut self, attempt: Attempt) {
        self.reach(Point::Proven, Some(attempt.thread()));
        let commit = move |world: &mut Self| {
            let state = &mut world.incus.state;
            if state.move_revision != attempt.revision {
                return false;
            }
            state.failovers.push((state.volume, attempt.copy.at));
            world.switch_to(attempt.copy.member);
            world.reach(Point::Committed, Some(attempt.thread()));
            true
        };
        self.write(attempt.thread(), commit, move |world, _| {
            world.agents[attempt.id].is_failing_over = false;
        });
    }

    fn give_up(&mut self, attempt: Attempt) {
        let unlock = move |world: &mut Self| {
            let state = &mut world.incus.state;
            let is_own = attempt.has_lock && state.move_revision == attempt.revision;
            if is_own {
                (state.locked_at, state.move_revision) = (None, attempt.revision + 1);
            }
            is_own
        };
        self.write(attempt.thread(), unlock, move |world, _| {
            world.agents[attempt.id].is_failing_over = false;
        });
    }

    /// Continues with `next` if the poll proves the end of the lease.
    fn poll(
        &mut self,
        attempt: Attempt,
        record: HolderRecord,
        fence: Option<u64>,
        next: fn(&mut Self, Attempt),
    ) {
        let (id, began) = (attempt.id, self.clock());
        let poll = Poll::new(record, fence, self.rng.u64(..), began);
        let question = poll.question();
        self.agents[id].poll = Some(OpenPoll {
            poll,
            began,
            attempt,
            next,
        });
        let rounds = if self.has(Sabotage::PollNeverEnds) {
            40
        } else {
            1
        };
        self.ask(id, question, rounds);
    }

    /// The agent's process ends a poll only later than `Poll` does, so that `Poll` itself must refuse late answers.
    fn ask(&mut self, id: AgentId, question: Message, rounds: u32) {
        self.broadcast(id, question.clone());
        self.reply(id, id, question.clone());
        self.wake(id, 2 * POLL_TIME.as_millis() as Millis, move |world| {
            let poll = &mut world.agents[id].poll;
            if poll
                .as_ref()
                .is_none_or(|open| open.poll.question() != question)
            {
                return;
            }
            if rounds > 1 {
                world.ask(id, question, rounds - 1);
            } else if let Some(open) = poll.take() {
                world.give_up(open.attempt);
            }
        });
    }

    pub(crate) fn count_answer(&mut self, id: AgentId, message: &Message) {
        let Some(mut open) = self.agents[id].poll.take() else {
            return;
        };
        let now = if self.has(Sabotage::PollNeverEnds) {
            open.began
        } else {
            self.clock()
        };
        open.poll.on_message(message, now);
        let (Some(silence), attempt) = (open.poll.proof(), open.attempt) else {
            self.agents[id].poll = Some(open);
            return;
        };
        let age = Duration::from_millis(self.now - attempt.copy.at);
        let max_loss = Duration::from_millis(MAX_LOSS);
        let verdict = check_proof(member_name(attempt.from), Some(silence), age, max_loss);
        if verdict.is_ok() || self.has(Sabotage::NoCheckOfLoss) {
            (open.next)(self, attempt);
        } else {
            self.give_up(attempt);
        }
    }
}
