//! Repeats passes until a member matches its declaration or is removed.

use domain::member::removal;
use domain::member::spec::{MemberSpec, OnDestroy};
use serde_json::Value as Json;

use super::pass::{self, PAUSE, PassOutcome, RemovalOutcome};
use super::wait::Wait;
use super::{Attempts, Call, MemberError, Publication, Settled, Tombstone, missing, read_cluster};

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
                    left: Ok(Vec::new()),
                });
            }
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
        settled.missing.push(unfinished(&error));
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
        missing.push(unfinished(&error));
    }
    Ok(Settled {
        missing,
        view,
        left: Ok(Vec::new()),
    })
}

fn unfinished(error: &MemberError) -> String {
    format!("the last step of its creation ({error})")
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
