//! Runs one pass for a member: executes steps until the member is done or has to wait. The caller waits, reports the
//! reason, and starts the next pass. Cancellation stops a pass between two steps.

use core::time::Duration;
use std::sync::Arc;

use domain_fleet::member::{MemberSpec, OnDestroy, Role};
use domain_machines::member::decide::{decide, is_listed_as_declared};
use domain_machines::member::decision::{Decision, Refusal, Waiting};
use domain_machines::member::observation::{Candidate, Cluster as ObservedCluster, Observation};
use domain_machines::member::order::{Change, Kind};
use domain_machines::member::removal::{self, Removal, removal};
use domain_machines::member::step::Step;

use super::queue::ChangePermit;
use super::{Attempts, Changes, ClusterSnapshot, Publication, Tombstone, execute, observe};
use crate::context::Context;
use crate::context::deadline::Deadline;
use crate::error::{Error, StepError};
use crate::{clock, store};

/// The default poll interval. Polling faster wouldn't help, because installing a machine takes minutes.
pub(super) const PAUSE: Duration = Duration::from_secs(2);

/// The poll interval while a machine's Incus version differs from the cluster's. Each retry uses up a join token.
const LONG_PAUSE: Duration = Duration::from_secs(10);

/// The poll interval while waiting for a bootstrap or a join, which usually ends quickly.
const SHORT_PAUSE: Duration = Duration::from_millis(250);

#[derive(Debug, Clone)]
pub enum PassOutcome {
    /// The machine is a member, and no step is left.
    Settled {
        /// The declared settings that the member still lacks, described for the user.
        missing: Vec<String>,
        /// The last snapshot of the cluster.
        view: Box<ClusterSnapshot>,
    },
    /// The next pass begins with this step. Only the agent asks for this outcome, to show the step.
    Next(Step),
    /// No step is possible yet. The caller waits, and then starts the next pass.
    Waiting(Waiting),
    /// A person or another process has to act first.
    Refused(Refusal),
}

#[derive(Debug, Clone)]
pub enum RemovalOutcome {
    /// The machine is no longer a member.
    Gone {
        /// Warnings for the operator.
        warnings: Vec<removal::Warning>,
    },
    /// The removal can't continue yet, for example while the member is being evacuated.
    Waiting(removal::Waiting),
    Refused(removal::Refusal),
    /// Another configuration owns the member, and nothing was changed.
    Foreign,
}

/// Executes steps until the member matches its declaration or has to wait.
///
/// Steps run under a lock (the permit), so this process changes one member at a time, the bootstrap member first. The
/// pass first reads the machine without that lock, so an unreachable machine delays no other member. The pass stores
/// the member's spec in the fleet project as soon as the cluster lists the member.
///
/// # Errors
/// A failed step, which the next pass retries. `StepError::MemberStopped` between two steps. `StepError::OtherOwner`,
/// before any step, if another configuration owns the member.
pub async fn pass(
    context: &Context,
    spec: &MemberSpec,
    publication: &mut Publication,
    changes: &Changes,
    attempts: &mut Attempts,
) -> Result<PassOutcome, Error> {
    let context = &context.with_cluster(context.cluster.for_members());
    let Context {
        cluster, deadline, ..
    } = context;
    attempts.begin();
    let evacuates = spec.state == Some(domain_fleet::member::State::Evacuated);
    let observed = observe::all(cluster, spec, attempts, evacuates).await?;
    attempts.update_timers(spec, &observed.0);
    let decision = decide_and_publish(context, spec, publication, attempts, &observed).await?;
    if attempts.must_announce(&decision) || !matches!(decision, Decision::Do(_)) {
        return to_outcome(spec, decision, observed.1, changes);
    }
    let kind = match spec.role {
        Role::Bootstrap => Kind::Bootstrap,
        Role::Join => Kind::Join,
    };
    let permit = acquire_permit(changes, kind, spec, deadline).await?;
    // Reuse the observation, unless we waited for the permit: another member's change may have altered the cluster.
    let mut observed = (!permit.has_waited()).then_some(observed);
    loop {
        let observed = match observed.take() {
            Some(observed) => observed,
            None => observe::all(cluster, spec, attempts, evacuates).await?,
        };
        let decision = decide_and_publish(context, spec, publication, attempts, &observed).await?;
        let must_announce = attempts.must_announce(&decision);
        match decision {
            Decision::Do(step) if !must_announce => {
                perform(context, spec, &observed.0.candidate, &step, attempts).await?;
            }
            decision => return to_outcome(spec, decision, observed.1, changes),
        }
    }
}

/// Decides the next step, and publishes the member's declaration. Skips publishing if the decision is a refusal, if the
/// deadline has expired with work left, or if the cluster's only member is still applying its seed.
async fn decide_and_publish(
    context: &Context,
    spec: &MemberSpec,
    publication: &mut Publication,
    attempts: &Attempts,
    (observation, view): &(Observation, Option<ClusterSnapshot>),
) -> Result<Decision, Error> {
    let Context {
        cluster, deadline, ..
    } = context;
    let decision = decide(spec, observation, &attempts.history);
    let seen = observation.cluster.as_ref();
    let publishes = match decision {
        Decision::Refuse(_) => false,
        Decision::Done { .. } => true,
        Decision::Do(_) | Decision::Wait(_) => !deadline.is_expired(),
    };
    if publishes && !seen.is_some_and(ObservedCluster::is_initializing) {
        publication
            .publish_if_listed(cluster, view.as_ref())
            .await?;
    }
    Ok(decision)
}

fn to_outcome(
    spec: &MemberSpec,
    decision: Decision,
    seen: Option<ClusterSnapshot>,
    changes: &Changes,
) -> Result<PassOutcome, Error> {
    match decision {
        Decision::Wait(Waiting::Cluster) if changes.has_failed() => {
            Err(Error::Member(StepError::BootstrapFailed {
                member: spec.name.clone(),
            }))
        }
        Decision::Wait(waiting) => Ok(PassOutcome::Waiting(waiting)),
        Decision::Refuse(refusal) => Ok(PassOutcome::Refused(refusal)),
        Decision::Done { missing } => Ok(PassOutcome::Settled {
            missing,
            view: Box::new(seen.unwrap_or_default()),
        }),
        Decision::Do(step) => Ok(PassOutcome::Next(step)),
    }
}

/// Executes removal steps until the member is gone or has to wait. `applied` is the last applied `on_destroy`.
///
/// Without `force`, deletes no instances or volumes of other owners. Before the first step, marks the member as
/// destroyed in the fleet project (the tombstone). Before each later step, checks that no apply has added the member
/// again. A removal that is refused or cancelled before its first step writes nothing.
///
/// # Errors
/// A failed step, which the next pass retries. `StepError::MemberStopped` or `StoreError::Overtaken` between two steps.
pub async fn remove(
    context: &Context,
    spec: &MemberSpec,
    tombstone: &mut Tombstone,
    applied: OnDestroy,
    changes: &Changes,
    attempts: &mut Attempts,
) -> Result<RemovalOutcome, Error> {
    let context = &context.with_cluster(context.cluster.for_members());
    let Context {
        cluster, deadline, ..
    } = context;
    let _permit = acquire_permit(changes, Kind::Remove, spec, deadline).await?;
    loop {
        let (mut observation, _) = observe::all(cluster, spec, attempts, applied.evacuate).await?;
        let mut fleet = Arc::default();
        if let Some(seen) = &mut observation.cluster {
            fleet = store::read_fleet(cluster).await?;
            seen.primary = fleet
                .agent()
                .and_then(|(_, record)| record.spec()?.primary.clone());
            let mut answering = seen.members.iter_mut().filter(|one| one.server.is_some());
            if let Some(member) = answering.find(|one| one.name == spec.name)
                && !fleet.data.is_empty()
            {
                Box::pin(super::copies::observe(cluster, member)).await?;
            }
        }
        attempts.update_timers(spec, &observation);
        attempts.record_other_removals(changes.others_leave());
        // Check the owner only if a cluster was found, because the owner is stored in the cluster's fleet project.
        if observation.cluster.is_some() && tombstone.is_foreign(cluster).await? {
            return Ok(RemovalOutcome::Foreign);
        }
        let is_pending = observation.cluster.is_some() && tombstone.is_pending(cluster).await?;
        let decision = if is_pending && !is_listed_as_declared(spec, &observation) {
            removal::before_join(spec, &observation)
        } else {
            removal(spec, &observation, applied, &attempts.history)
        };
        let member = observation
            .cluster
            .as_ref()
            .and_then(|seen| seen.member(&spec.name));
        match decision.admitted(member.map(|member| member.status), &fleet, clock::now()) {
            Removal::Do(step) => {
                if deadline.is_expired() {
                    return Err(stopped(spec, &step));
                }
                // Without a tombstone, the agent would create the workload again.
                if matches!(step, Step::DeleteWorkload { .. }) && fleet.agent().is_some() {
                    tombstone.require(spec);
                }
                tombstone.write_or_check(cluster).await?;
                perform(context, spec, &observation.candidate, &step, attempts).await?;
            }
            Removal::Wait(waiting) => {
                attempts.waits_for(&waiting);
                return Ok(RemovalOutcome::Waiting(waiting));
            }
            Removal::Refuse(refusal) => return Ok(RemovalOutcome::Refused(refusal)),
            Removal::Gone { warnings } => {
                tombstone.write_or_check(cluster).await?;
                tombstone.clear(cluster).await;
                return Ok(RemovalOutcome::Gone { warnings });
            }
        }
    }
}

/// How long to wait before the next pass.
pub(super) fn poll_interval(waiting: &Waiting) -> Duration {
    match waiting {
        Waiting::Cluster | Waiting::Joining => SHORT_PAUSE,
        Waiting::VersionRefused(_) => LONG_PAUSE,
        _ => PAUSE,
    }
}

/// Executes a step and records its result for the next decision.
pub(super) async fn perform(
    context: &Context,
    spec: &MemberSpec,
    candidate: &Candidate,
    step: &Step,
    attempts: &mut Attempts,
) -> Result<(), Error> {
    let deadline = &context.deadline;
    attempts.record_step(step);
    tracing::info!("{step}");
    match deadline
        .run_step(execute::execute(context, spec, candidate, step))
        .await
    {
        Some(Ok(())) => Ok(()),
        Some(Err(error)) => attempts.record_failure(step, error),
        // The deadline expired or the apply was cancelled, either before the step or while Incus was running it.
        None => Err(stopped(spec, step)),
    }
}

fn stopped(spec: &MemberSpec, before: &impl ToString) -> Error {
    Error::Member(StepError::MemberStopped {
        member: spec.name.clone(),
        before: before.to_string(),
    })
}

/// Waits for the right to change the cluster's members.
async fn acquire_permit<'a>(
    changes: &'a Changes,
    kind: Kind,
    spec: &MemberSpec,
    deadline: &Deadline,
) -> Result<ChangePermit<'a>, Error> {
    let name = spec.name.clone();
    let permit = changes.acquire(Change { kind, name }, deadline).await;
    permit.ok_or_else(|| stopped(spec, &"wait for the changes of other members"))
}
