//! Writes the numbered records of a long operation, such as a move. A process claims the next number before each phase,
//! so only one process works on an operation. The last record is an end marker, and the next operation continues the
//! numbering from it. So no number is used twice, and a process that has missed another one's record can't write a
//! higher one.

use std::collections::BTreeSet;

use domain_fleet::store::entry::{Kind, RevisionName};
use domain_fleet::store::record::{END_MARK, Keys, Record, encode};

use super::{Fleet, WRITER, claim_revision, delete, names, prune};
use crate::clock;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;

/// Returns the name of the latest record in `fleet`. Its number is 0 if there has never been one.
pub(crate) fn latest(fleet: &Fleet, kind: Kind, name: &str) -> RevisionName {
    let number = fleet.record_numbers.get(&(kind, name.to_owned()));
    RevisionName {
        kind,
        name: name.to_owned(),
        revision: number.copied().unwrap_or(0),
    }
}

/// Writes the record after `latest`, and updates `latest`.
///
/// # Errors
/// `StoreError::OperationTaken` (`Overtaken` for a data record) if another process has written that record or a later
/// one.
pub(crate) async fn write(
    context: &Context,
    latest: &mut RevisionName,
    record: &impl Record,
) -> Result<(), Error> {
    claim_next(context, latest, encode(record)?).await
}

async fn claim_next(
    context: &Context,
    latest: &mut RevisionName,
    mut keys: Keys,
) -> Result<(), Error> {
    let next = RevisionName {
        revision: latest.revision + 1,
        ..latest.clone()
    };
    keys.insert(WRITER.to_owned(), clock::writer());
    Fence::new(context).check_role().await?;
    let names = retry_transient(|| claim_revision(&context.cluster, &next, keys.clone())).await?;
    *latest = next;
    // Ignore an error, because the next write or the end of the operation deletes any leftover.
    let _ = prune(&context.cluster, &names, latest).await;
    Ok(())
}

/// Replaces the records of an operation with its end marker, unless another process has taken it over.
pub(crate) async fn end(context: &Context, latest: &RevisionName) -> Result<(), Error> {
    let mark = Keys::from([(END_MARK.to_owned(), "true".to_owned())]);
    match claim_next(context, &mut latest.clone(), mark).await {
        Ok(()) => clear(&context.cluster, latest).await,
        Err(error) if error.is_overtaken() => Ok(()),
        Err(error) => Err(error),
    }
}

/// Deletes the records up to `latest`, lowest first.
pub(crate) async fn clear(cluster: &Cluster, latest: &RevisionName) -> Result<(), Error> {
    let names = retry_transient(|| names(cluster)).await?;
    let is_own = |one: &&RevisionName| {
        one.kind == latest.kind && one.name == latest.name && one.revision <= latest.revision
    };
    let own: BTreeSet<RevisionName> = names.iter().filter(is_own).cloned().collect();
    delete(cluster, own.into_iter().collect()).await
}
