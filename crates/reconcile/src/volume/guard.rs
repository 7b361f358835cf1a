//! Keeps a rollout from starting an app on an empty or outdated volume while its data exists elsewhere.

use crate::cluster::Cluster;
use crate::error::Error;
use crate::observe;
use crate::store;
use domain_fleet::data::survivors::{self, Creator};

/// Fails if another volume has the data of the live volume `name`, which is about to be created empty.
pub(crate) async fn check_no_copy(cluster: &Cluster, name: &str) -> Result<(), Error> {
    let volumes = observe::stored::of_volume(cluster, name).await?;
    if !survivors::may_exist(name, &volumes) {
        return Ok(());
    }
    let fleet = store::read_fleet(cluster).await?;
    survivors::check_may_create(&fleet, name, &volumes, Creator::Rollout).map_err(Error::refused)
}

/// Fails if the volumes of `app` are those from before a failover.
pub(crate) async fn check_not_outdated(cluster: &Cluster, app: &str) -> Result<(), Error> {
    let fleet = store::read_fleet(cluster).await?;
    let unit = fleet.unit_of(app);
    let volumes = observe::stored::of_unit(cluster, &fleet, &unit).await?;
    fleet
        .check_not_outdated(&unit, &volumes)
        .map_err(Error::refused)
}
