//! Repeats passes until a member matches its declaration or is removed.

use domain_fleet::member::{MemberSpec, OnDestroy};
use domain_fleet::store::entry::ResumeInfo;
use domain_machines::member::decide::decide;
use domain_machines::member::decision::{Decision, Waiting};
use domain_machines::member::removal;
use serde_json::Value as Json;

use super::pass::{self, PAUSE, PassOutcome, RemovalOutcome};
use super::wait::Wait;
use super::{Attempts, Call, MemberError, Publication, Settled, Tombstone, missing, read_cluster};
use crate::member::{ClusterSnapshot, Error, StepError};

/// The placeholder for the missing settings if a create has failed, but no particular setting is known to be missing.
const UNFINISHED: &str = "the last step of its creation";

/// Runs passes until no step is left for the member.
#[tracing::instrument(name = "member", level = "error", skip_all, fields(name = %spec.name))]
pub(super) async fn settle(
    call: &Call<'_>,
    spec: &MemberSpec,
    publication: &mut Publication,
) -> Result<Settled, MemberError> {
    let mut wait = Wait::new(call, &spec.name);
    let mut attempts = Attempts::default();
    loop {
        let (context, changes) = (&call.context, call.changes);
        let outcome = pass::pass(context, spec, publication, changes, &mut attempts).await;
        wait.note_progress(attempts.steps());
        match outcome {
            Ok(PassOutcome::Settled { missing, view }) => {
                return Ok(Settled {
                    missing,
                    view: *view,
                    cause: None,
                    left: Ok(Vec::new()),
                });
            }
            Ok(PassOutcome::Next(_)) => {}
            Ok(PassOutcome::Refused(refusal)) => return Err(MemberError::Refused(refusal)),
            Ok(PassOutcome::Waiting(waiting)) => {
                let time = pass::poll_interval(&waiting);
                wait.for_condition(&waiting, waiting.keyword(), time)
                    .await?;
            }
            Err(error) => wait.backoff(error).await?,
        }
    }
}

/// Waits until the cluster exists. If the machine is not ready, leaves the join to the agent and returns a snapshot of
/// the cluster. Otherwise returns `None`.
pub(super) async fn hand_over_unless_ready(
    call: &Call<'_>,
    spec: &MemberSpec,
    publication: &mut Publication,
    info: ResumeInfo,
) -> Result<Option<ClusterSnapshot>, MemberError> {
    let (cluster, attempts) = (&call.context.cluster.for_members(), Attempts::default());
    let mut wait = Wait::new(call, &spec.name);
    loop {
        match super::observe::all(cluster, spec, &attempts, false).await {
            Ok((observation, Some(view))) if !view.seen.is_initializing() => {
                let decision = decide(spec, &observation, &attempts.history);
                if view.seen.member(&spec.name).is_some()
                    || !matches!(decision, Decision::Wait(waiting) if waiting.is_for_machine())
                {
                    return Ok(None);
                }
                publication.hand_over(cluster, info).await?;
                return Ok(Some(view));
            }
            Ok(_) if call.changes.has_failed() => {
                return Err(Error::Member(StepError::BootstrapFailed {
                    member: spec.name.clone(),
                })
                .into());
            }
            Ok(_) => {
                wait.for_condition(&Waiting::Cluster, Waiting::Cluster.keyword(), PAUSE)
                    .await?
            }
            Err(error) => wait.backoff(error).await?,
        }
    }
}

/// Like [`settle`] for a new member. Also marks the revision as created, so that no other configuration can take the
/// member over.
pub(super) async fn create(
    call: &Call<'_>,
    spec: &MemberSpec,
    publication: &mut Publication,
    declaration: Json,
) -> Result<Settled, MemberError> {
    let mut settled = match settle(call, spec, publication).await {
        Ok(settled) => settled,
        Err(error) => succeed_if_listed(call, spec, publication, error).await?,
    };
    let declaration = settled.missing.is_empty().then_some(declaration);
    if let Err(error) = publication.finish(&call.context.cluster, declaration).await {
        let error = MemberError::Failed(error);
        if error.is_foreign() {
            return Err(error);
        }
        settled.missing.push(UNFINISHED.to_owned());
        settled.cause = Some(describe(&error));
    }
    Ok(settled)
}

/// Turns a failed create into a partial success if the cluster lists the member by now.
async fn succeed_if_listed(
    call: &Call<'_>,
    spec: &MemberSpec,
    publication: &mut Publication,
    error: MemberError,
) -> Result<Settled, MemberError> {
    // These errors stay failures even if the cluster lists the member's name, which may belong to another machine.
    if matches!(error, MemberError::Refused(_)) || error.is_foreign() {
        return Err(error);
    }
    let Ok(Some(view)) = read_cluster(&call.context.cluster).await else {
        return Err(error);
    };
    if view.seen.member(&spec.name).is_none() {
        return Err(error);
    }
    // The member has joined despite the error, so publish its declaration. If that fails, the next apply publishes it.
    if let Err(error) = publication
        .publish_if_listed(&call.context.cluster, Some(&view))
        .await
    {
        let failed = MemberError::Failed(error);
        if failed.is_foreign() {
            return Err(failed);
        }
    }
    let mut missing = missing(spec, &view.seen);
    if missing.is_empty() {
        missing.push(UNFINISHED.to_owned());
    }
    Ok(Settled {
        missing,
        cause: Some(describe(&error)),
        view,
        left: Ok(Vec::new()),
    })
}

fn describe(error: &MemberError) -> String {
    match error {
        MemberError::Failed(error) => error.describe(),
        other => other.to_string(),
    }
}

/// Runs removal passes until the member is gone, and returns the warnings for the user.
#[tracing::instrument(name = "member", level = "error", skip_all, fields(name = %spec.name))]
pub(super) async fn leave(
    call: &Call<'_>,
    spec: &MemberSpec,
    mut tombstone: Tombstone,
    applied: OnDestroy,
) -> Result<Option<Vec<removal::Warning>>, MemberError> {
    let _leaving = call.changes.leaving();
    let mut wait = Wait::new(call, &spec.name);
    let mut attempts = Attempts::default();
    loop {
        let (context, changes) = (&call.context, call.changes);
        let (tombstone, attempts) = (&mut tombstone, &mut attempts);
        let removed = pass::remove(context, spec, tombstone, applied, changes, attempts).await;
        wait.note_progress(attempts.steps());
        match removed {
            Ok(RemovalOutcome::Gone { warnings }) => return Ok(Some(warnings)),
            Ok(RemovalOutcome::Foreign) => return Ok(None),
            Ok(RemovalOutcome::Refused(refusal)) => return Err(MemberError::Stays(refusal)),
            Ok(RemovalOutcome::Waiting(removal::Waiting::Cluster)) => wait.for_cluster().await?,
            Ok(RemovalOutcome::Waiting(waiting)) => {
                wait.for_condition(&waiting, waiting.keyword(), PAUSE)
                    .await?
            }
            Err(error) => wait.backoff(error).await?,
        }
    }
}
