//! The record `lead.r<N>`, which names the acting agent. An agent claims the role by creating the next revision, which
//! only one agent can do.

use domain_fleet::store::entry::{Kind, RevisionName};
use domain_fleet::store::lead::LeadRecord;
use domain_fleet::store::record::encode;
use incus::profile;

use super::{claim_revision, delete, highest, names, overtaken, prune};
use crate::cluster::Cluster;
use crate::error::Error;

fn name(revision: u64) -> RevisionName {
    RevisionName {
        kind: Kind::Lead,
        name: String::new(),
        revision,
    }
}

/// Makes this agent the acting agent by creating the profile `lead.r<revision>`.
///
/// # Errors
/// `StoreError::Overtaken` if another agent was faster.
pub async fn claim(cluster: &Cluster, revision: u64, lead: &LeadRecord) -> Result<(), Error> {
    let names = claim_revision(cluster, &name(revision), encode(lead)?).await?;
    prune(cluster, &names, &name(revision)).await
}

/// Writes the next heartbeat counter into the acting agent's record.
pub async fn count(cluster: &Cluster, revision: u64, lead: &LeadRecord) -> Result<(), Error> {
    let keys = encode(lead)?;
    Ok(cluster
        .client
        .send(profile::patch(
            &cluster.fleet_project,
            &name(revision).to_string(),
            &keys,
        ))
        .await?)
}

/// Fails if another agent has claimed the role since this revision.
pub(crate) fn still_held(names: &[RevisionName], revision: u64) -> Result<(), Error> {
    match highest(names, Kind::Lead, "") {
        newest if newest == revision => Ok(()),
        newest => Err(overtaken(&name(revision), newest)),
    }
}

/// Deletes all lead records, once the last agent is gone.
pub(crate) async fn clear(cluster: &Cluster) -> Result<(), Error> {
    let names = names(cluster).await?;
    let records = names.iter().filter(|name| name.kind == Kind::Lead);
    delete(cluster, records.cloned().collect()).await
}
