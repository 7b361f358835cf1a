//! Destroys a stack. Publishes a tombstone first, so that no app joins the stack while its volumes are being deleted.

use domain_fleet::operation;
use domain_fleet::store::entry::{Entry, Kind};
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::StoredVolume;
use domain_spec::stack::StackSpec;
use domain_workloads::stack::observed::ObservedVolume;
use domain_workloads::stack::{admit, step};

use super::StackError;
use super::revision_name;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;
use crate::protection::{collector, disposal};
use crate::snapshot::stacks;
use crate::{clock, store, tombstone};

/// A request to destroy a stack.
#[derive(Debug, Clone)]
pub struct Destroy {
    pub stack: String,
    /// The id of the configuration that requests the destroy.
    pub owner: String,
    /// Whether to delete the stack's shared volumes too.
    pub deletes_volumes: bool,
    /// Whether to keep a stack whose create never finished, so that the next create continues it.
    pub keeps_unfinished: bool,
}

/// How a destroy ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Destroyed {
    /// The stack is gone.
    Gone {
        /// The shared volumes that were not deleted.
        left: Vec<ObservedVolume>,
    },
    /// The fleet project has no such stack.
    Absent,
    /// The stack belongs to another configuration, and was left alone.
    Foreign,
    /// The stack's create never finished. The stack stays, so that the next create can continue.
    Kept,
}

/// Deletes a stack, unless the stack belongs to an OpenTofu configuration other than `destroy.owner`.
///
/// # Errors
/// If the stack still has apps, or may not be changed. The next destroy continues from the current state.
pub async fn destroy(context: &Context, destroy: &Destroy) -> Result<Destroyed, StackError> {
    let deadline = &context.deadline;
    let result = deadline.run_step(Box::pin(run(context, destroy))).await;
    result.unwrap_or(Err(StackError::Ended))
}

async fn run(context: &Context, destroy: &Destroy) -> Result<Destroyed, StackError> {
    let cluster = &context.cluster;
    let name = destroy.stack.as_str();
    cluster.server().await?;
    let fleet = retry_transient(|| store::read_fleet(cluster)).await?;
    let Some(entry) = fleet.stacks.get(name) else {
        return Ok(Destroyed::Absent);
    };
    if entry.owner != destroy.owner {
        return Ok(Destroyed::Foreign);
    }
    let spec = admit::check_entry(name, entry, &cluster.project)?;
    let unit = &Unit::Stack(name.to_owned());
    crate::operation::check(&fleet, operation::Kind::Destroy, unit)?;
    if destroy.keeps_unfinished && entry.created.is_none() && entry.deleted.is_none() {
        return Ok(Destroyed::Kept);
    }
    if let Some(issue) = admit::check_no_apps(name, &fleet) {
        return Err(issue.into());
    }
    let tombstone = Entry {
        revision: entry.revision + 1,
        deleted: entry.deleted.or_else(|| Some(clock::now())),
        ..entry.clone()
    };
    store::publish(cluster, name, &tombstone).await?;
    let left = retry_transient(|| remove_volumes(context, spec, destroy, &tombstone)).await?;
    let deleted = Vec::from_iter(
        spec.volumes
            .keys()
            .filter(|_| destroy.deletes_volumes)
            .map(|volume| domain_spec::stack::volume_name(name, volume)),
    );
    retry_transient(|| {
        Box::pin(crate::protection::lifecycle::after_destroy(
            context, unit, true, &deleted,
        ))
    })
    .await?;
    crate::networking::isolation::delete_bridge(cluster, name).await;
    retry_transient(|| tombstone::clear(cluster, Kind::Stack, name, tombstone.revision)).await?;
    // Delete expired tombstones. Errors are ignored, because a later apply or destroy tries again.
    let _ = tombstone::sweep(cluster, &fleet, (Kind::Stack, name), clock::now()).await;
    collector::run_after_destroy(context).await;
    Ok(Destroyed::Gone { left })
}

/// Retires the stack's shared volumes if `destroy.deletes_volumes` is set. Returns the volumes that remain.
async fn remove_volumes(
    context: &Context,
    spec: &StackSpec,
    destroy: &Destroy,
    tombstone: &Entry<StackSpec>,
) -> Result<Vec<ObservedVolume>, Error> {
    let cluster = &context.cluster;
    let mut observed = stacks::volumes(cluster, &spec.name).await?;
    if destroy.deletes_volumes {
        let targets = step::to_delete(spec, &observed);
        let is_target = |stored: &StoredVolume| {
            targets
                .iter()
                .any(|one| stored.is_at(&one.pool, &one.name, one.member.as_deref()))
        };
        let revision = revision_name(&spec.name, tombstone.revision);
        let fence = Fence::new(context).with_series(&revision);
        let (unit, destroyed_at) = (
            Unit::Stack(spec.name.clone()),
            tombstone.deleted.unwrap_or_else(clock::now),
        );
        Box::pin(disposal::retire_destroyed(
            &fence,
            &unit,
            destroyed_at,
            is_target,
        ))
        .await?;
        observed = stacks::volumes(cluster, &spec.name).await?;
    }
    Ok(observed.volumes)
}
