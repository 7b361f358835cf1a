//! Decides when an upgrade gets a snapshot, which of them stay, and which image a restore has ruled out.

use super::{DataRecord, Point};
use crate::app::spec::AppSpec;
use crate::moves::Unit;
use crate::store::{AppRecord, Fleet, Progress};
use crate::value::issue::{Issue, attribute};

const KEPT_UPGRADES: usize = 3;

impl DataRecord {
    /// Adds the snapshot of the apply `run`. The one before a failed upgrade stays until an upgrade succeeds.
    pub fn add_upgrade(&mut self, point: Point, run: &str, fleet: &Fleet, unit: &Unit) {
        let is_settled = unit.apps(fleet).iter().all(|app| {
            fleet
                .apps
                .get(app)
                .is_none_or(|record| record.progress() == Progress::Done)
        });
        if is_settled || self.before_upgrade.is_none() {
            self.before_upgrade = Some(point.id.clone());
        }
        self.upgrade_run = Some(run.to_owned());
        self.add_point(point, KEPT_UPGRADES);
    }
}

/// Whether an apply must take a snapshot before it publishes `spec`.
pub fn is_upgrade(spec: &AppSpec, before: &AppRecord, fleet: &Fleet) -> bool {
    let protection = if spec.stack.is_some() {
        fleet.protection(&Unit::of(spec))
    } else {
        Some(&spec.protection)
    };
    protection.is_some_and(|protection| protection.snapshot_before_upgrade)
        && !before.is_destroyed()
        && before
            .last_good()
            .is_some_and(|old| old.unsized_hash() != spec.unsized_hash())
}

/// Refuses the image that a restore has left.
pub fn check_image(spec: &AppSpec, fleet: &Fleet) -> Option<Issue> {
    let refused = fleet
        .data_of(&Unit::of(spec))?
        .refused_images
        .get(&spec.name)?;
    let running = fleet
        .apps
        .get(&spec.name)
        .and_then(AppRecord::spec)
        .map(|spec| spec.image.reference.as_str());
    (spec.image.digest.as_ref() == Some(refused)).then(|| {
        Issue::new(
            attribute("image"),
            format!("A restore has taken app {} back from this image", spec.name),
            format!(
                "The image would change the restored data again. Declare {}, or run `homelabctl allow-image {}` to try the upgrade again.",
                running.map_or("another image".to_owned(), |image| format!("the image {image:?}")),
                spec.name
            ),
        )
    })
}

/// Returns the sentence that tells how to undo what a failed upgrade has done to the data.
pub fn way_back(spec: &AppSpec, fleet: &Fleet) -> Option<String> {
    let unit = Unit::of(spec);
    let id = fleet.data_of(&unit)?.before_upgrade.as_ref().filter(|_| {
        fleet
            .protection(&unit)
            .is_some_and(|one| one.snapshot_before_upgrade)
    })?;
    Some(format!(
        "If the upgrade has damaged the data, run `homelabctl restore {} {id}`.",
        unit.argument()
    ))
}
