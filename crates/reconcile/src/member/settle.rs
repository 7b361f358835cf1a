//! Pass after pass, until a member is as declared, or is none any more.

use domain::member::removal;
use domain::member::spec::{MemberSpec, OnDestroy};
use serde_json::Value as Json;

use super::pass::{self, PAUSE, Passed, Removed};
use super::wait::Wait;
use super::{Attempts, Call, Grave, Publication, Settled, Trouble, missing, view};

/// Continues until nothing more can be done for the member.
pub(super) async fn settle(
    call: &Call<'_>,
    spec: &MemberSpec,
    publication: &mut Publication,
) -> Result<Settled, Trouble> {
    let mut wait = Wait::new(call, &spec.name);
    let mut attempts = Attempts::default();
    loop {
        let (cluster, changes, ends) = (call.cluster, call.changes, call.ends);
        let passed = pass::pass(cluster, spec, publication, changes, &mut attempts, ends).await;
        wait.came_to(attempts.steps());
        match passed {
            Ok(Passed::Settled { missing, view }) => {
                return Ok(Settled {
                    missing,
                    view: *view,
                    left: Ok(Vec::new()),
                });
            }
            Ok(Passed::Refused(refusal)) => return Err(Trouble::Refused(refusal)),
            Ok(Passed::Waiting(waiting)) => {
                let time = pass::patience(&waiting);
                wait.for_(&waiting, waiting.word(), time).await?;
            }
            Err(error) => wait.for_calm(error).await?,
        }
    }
}

/// The same for a member that has no state yet, and marks its revision: from then on no other configuration may take it.
pub(super) async fn create(
    call: &Call<'_>,
    spec: &MemberSpec,
    publication: &mut Publication,
    declaration: Json,
) -> Result<Settled, Trouble> {
    let mut settled = match settle(call, spec, publication).await {
        Ok(settled) => settled,
        Err(trouble) => listed(call, spec, publication, trouble).await?,
    };
    let declaration = settled.missing.is_empty().then_some(declaration);
    if let Err(error) = publication.finish(call.cluster, declaration).await {
        let trouble = Trouble::Failed(error);
        if trouble.is_anothers() {
            return Err(trouble);
        }
        settled.missing.push(unfinished(&trouble));
    }
    Ok(settled)
}

/// A create that was cut off has come far enough if the cluster lists the member by now.
async fn listed(
    call: &Call<'_>,
    spec: &MemberSpec,
    publication: &mut Publication,
    trouble: Trouble,
) -> Result<Settled, Trouble> {
    // The member of this name may be another machine.
    if matches!(trouble, Trouble::Refused(_)) || trouble.is_anothers() {
        return Err(trouble);
    }
    let Ok(Some(view)) = view(call.cluster).await else {
        return Err(trouble);
    };
    if view.seen.member(&spec.name).is_none() {
        return Err(trouble);
    }
    // It may have become a member with the last step. If nothing can be written now, its next change does that.
    if let Err(error) = publication.keep_up(call.cluster, Some(&view)).await {
        let failed = Trouble::Failed(error);
        if failed.is_anothers() {
            return Err(failed);
        }
    }
    let mut missing = missing(spec, &view.seen);
    if missing.is_empty() {
        missing.push(unfinished(&trouble));
    }
    Ok(Settled {
        missing,
        view,
        left: Ok(Vec::new()),
    })
}

fn unfinished(trouble: &Trouble) -> String {
    format!("the last step of its creation ({trouble})")
}

/// Continues until it is no member any more. What the user has to know is known only then.
pub(super) async fn leave(
    call: &Call<'_>,
    spec: &MemberSpec,
    mut grave: Grave,
    applied: OnDestroy,
) -> Result<Option<Vec<removal::Warning>>, Trouble> {
    let _leaving = call.changes.leaving();
    let mut wait = Wait::new(call, &spec.name);
    let mut attempts = Attempts::default();
    loop {
        let (cluster, changes, ends) = (call.cluster, call.changes, call.ends);
        let (grave, attempts) = (&mut grave, &mut attempts);
        let removed = pass::remove(cluster, spec, grave, applied, changes, attempts, ends).await;
        wait.came_to(attempts.steps());
        match removed {
            Ok(Removed::Gone { warnings }) => return Ok(Some(warnings)),
            Ok(Removed::Foreign) => return Ok(None),
            Ok(Removed::Refused(refusal)) => return Err(Trouble::Stays(refusal)),
            Ok(Removed::Waiting(removal::Waiting::Cluster)) => wait.for_cluster().await?,
            Ok(Removed::Waiting(waiting)) => wait.for_(&waiting, waiting.word(), PAUSE).await?,
            Err(error) => wait.for_calm(error).await?,
        }
    }
}
