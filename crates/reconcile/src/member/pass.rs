//! One pass of a member: as far as it can without waiting, towards what is declared or until it is no member any more.
//!
//! A pass ends where something has to be waited for. The caller decides how long, tells the user, and makes the next one. If
//! the call ends, a pass stops between two steps.

use core::time::Duration;

use domain::member::decide::decide;
use domain::member::decision::{Decision, Refusal, Waiting};
use domain::member::observation::{Candidate, Cluster as Seen, Observation};
use domain::member::order::{Change, Kind};
use domain::member::removal::{self, Removal, removal};
use domain::member::spec::{MemberSpec, OnDestroy, Role};
use domain::member::step::Step;

use super::turns::ChangePermit;
use super::{Attempts, Changes, ClusterSnapshot, Publication, Tombstone, execute, observe};
use crate::context::Context;
use crate::context::deadline::Deadline;
use crate::error::Error;

/// How often what is awaited is looked at: a machine takes minutes to be installed, and a second to be asked.
pub(super) const PAUSE: Duration = Duration::from_secs(2);

/// Each try of a machine that the cluster has refused costs a token, and an update takes minutes.
const LONG_PAUSE: Duration = Duration::from_secs(10);

/// Nearly always enough for what another change in this cluster takes.
const SHORT_PAUSE: Duration = Duration::from_millis(250);

/// How far a pass came.
#[derive(Debug, Clone)]
pub enum PassOutcome {
    /// It is a member, and nothing more can be done for it.
    Settled {
        /// What it still lacks, in the user's words.
        missing: Vec<String>,
        /// What was seen last.
        view: Box<ClusterSnapshot>,
    },
    /// Something has to happen elsewhere first.
    Waiting(Waiting),
    /// A person or another process has to act first.
    Refused(Refusal),
}

/// How far a removal came.
#[derive(Debug, Clone)]
pub enum RemovalOutcome {
    /// It is no member any more, or not ours to ask for.
    Gone {
        /// What a careful operator has to know.
        warnings: Vec<removal::Warning>,
    },
    /// Something has to happen elsewhere first.
    Waiting(removal::Waiting),
    /// It stays.
    Refused(removal::Refusal),
    /// It belongs to another configuration, and nothing was touched.
    Foreign,
}

/// Goes as far towards the declaration as it can without waiting.
///
/// # Expected flow
/// The first look takes no turn, so a silent machine delays no other member. Within its turn the pass observes, decides and
/// executes repeatedly. It publishes the declaration as soon as the cluster lists the member.
///
/// # Guarantees
/// In one process one change of a cluster's members runs at a time, the bootstrap first. A token is made last, and is in
/// memory only.
///
/// # Errors
/// A step that failed; the next pass takes it up. [`Error::MemberStopped`] between two steps. [`Error::OtherOwner`] before
/// any step towards a member that is another configuration's.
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
    let looked = observe::all(cluster, spec, attempts).await?;
    attempts.saw(spec, &looked.0);
    let decision = decided(context, spec, publication, attempts, &looked).await?;
    if !matches!(decision, Decision::Do(_)) {
        return passed(spec, decision, looked.1, changes);
    }
    let kind = match spec.role {
        Role::Bootstrap => Kind::Bootstrap,
        Role::Join => Kind::Join,
    };
    let turn = acquire_permit(changes, kind, spec, deadline).await?;
    // The look is still valid if no other member had the turn first.
    let mut looked = Some(looked).filter(|_| !turn.has_waited());
    loop {
        let looked = match looked.take() {
            Some(looked) => looked,
            None => observe::all(cluster, spec, attempts).await?,
        };
        match decided(context, spec, publication, attempts, &looked).await? {
            Decision::Do(step) => {
                perform(context, spec, &looked.0.candidate, &step, attempts).await?;
            }
            decision => return passed(spec, decision, looked.1, changes),
        }
    }
}

/// Decides, and publishes the declaration. It publishes nothing after a refusal, if no step can follow, or while the first
/// machine is still applying its seed.
async fn decided(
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
    if publishes && !seen.is_some_and(Seen::is_initializing) {
        publication
            .publish_if_listed(cluster, view.as_ref())
            .await?;
    }
    Ok(decision)
}

fn passed(
    spec: &MemberSpec,
    decision: Decision,
    seen: Option<ClusterSnapshot>,
    changes: &Changes,
) -> Result<PassOutcome, Error> {
    match decision {
        Decision::Wait(Waiting::Cluster) if changes.has_failed() => Err(Error::BootstrapFailed {
            member: spec.name.clone(),
        }),
        Decision::Wait(waiting) => Ok(PassOutcome::Waiting(waiting)),
        Decision::Refuse(refusal) => Ok(PassOutcome::Refused(refusal)),
        Decision::Done { missing } => Ok(PassOutcome::Settled {
            missing,
            view: Box::new(seen.unwrap_or_default()),
        }),
        // Only a pass in its turn comes here, and it performs steps.
        Decision::Do(_) => Ok(PassOutcome::Waiting(Waiting::Joining)),
    }
}

/// Goes as far towards a removal as it can without waiting. `applied` is what was applied of `on_destroy`.
///
/// # Guarantees
/// Without `force` it deletes nothing of other owners. It writes the tombstone before the first step, and checks before each
/// step that no apply has added the member again. A removal that is refused or stopped at once writes nothing.
///
/// # Errors
/// A step that failed; the next pass takes it up. [`Error::MemberStopped`] between two steps, [`Error::Overtaken`] there too.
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
    let _turn = acquire_permit(changes, Kind::Remove, spec, deadline).await?;
    loop {
        let (mut observation, _) = observe::all(cluster, spec, attempts).await?;
        if let Some(seen) = &mut observation.cluster {
            seen.primary = observe::primary(cluster).await?;
        }
        attempts.saw(spec, &observation);
        attempts.beside(changes.others_leave());
        // Without a cluster there is no store either, and the decision is to wait.
        if observation.cluster.is_some() && tombstone.is_foreign(cluster).await? {
            return Ok(RemovalOutcome::Foreign);
        }
        match removal(spec, &observation, applied, &attempts.history) {
            Removal::Do(step) => {
                if deadline.is_expired() {
                    return Err(stopped(spec, &step));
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

/// Performs a step; what it teaches is kept for the next decision.
async fn perform(
    context: &Context,
    spec: &MemberSpec,
    candidate: &Candidate,
    step: &Step,
    attempts: &mut Attempts,
) -> Result<(), Error> {
    let deadline = &context.deadline;
    attempts.note(step);
    tracing::info!("{step}");
    match deadline
        .run_step(execute::execute(context, spec, candidate, step))
        .await
    {
        Some(Ok(())) => Ok(()),
        Some(Err(error)) => attempts.learn(step, error),
        // Not begun, or left to Incus.
        None => Err(stopped(spec, step)),
    }
}

fn stopped(spec: &MemberSpec, before: &impl ToString) -> Error {
    Error::MemberStopped {
        member: spec.name.clone(),
        before: before.to_string(),
    }
}

/// Waits for the right to change the cluster's members.
async fn acquire_permit<'a>(
    changes: &'a Changes,
    kind: Kind,
    spec: &MemberSpec,
    deadline: &Deadline,
) -> Result<ChangePermit<'a>, Error> {
    let name = spec.name.clone();
    let turn = changes.acquire(Change { kind, name }, deadline).await;
    turn.ok_or_else(|| stopped(spec, &"wait for the changes of other members"))
}
