//! The records of long tasks, such as a move. A process claims the next number before each phase, so only one process
//! works on a task. The records are deleted when the task ends.

use std::collections::BTreeSet;

use domain::store::entry::{Kind, RevisionName};
use serde::Serialize;

use super::{WRITER, claim_revision, delete, document, names, prune};
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::context::{Context, clock};
use crate::error::Error;

/// Returns the name of a task's latest record. `number` is `None` for a new task.
///
/// A new task counts from the current time. So a paused process can't mistake a later task's record for its own.
pub(crate) fn latest(kind: Kind, name: &str, number: Option<u64>) -> RevisionName {
    let revision = number.unwrap_or_else(|| clock::now().0.unsigned_abs());
    RevisionName {
        kind,
        name: name.to_owned(),
        revision,
    }
}

/// Writes the record after `latest`, and updates `latest`.
///
/// # Errors
/// `StoreError::Overtaken` if another process has written that record or a later one.
pub(crate) async fn write(
    context: &Context,
    latest: &mut RevisionName,
    key: &str,
    record: &impl Serialize,
) -> Result<(), Error> {
    let next = RevisionName {
        revision: latest.revision + 1,
        ..latest.clone()
    };
    let mut keys = document::write(key, record)?;
    keys.insert(WRITER.to_owned(), clock::writer());
    Fence::new(context).check_role().await?;
    let names = retry_transient(|| claim_revision(&context.cluster, &next, keys.clone())).await?;
    *latest = next;
    // The next write or the end of the task deletes what is left.
    let _ = prune(&context.cluster, &names, latest).await;
    Ok(())
}

/// Deletes the records up to `latest`, lowest first.
pub(crate) async fn end(context: &Context, latest: &RevisionName) -> Result<(), Error> {
    let names = retry_transient(|| names(&context.cluster)).await?;
    let is_own = |one: &&RevisionName| {
        one.kind == latest.kind && one.name == latest.name && one.revision <= latest.revision
    };
    let own: BTreeSet<RevisionName> = names.iter().filter(is_own).cloned().collect();
    delete(&context.cluster, own.into_iter().collect()).await
}
