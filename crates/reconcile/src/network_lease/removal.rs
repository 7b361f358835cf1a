//! Takes the workloads of a destroyed app out of its lease.

use domain_fleet::unit::Unit;

use crate::cluster::Cluster;
use crate::error::Error;
use crate::{snapshot, store};

/// The holder and a destroy may write a record at the same time.
const ATTEMPTS: usize = 5;

/// Takes the deleted workloads out of the unit's record. The holder does that too, but its agent may be stopped.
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
