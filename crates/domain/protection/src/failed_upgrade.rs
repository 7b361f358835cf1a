//! Tells the user how to return to the snapshot before a failed upgrade.

use domain_fleet::data::point::Point;
use domain_fleet::observation::Status;
use domain_fleet::site::Site;
use domain_fleet::store::failed_upgrades::{before_upgrade, snapshots};
use domain_fleet::store::{Fleet, Progress};
use domain_fleet::unit::Unit;
use domain_spec::app::AppSpec;

/// Returns the snapshot from before a failed upgrade, if the app has not recovered since. Later backups contain the
/// damage.
pub(crate) fn unrepaired(site: &Site) -> Option<&Point> {
    let broken = site.apps.iter().filter(|(app, observation)| {
        let is_settled =
            site.fleet.apps.get(app).is_some_and(|record| {
                record.progress() == Progress::Done && record.status.is_none()
            });
        let is_up = observation
            .workloads
            .iter()
            .any(|one| one.status == Status::Running && one.healthy_since.is_some());
        let is_stopped = site
            .fleet
            .apps
            .get(app)
            .is_some_and(|record| record.stopped().is_some());
        !(is_settled && (is_up || is_stopped))
    });
    // Skip snapshots that a restore has moved to rescue volumes. Those have a `set`.
    broken
        .filter_map(|(app, _)| snapshots(&site.fleet, app).pop())
        .filter(|point| point.set.is_none() && !point.is_incomplete)
        .min_by_key(|point| point.at)
}

/// Returns the sentence that tells how to undo what a failed upgrade has done to the data.
pub fn way_back(spec: &AppSpec, fleet: &Fleet) -> Option<String> {
    let unit = Unit::of(spec);
    let is_declared = fleet
        .protection(&unit)
        .is_some_and(|one| one.asks_for_snapshots());
    let latest = before_upgrade(fleet.data_of(&unit)?).filter(|_| is_declared);
    // The failure may come from a changed setting, not from a new image. Offer the latest snapshot in that case.
    let is_changing = fleet.settled_spec(&spec.name).is_some_and(|good| {
        good.unsized_hash() != spec.unsized_hash() && good.image.digest == spec.image.digest
    });
    let point = snapshots(fleet, &spec.name)
        .pop()
        .filter(|_| !is_changing)
        .or(latest)
        .filter(|point| !point.is_incomplete)?;
    Some(format!(
        "If the upgrade has damaged the data, run `homelabctl restore {} {}`.",
        unit.argument(),
        point.id
    ))
}
