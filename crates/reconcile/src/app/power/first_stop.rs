//! Stops an app or a stack that no apply has created yet. `publish` gives the stop to each new app.

use domain_fleet::store::first_stop::FirstStop;
use domain_fleet::unit::Unit;

use crate::cluster::Cluster;
use crate::error::Error;
use crate::snapshot::read_basic;
use crate::store::{Fleet, note, project};
use crate::{clock, context};

/// Makes applies create the apps of `unit` stopped, until one of them is started.
pub async fn set(cluster: &Cluster, unit: &Unit) -> Result<(), Error> {
    let snapshot = read_basic(cluster).await?;
    snapshot
        .fleet
        .check_first_stop(unit)
        .map_err(Error::refused)?;
    // The time of the first stop tells which apps were created stopped, so a repeated command keeps it.
    if snapshot.fleet.first_stops.contains_key(unit) {
        return Ok(());
    }
    project::create(cluster).await?;
    let stop = FirstStop {
        by: context::person(),
        since: clock::now(),
    };
    note::write(cluster, unit, &stop).await
}

/// Lets applies start the new apps of `unit` again. Returns false if they do so already.
pub async fn end(cluster: &Cluster, fleet: &Fleet, unit: &Unit) -> Result<bool, Error> {
    let is_set = fleet.first_stops.contains_key(unit);
    if is_set {
        note::delete::<FirstStop>(cluster, unit).await?;
    }
    Ok(is_set)
}
