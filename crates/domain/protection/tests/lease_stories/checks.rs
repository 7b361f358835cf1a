//! The promises of leases: one writer, a bounded loss, and a fleet that recovers without a person.

use std::fmt;

use domain_protection::network_lease::Node;
use domain_protection::network_lease::message::CardState;

use crate::faults::Trouble;
use crate::sabotage::Sabotage;
use crate::state::{MAX_LOSS, Workload, member_name};
use crate::story::Story;
use crate::world::{Millis, SECOND, TICK, World};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Broken {
    TwoWriters,
    TooMuchLoss,
    StaysClosed,
    StaysGuarded,
    NeverArms,
    NoFailover,
}

pub(crate) struct Failure {
    pub(crate) broken: Broken,
    log: Vec<String>,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\n{:?}", self.log.join("\n"), self.broken)
    }
}

/// What has happened until the faults ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub(crate) failovers: usize,
    pub(crate) releases: usize,
    /// For how long the current workload ran, but was cut off.
    pub(crate) closed: Millis,
}

#[derive(Default)]
pub(crate) struct Judge {
    pub(crate) broken: Option<Broken>,
    pub(crate) releases: usize,
    /// Each member that has lost its power, and the member on which the app worked at that time.
    pub(crate) power_cuts: Vec<(usize, Option<usize>)>,
    /// The newest volume on which a workload has started.
    newest_volume: usize,
    /// When each volume has last taken a client's write.
    written_at: Vec<Millis>,
    closed: Millis,
    log: Vec<String>,
}

/// Plays the story on an armed fleet, and checks the promises of safety.
pub(crate) fn play(story: &Story, sabotage: Option<Sabotage>) -> Result<Outcome, Failure> {
    let mut world = World::new(story, sabotage);
    let outcome = world.suffer(story);
    world.verdict(outcome)
}

/// Also ends the faults, waits for the fleet to recover, and cuts the power of the workload's member.
pub(crate) fn play_and_recover(story: &Story) -> Result<Outcome, Failure> {
    let mut world = World::new(story, None);
    let outcome = world.suffer(story);
    world.recover();
    world.verdict(outcome)
}

impl World {
    pub(crate) fn note(&mut self, text: String) {
        let seconds = self.now as f64 / SECOND as f64;
        self.judge.log.push(format!("{seconds:7.2} {text}"));
    }

    fn card(&self, workload: &Workload) -> CardState {
        self.machines[workload.member]
            .kernel
            .card(workload.mac, self.now)
    }

    fn is_open(&self, workload: &Workload) -> bool {
        workload.is_running && self.card(workload) != CardState::Closed
    }

    /// Returns the member on which the current workload answers.
    pub(crate) fn open_member(&self) -> Option<usize> {
        let current = self.incus.state.current();
        current
            .filter(|one| self.is_open(one))
            .map(|one| one.member)
    }

    pub(crate) fn check_writers(&mut self) {
        let all = &self.incus.state.workloads;
        let running = all.iter().filter(|one| one.is_running);
        let newest = running
            .map(|one| one.volume)
            .fold(self.judge.newest_volume, usize::max);
        self.judge.newest_volume = newest;
        if all
            .iter()
            .any(|one| one.volume < newest && self.is_open(one))
        {
            self.judge.broken.get_or_insert(Broken::TwoWriters);
        }
    }

    pub(crate) fn look(&mut self) {
        self.check_writers();
        let state = &self.incus.state;
        self.judge.written_at.resize(state.volume + 1, 0);
        for workload in &state.workloads {
            if self.is_open(workload) {
                self.judge.written_at[workload.volume] = self.now;
            } else if workload.is_running && workload.generation == state.generation {
                self.judge.closed += TICK;
            }
        }
        let mut failovers = state.failovers.iter();
        if failovers
            .any(|(volume, copied_at)| self.judge.written_at[*volume] > copied_at + MAX_LOSS)
        {
            self.judge.broken.get_or_insert(Broken::TooMuchLoss);
        }
    }

    fn is_armed(&self) -> bool {
        let state = &self.incus.state;
        let boot = |member| Some(self.agents[self.lock_holder(member)?].node.as_ref()?.boot());
        (0..state.members)
            .all(|member| boot(member).is_some() && state.announced[member] == boot(member))
            && state.record.as_ref().is_some_and(|record| {
                let mut here = state.workloads_on(state.home);
                record.member == member_name(state.home)
                    && !record.fenced
                    && record.voters == state.voters()
                    && here.all(|one| record.workloads.contains_key(&one.name()))
            })
    }

    fn has_no_guard(&self) -> bool {
        let agents = self.agents.iter().filter(|agent| agent.is_alive);
        let is_free = |one: &Workload| !one.has_hook && self.card(one) == CardState::Unguarded;
        !agents
            .filter_map(|agent| agent.node.as_ref())
            .any(Node::is_guarding)
            && self.incus.state.workloads.iter().all(is_free)
    }

    fn require(&mut self, otherwise: Broken, seconds: u64, is_met: impl Fn(&Self) -> bool) {
        let deadline = self.now + seconds * SECOND;
        while self.judge.broken.is_none() && !is_met(self) {
            if self.now >= deadline {
                self.judge.broken = Some(otherwise);
            }
            self.run_for(TICK);
        }
    }

    fn suffer(&mut self, story: &Story) -> Outcome {
        self.require(Broken::NeverArms, 30, Self::is_armed);
        let settling = self.rng.u64(3 * SECOND..13 * SECOND);
        self.run_for(settling);
        self.play(&story.events);
        self.run_for(45 * SECOND);
        Outcome {
            failovers: self.incus.state.failovers.len(),
            releases: self.judge.releases,
            closed: self.judge.closed,
        }
    }

    fn recover(&mut self) {
        self.note("the faults end".to_owned());
        let stays_manual = self.incus.state.is_manual;
        self.trouble = Trouble {
            manual: if stays_manual { Millis::MAX } else { 0 },
            ..Trouble::default()
        };
        for machine in &mut self.machines {
            machine.off_until = machine.off_until.min(self.now);
        }
        for agent in &mut self.agents {
            agent.late_write = 0;
        }
        // Pauses, late requests and an interrupted failover end meanwhile.
        self.run_for(50 * SECOND);
        self.require(Broken::StaysClosed, 90, |world| {
            world.open_member().is_some()
        });
        if stays_manual {
            self.require(Broken::StaysGuarded, 90, Self::has_no_guard);
            self.trouble.manual = 0;
        }
        self.require(Broken::NeverArms, 200, Self::is_armed);
        self.run_for(18 * SECOND);
        self.require(Broken::StaysClosed, 0, |world| {
            world.open_member().is_some()
        });
        self.require(Broken::NeverArms, 10, Self::is_armed);
        self.note("the last power cut".to_owned());
        self.cut_power(self.incus.state.home, Millis::MAX);
        self.require(Broken::NoFailover, 35, |world| {
            world.open_member().is_some()
        });
    }

    fn verdict(mut self, outcome: Outcome) -> Result<Outcome, Failure> {
        self.note("the story ends".to_owned());
        let log = self.judge.log;
        self.judge
            .broken
            .map_or(Ok(outcome), |broken| Err(Failure { broken, log }))
    }
}
