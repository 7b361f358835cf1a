//! Destroys a job. Publishes a tombstone first, so that no further run begins.

use domain_automation::job::admit::{self, Applier};
use domain_fleet::job::record::Output;
use domain_fleet::store::entry::{Entry, Kind};
use domain_spec::app::secret::Secrets;

use super::JobError;
use super::follow::{Until, follow};
use crate::context::Context;
use crate::context::retry::retry_transient;
use crate::store::note;
use crate::{clock, image, store, tombstone};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Destroyed {
    Gone,
    /// The fleet project has no such job.
    Absent,
    /// The job belongs to another configuration, and was left alone.
    Foreign,
}

/// Destroys the job. Waits for a run that an apply has started, and stops any other run.
pub async fn destroy(context: &Context, name: &str, owner: &str) -> Result<Destroyed, JobError> {
    let cluster = &context.cluster;
    cluster.server().await?;
    let fleet = retry_transient(|| store::read_fleet(cluster)).await?;
    let Some((job, entry)) = fleet
        .jobs
        .get(name)
        .and_then(|job| Some((job, job.entry.as_ref()?)))
    else {
        return Ok(Destroyed::Absent);
    };
    if entry.owner != owner {
        return Ok(Destroyed::Foreign);
    }
    let applier = Applier {
        owner,
        is_new: false,
        project: &cluster.project,
    };
    admit::check_entry(name, job, applier)?;
    let tombstone = Entry {
        revision: entry.revision + 1,
        deleted: entry.deleted.or_else(|| Some(clock::now())),
        resume_info: None,
        ..entry.clone()
    };
    store::job::publish(cluster, name, &tombstone, &Secrets::default()).await?;
    Box::pin(follow(context, name, Until::Ended)).await?;
    super::delete_leftovers(context).await?;
    retry_transient(|| note::delete::<Output>(cluster, name)).await?;
    retry_transient(|| tombstone::clear(cluster, Kind::Job, name, tombstone.revision)).await?;
    // Ignore failures, because a later apply or destroy sweeps again.
    let _ = tombstone::sweep(cluster, &fleet, (Kind::Job, name), clock::now()).await;
    let _ = image::sweep(cluster).await;
    crate::networking::private_network::sweep(context).await;
    Ok(Destroyed::Gone)
}
