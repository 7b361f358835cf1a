//! Removes the workloads of a destroyed app from the record of its network lease.

use domain_fleet::unit::Unit;

use crate::cluster::Cluster;
use crate::error::Error;
use crate::{snapshot, store};

/// The maximum number of write attempts. The lease holder and a destroy may write the record at the same time.
const ATTEMPTS: usize = 5;

/// Removes the deleted workloads from the unit's record. The agent that holds the lease does that too, but it may be
/// stopped.
pub(crate) async fn forget_workloads(cluster: &Cluster, unit: &Unit) -> Result<(), Error> {
    let mut result = Ok(());
    if !store::known_fleet(cluster)
        .await?
        .holders
        .contains_key(unit)
    {
        return result;
    }
    for _ in 0..ATTEMPTS {
        let snapshot = snapshot::read_basic(cluster).await?;
        let exists = |name: &str| {
            snapshot
                .listing
                .instances
                .iter()
                .any(|one| one.name == name)
        };
        let next = snapshot.fleet.holders.get(unit);
        let next =
            next.and_then(|(epoch, record)| Some((epoch + 1, record.without_deleted(exists)?)));
        let Some((epoch, record)) = next else {
            return Ok(());
        };
        result = store::holder::write(cluster, unit, epoch, &record).await;
        if !result.as_ref().is_err_and(Error::is_overtaken) {
            break;
        }
    }
    result
}
