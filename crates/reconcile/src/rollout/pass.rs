//! The loop that changes an app, for rollouts and removals. Each stage of a pass has its own submodule.

mod decide;
mod execute;
mod hosts;
mod observe;
mod record;
mod suspend;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::{Observation, ObservedVolume, Workload};
use domain_spec::value::moment::Moment;
use domain_workloads::needs::StartHistory;
use domain_workloads::rollout::memory::Memory;
use domain_workloads::rollout::policy::{Limits, Policy, skipped_places};
use domain_workloads::rollout::{Inputs, Next};
use tokio::time::Instant;

use super::permit::Permit;
use super::remove::Removal;
use super::{Addresses, Rollout, Target};
use crate::clock;
use crate::cluster::event_waiter::EventWaiter;
use crate::context::deadline::Deadline;
use crate::context::journal;
use crate::context::retry::RetryBudget;
use crate::error::{Error, RolloutError};
use crate::service::Tracker;

/// The shortest wait between two passes, in case the clock jumps.
const MIN_WAIT: Duration = Duration::from_millis(20);

pub(super) enum Goal<'a> {
    /// The app is as declared.
    Declared(&'a Target),
    /// Nothing of the app is left.
    Removed(&'a mut Removal),
}

/// The result of the last pass.
pub(super) struct Outcome {
    pub(super) observation: Observation,
    /// The addresses that the last health checks found.
    pub(super) addresses: Addresses,
    /// Whether the agent skipped a change to a replica because the agent's policy forbids that change.
    pub(super) is_partial: bool,
}

/// The state that one rollout keeps from pass to pass.
pub(super) struct Passes<'r, 'a> {
    rollout: &'r mut Rollout<'a>,
    goal: Goal<'r>,
    memory: Memory,
    /// The agent's limits at the start of this pass; `None` in an apply.
    limits: Option<Limits>,
    /// The start of this pass.
    now: Moment,
    /// Extra time for a rollback to restart the old workload, once the caller's own deadline has expired.
    rollback_deadline: Option<Deadline>,
    permit: Permit<'a>,
    retries: RetryBudget,
    /// Limits the wait for the first heartbeats after an election of the database leader.
    election_retries: RetryBudget,
    events: EventWaiter,
    suspend: suspend::SuspendDetector,
    tracker: Tracker,
    hosts: hosts::Hosts,
    start_history: StartHistory,
    records: record::Attempts,
    addresses: Addresses,
    /// The cached volumes of the last pass. Set only if all workloads were running then, and no step has changed a
    /// workload or a volume since.
    volumes: Option<Vec<ObservedVolume>>,
    /// The names of the workloads whose create operation in Incus is known to have ended.
    created: BTreeSet<String>,
    /// The errors of failed creates, by instance name.
    create_errors: BTreeMap<String, incus::Error>,
}

impl<'r, 'a> Passes<'r, 'a> {
    /// Runs passes until the goal is reached or can't be reached.
    #[tracing::instrument(name = "rollout", level = "error", skip_all, fields(revision = rollout.revision))]
    pub(super) async fn run(
        rollout: &'r mut Rollout<'a>,
        goal: Goal<'r>,
    ) -> Result<Outcome, Error> {
        let mut this = Self::new(rollout, goal).await;
        loop {
            let Some(observation) = this.observe().await? else {
                continue;
            };
            let decision = this.decide(&observation).await?;
            if !this.acquire_permit(&decision).await || !this.record(&decision).await? {
                continue;
            }
            journal::log_decision(&decision);
            let next = this.execute(decision, &observation).await?;
            this.permit.release();
            this.sync_hosts(&observation, &next).await?;
            match next {
                Next::Again => {}
                Next::Wait(time) => this.wait(time, &observation).await,
                Next::Converged => return Ok(this.outcome(observation)),
                Next::Failed(failure) => {
                    return Err(Error::Rollout(RolloutError::RolloutFailed {
                        app: this.app(),
                        failure,
                    }));
                }
                Next::Conflict(conflict) => {
                    return Err(Error::Rollout(RolloutError::Conflict {
                        app: this.app(),
                        conflict,
                    }));
                }
                Next::NoMember(cause) => {
                    return Err(Error::Rollout(RolloutError::NoMember {
                        app: this.app(),
                        cause,
                    }));
                }
                Next::NoAddress(workload) => {
                    return Err(Error::Rollout(RolloutError::NoAddress { workload }));
                }
                Next::OutOfReach(workloads) => return Err(this.out_of_reach(&workloads)),
            }
        }
    }

    async fn new(rollout: &'r mut Rollout<'a>, goal: Goal<'r>) -> Self {
        let mut memory = Memory::default();
        // If another process began this rollout, restart the health timers, because its clock may differ from ours.
        memory.health.has_gap = rollout.found.rollout_record.revision == rollout.revision;
        Self {
            goal,
            memory,
            limits: None,
            now: clock::now(),
            rollback_deadline: None,
            permit: Permit::new(&rollout.cluster().permits),
            retries: RetryBudget::default(),
            election_retries: RetryBudget::default(),
            events: EventWaiter::listen(rollout.cluster()).await,
            suspend: suspend::SuspendDetector::default(),
            tracker: Tracker::default(),
            hosts: hosts::Hosts::default(),
            start_history: StartHistory::default(),
            records: record::Attempts::default(),
            addresses: Addresses::new(),
            volumes: None,
            created: BTreeSet::new(),
            create_errors: BTreeMap::new(),
            rollout,
        }
    }

    fn inputs<'s>(&'s self, observation: &'s Observation) -> Inputs<'s> {
        let Rollout {
            spec,
            rollout_record,
            scope,
            ..
        } = &*self.rollout;
        let of_agent = self.limits.as_ref().map(|limits| Policy::Agent {
            scope: *scope,
            limits,
        });
        Inputs::new(spec, observation, rollout_record, self.now)
            .with_memory(&self.memory)
            .with_policy(of_agent.unwrap_or(Policy::Unrestricted))
    }

    fn deadline(&self) -> &Deadline {
        self.rollback_deadline
            .as_ref()
            .unwrap_or(self.rollout.deadline())
    }

    fn app(&self) -> String {
        self.rollout.spec.name.clone()
    }

    /// Waits for `time`, or until an event concerns one of the app's workloads.
    async fn wait(&mut self, time: Duration, observation: &Observation) {
        let deadline = self.deadline().clone();
        let left = deadline
            .expires_at
            .saturating_duration_since(Instant::now());
        let is_ours = |name: &str| observation.workload(name).is_some();
        let waiting = self.events.wait(time.min(left).max(MIN_WAIT), is_ours);
        tokio::select! {
            biased;
            () = waiting => {}
            () = deadline.stop.cancelled() => {}
        }
    }

    fn outcome(self, observation: Observation) -> Outcome {
        Outcome {
            is_partial: !skipped_places(&self.inputs(&observation)).is_empty(),
            addresses: self.addresses,
            observation,
        }
    }

    fn out_of_reach(&self, workloads: &[Workload]) -> Error {
        let (app, workloads) = (
            self.app(),
            workloads.iter().map(Workload::name_and_member).collect(),
        );
        match self.goal {
            Goal::Declared(_) => Error::Rollout(RolloutError::Irreplaceable { app, workloads }),
            Goal::Removed(_) => Error::Rollout(RolloutError::OutOfReach { app, workloads }),
        }
    }
}
