//! Writes the profile `holder.<unit>.r<N>`, the record of a unit's network lease. While that lease lasts, a member
//! passes the unit's packets. The numbers never restart, so the last record is never deleted.

use domain_fleet::store::entry::{Kind, RevisionName};
use domain_fleet::store::network_lease::HolderRecord;
use domain_fleet::store::record::encode;
use domain_fleet::unit::Unit;

use super::{WRITER, claim_revision, prune};
use crate::clock;
use crate::cluster::Cluster;
use crate::error::Error;

/// Creates the record with the number `epoch`. `Ok` means that a later read showed it as the highest one.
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
    // Ignore an error, because the next write deletes any leftover.
    let _ = prune(cluster, &names, &name).await;
    Ok(())
}
