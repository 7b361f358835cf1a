//! The record `holder.<unit>.r<N>` of a network lease. Its numbers never begin again, so the last record stays.

use domain_fleet::store::entry::{Kind, RevisionName};
use domain_fleet::store::network_lease::HolderRecord;
use domain_fleet::store::record::encode;
use domain_fleet::unit::Unit;

use super::{WRITER, claim_revision, prune};
use crate::clock;
use crate::cluster::Cluster;
use crate::error::Error;

/// Creates the record `epoch`. `Ok` means that a later read has shown it as the highest one.
pub(crate) async fn write(
    cluster: &Cluster,
    unit: &Unit,
    epoch: u64,
    record: &HolderRecord,
) -> Result<(), Error> {
    let name = RevisionName {
        kind: Kind::Holder,
        name: unit.key(),
        revision: epoch,
    };
    let mut keys = encode(record)?;
    keys.insert(WRITER.to_owned(), clock::writer());
    let names = claim_revision(cluster, &name, keys).await?;
    // The next write deletes what is left.
    let _ = prune(cluster, &names, &name).await;
    Ok(())
}
