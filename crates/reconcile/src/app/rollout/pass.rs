//! The one loop that changes an app, for rollouts and removals: look, decide, record, execute, wait.
//!
//! Before: `rollout.rs`. After: `domain::app::rollout::decide` for what to do, `store.rs` to record it, `execute.rs` to do
//! it. What a pass learns that Incus does not keep (a kept output, a failed start) is carried to the next pass here.

mod agent;
mod hosts;
mod look;
mod perform;
mod record;
mod watch;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use domain::app::observation::silence::SilentMembers;
use domain::app::observation::{Observation, Workload};
use domain::app::rollout::step::Step;
use domain::app::rollout::step_results::{
    CreateFailed, MAX_FAILED_PASSES, StepResults, TooManyFailures,
};
use domain::app::rollout::{self, Decision, Next, PROBE_INTERVAL};
use domain::app::spec::{AppType, Strategy};
use domain::value::moment::Moment;
use tokio::time::Instant;

use super::permit::Permit;
use super::remove::Removal;
use super::{Addresses, CreateInputs, Rollout};
use crate::cluster::event_waiter::EventWaiter;
use crate::context::clock;
use crate::context::deadline::Deadline;
use crate::context::journal;
use crate::context::retry::RetryBudget;
use crate::error::Error;
use crate::service::{self, Tracker};

use look::{ask, look};
use perform::{Performed, lanes, perform};
use record::{annotate, record};
use watch::SuspendDetector;

/// An unanswered step counts as failed after so many passes in a row.
const UNANSWERED: u32 = 3;

/// No wait is shorter, whatever the clocks say.
const SHORTEST_WAIT: Duration = Duration::from_millis(20);

/// What this rollout keeps from pass to pass.
#[derive(Default)]
struct Memory {
    /// Whether the cluster can be asked.
    retries: RetryBudget,
    /// The workloads whose create is known to have ended.
    ran: BTreeSet<String>,
    /// The addresses that the health checks of the last pass have seen.
    addresses: Addresses,
    watch: SuspendDetector,
    tracker: Tracker,
    silence: SilentMembers,
    /// Workloads that have restarted and have not answered since.
    restarted: BTreeSet<String>,
    /// Whether a workload on trial has not been checked since the last gap. Its older health stamp then proves nothing.
    is_unheard: bool,
    /// Whether this rollout has recorded anything: until then, what it finds on record is another one's.
    recorded: bool,
    results: StepResults,
    /// How often an executor of an older revision was faster with its record.
    outrun: u32,
    /// Whether the apply is over, and on its way back.
    is_over: bool,
    /// The errors of creates, by instance name, as Incus gave them.
    create_errors: BTreeMap<String, incus::Error>,
}

/// Whether everything on trial has answered, so that what was said of it stands by its stamp.
fn is_heard(rollout: &Rollout<'_>, observation: &Observation, now: Moment) -> bool {
    let on_trial = rollout::to_probe(rollout.spec, observation, &rollout.work, now);
    on_trial
        .iter()
        .all(|workload| observation.probes.contains_key(&workload.name))
}

/// Where the passes lead.
pub(super) enum Goal<'a> {
    /// The app is as declared.
    Declared,
    /// Nothing of the app is left.
    Removed(&'a mut Removal),
}

/// Runs passes until the goal is reached.
pub(super) async fn run(
    rollout: &mut Rollout<'_>,
    inputs: &CreateInputs,
    mut goal: Goal<'_>,
) -> Result<Observation, Error> {
    let mut waiter = EventWaiter::listen(rollout.cluster).await;
    let mut memory = Memory {
        // The stamps of another process at this revision are of another clock.
        is_unheard: rollout.found.work.revision == rollout.revision,
        ..Memory::default()
    };
    let mut hosts = hosts::Hosts::default();
    let mut deadline = rollout.deadline.clone();
    let mut turn = Permit::new(&rollout.cluster.permits);
    loop {
        let now = clock::now();
        if memory.watch.was_suspended(now, Instant::now()) {
            rollout.work.restart_trials();
            memory.silence = SilentMembers::default();
            memory.is_unheard = true;
        }
        let asked_at = Instant::now();
        let looked = match &mut goal {
            Goal::Declared => look(rollout, &memory.ran, &mut memory.tracker).await,
            Goal::Removed(removal) => removal.observe(rollout).await,
        };
        let mut observation = match looked {
            Ok(observation) => observation,
            Err(error) if deadline.is_expired() => return Err(error),
            Err(error) => {
                memory.retries.backoff(error).await?;
                continue;
            }
        };
        memory.retries.reset();
        if !agent::believes(rollout, &observation, asked_at.elapsed()).await? {
            continue;
        }
        let (decision, coming) = match &mut goal {
            Goal::Declared => {
                let (memory, waiter, deadline) = (&mut memory, &mut waiter, &mut deadline);
                let (decision, coming) =
                    decide(rollout, &mut observation, memory, waiter, deadline, now).await?;
                (decision, Some(coming))
            }
            Goal::Removed(removal) => (removal.decide(rollout, &observation).await?, None),
        };
        let mut decision = decision.without(&inputs.render.secrets, &rollout.work);
        memory.results.record_kills(&mut decision.work, now);
        annotate(rollout, &mut decision, &observation, now);
        if decision.steps.is_empty() {
            turn.release();
        } else if !turn.acquire(&deadline).await {
            continue;
        }
        if !record(rollout, &decision, &mut memory).await? {
            continue;
        }
        journal::log_decision(&rollout.spec.name, rollout.revision, &decision);
        agent::spares_itself(rollout, &decision)?;
        let lanes = lanes(&decision.steps, &observation);
        let busy = (rollout.is_first() && !lanes.is_empty())
            .then(|| rollout.cluster.reads.executing.begin());
        let performed = match perform(rollout, inputs, lanes, &deadline, &mut memory).await {
            Err(Error::RecordTaken { .. }) if memory.may_catch_up() => {
                rollout.catch_up().await?;
                continue;
            }
            performed => performed?,
        };
        let next = match performed {
            Performed::Wholly => {
                memory.is_unheard &= !is_heard(rollout, &observation, now);
                let unheard = |name: &String| !observation.probes.contains_key(name);
                memory.restarted.retain(unheard);
                decision.next
            }
            Performed::InPart => Next::Wait(PROBE_INTERVAL),
        };
        drop(coming);
        turn.release();
        if let Some(busy) = busy {
            deadline.stop.run_until_cancelled(busy.end()).await;
        }
        // A later pass repeats what fails here, so only the last pass of a rollout reports it.
        while let Err(error) = hosts.sync(rollout, &observation).await
            && next == Next::Converged
            && matches!(goal, Goal::Declared)
        {
            memory.retries.backoff(error).await?;
        }
        match next {
            Next::Again => {}
            Next::Wait(time) => {
                let left = deadline
                    .expires_at
                    .saturating_duration_since(Instant::now());
                let time = time.min(left).max(SHORTEST_WAIT);
                let ours = |name: &str| {
                    let named = |workload: &Workload| workload.name == name;
                    observation.workloads.iter().any(named)
                };
                tokio::select! {
                    biased;
                    () = waiter.wait(time, ours) => {}
                    () = deadline.stop.cancelled() => {}
                }
            }
            Next::Converged => {
                rollout.addresses = memory.addresses;
                return Ok(observation);
            }
            Next::Failed(failure) => {
                return Err(Error::RolloutFailed {
                    app: rollout.spec.name.clone(),
                    failure,
                });
            }
            Next::Conflict(conflict) => {
                return Err(Error::Conflict {
                    app: rollout.spec.name.clone(),
                    conflict,
                });
            }
            Next::OutOfReach(workloads) => {
                return Err(Error::Irreplaceable {
                    app: rollout.spec.name.clone(),
                    workloads: workloads.iter().map(Workload::name_and_member).collect(),
                });
            }
            Next::NoAddress(workload) => return Err(Error::NoAddress { workload }),
            Next::NoMember(cause) => {
                return Err(Error::NoMember {
                    app: rollout.spec.name.clone(),
                    cause,
                });
            }
        }
    }
}

/// Asks the workloads on trial, and decides the next steps towards the declaration.
async fn decide<'a>(
    rollout: &Rollout<'a>,
    observation: &mut Observation,
    memory: &mut Memory,
    waiter: &mut EventWaiter,
    deadline: &mut Deadline,
    now: Moment,
) -> Result<(Decision, Reservation<'a>), Error> {
    memory.complete(observation, rollout.spec.r#type.strategy(), now)?;
    agent::limit(rollout, observation);
    (observation.probes, memory.addresses) = ask(rollout, observation, now).await;
    agent::judge(rollout, observation).await;
    observation.answered_at = Some(clock::now());
    if memory.is_unheard {
        observation.forget_health();
    }
    // Asked last: what has answered before it restarted has proven nothing.
    memory.restarted.extend(waiter.restarted());
    observation.restarted(&memory.restarted);
    if rollout.spec.r#type == AppType::Agent {
        // Incus restarts an agent that has ended, so no list may ever show it stopped.
        memory.results.restarted(&memory.restarted);
    }
    let (mut decision, coming) = choose(rollout, observation, now);
    if let Err(over) = check_for_end(rollout, observation, now, &decision) {
        match memory.rollback(rollout, observation, now, deadline) {
            Some(way_back) => decision = way_back,
            None => return Err(over),
        }
    }
    Ok((decision, coming))
}

/// What is decided, with an eye on what other apps of this process are about to make; they see the same of this one until
/// the steps are done.
fn choose<'a>(
    rollout: &Rollout<'a>,
    observation: &mut Observation,
    now: Moment,
) -> (Decision, Reservation<'a>) {
    let coming = &rollout.cluster.reservations;
    let mut announced = coming.lock().unwrap_or_else(PoisonError::into_inner);
    for (member, workloads) in announced.iter() {
        *observation.load.entry(member.clone()).or_default() += workloads;
    }
    service::with_reserved(rollout.cluster, observation);
    let decision = rollout::decide(rollout.spec, observation, &rollout.work, now);
    service::reserve(rollout.cluster, &decision.steps);
    let member = |step: &Step| match step {
        Step::Create { member, .. } => member.clone(),
        _ => None,
    };
    let members: Vec<String> = decision.steps.iter().filter_map(member).collect();
    for member in &members {
        *announced.entry(member.clone()).or_default() += 1;
    }
    drop(announced);
    (decision, Reservation { coming, members })
}

/// Workloads that are announced until they are made, or are not going to be.
struct Reservation<'a> {
    coming: &'a Mutex<BTreeMap<String, usize>>,
    members: Vec<String>,
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        let mut announced = self.coming.lock().unwrap_or_else(PoisonError::into_inner);
        for member in &self.members {
            if let Some(workloads) = announced.get_mut(member) {
                *workloads = workloads.saturating_sub(1);
            }
        }
    }
}

impl Memory {
    /// Adds to what was seen what Incus does not keep.
    fn complete(
        &mut self,
        observation: &mut Observation,
        strategy: Strategy,
        now: Moment,
    ) -> Result<(), Error> {
        self.silence.mark_lost(observation, now);
        let ran = observation.workloads.iter().filter(|one| one.ever_started);
        self.ran = ran.map(|one| one.name.clone()).collect();
        let applied = self.results.apply(observation, strategy);
        applied.map_err(|unmade| self.unmade(unmade))
    }

    /// Another process has written a newer record. Whether this one may still go on from that; it must win a record of its own
    /// then, before it changes anything.
    fn may_catch_up(&mut self) -> bool {
        self.recorded = false;
        self.outrun += 1;
        self.outrun <= MAX_FAILED_PASSES
    }

    /// What is not left as it is when the apply is over: it gets the time of a step that was begun.
    fn rollback(
        &mut self,
        rollout: &Rollout<'_>,
        observation: &Observation,
        now: Moment,
        deadline: &mut Deadline,
    ) -> Option<Decision> {
        let way_back = rollout::rollback(rollout.spec, observation, &rollout.work, now)?;
        if !core::mem::replace(&mut self.is_over, true) {
            *deadline = Deadline::for_rollback();
        }
        (!deadline.is_expired()).then_some(way_back)
    }

    /// A step failed: the next pass observes what is there and tries again, unless that has gone on for too long.
    fn disturbed_by(&mut self, step: &Step, error: Error) -> Result<(), Error> {
        // The result is unknown, which is not the workload's fault. The next look shows it.
        if error.is_unanswered() && self.results.disturbances() < UNANSWERED {
            return Ok(());
        }
        if let Err(TooManyFailures) = self.results.disturbed_by(step, &error.to_string()) {
            return Err(error);
        }
        if let (Step::Create { name, .. }, Error::Incus(error)) = (step, error) {
            self.create_errors.insert(name.clone(), error);
        }
        Ok(())
    }

    /// What to tell of a create that left nothing behind.
    fn unmade(&mut self, unmade: CreateFailed) -> Error {
        match self.create_errors.remove(&unmade.name) {
            Some(error) => error.into(),
            None => Error::Unmade(unmade),
        }
    }
}

/// The safe point: before anything of this pass is recorded. What has converged is not thrown away.
fn check_for_end(
    rollout: &Rollout<'_>,
    observation: &Observation,
    now: Moment,
    decision: &Decision,
) -> Result<(), Error> {
    if decision.next == Next::Converged {
        return Ok(());
    }
    let phase = rollout.phase(observation, now);
    rollout.deadline.check(&rollout.spec.name, phase)
}
