//! Records a "first stop": a stop of an app or a stack that no apply has created yet. `publish` then creates each of
//! its new apps in the stopped state.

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
    // Keep the timestamp of an existing first stop, because it identifies the apps that were created stopped.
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

/// Removes the first stop of `unit`, so that applies start its new apps again. Returns false if it had none.
pub async fn end(cluster: &Cluster, fleet: &Fleet, unit: &Unit) -> Result<bool, Error> {
    let is_set = fleet.first_stops.contains_key(unit);
    if is_set {
        note::delete::<FirstStop>(cluster, unit).await?;
    }
    Ok(is_set)
}
