//! Decides when an upgrade gets a snapshot, which of them stay, and which image a restore has ruled out.

use std::collections::BTreeSet;

use domain_fleet::data::point::PointKind;
use domain_fleet::data::upgrade::KEPT_UPGRADES;
use domain_fleet::store::sync::PendingState;
use domain_fleet::store::{AppRecord, Fleet};
use domain_fleet::unit::Unit;
use domain_spec::app::{AppSpec, Replicas};
use domain_spec::value::issue::{Issue, attribute};

/// Returns the units of an app before and after the apply of `spec`. They differ if it joins or leaves a stack.
pub fn units(spec: &AppSpec, fleet: &Fleet) -> BTreeSet<Unit> {
    [fleet.unit_of(&spec.name), Unit::of(spec)].into()
}

/// Whether a volume of `unit` has this snapshot from an upgrade in its earlier unit. It stays until `unit` has replaced it.
pub fn is_inherited(fleet: &Fleet, unit: &Unit, snapshot: &str) -> bool {
    let mut all = fleet
        .data
        .values()
        .flat_map(|(_, record)| record.newest(PointKind::Upgrade));
    all.find(|point| point.snapshot.as_deref() == Some(snapshot))
        .is_some_and(|point| {
            let own = fleet
                .data_of(unit)
                .into_iter()
                .flat_map(|record| record.newest(PointKind::Upgrade));
            own.filter(|later| later.at > point.at).count() < KEPT_UPGRADES
        })
}

/// Whether an apply must take a snapshot before it publishes `spec`.
pub fn is_upgrade(spec: &AppSpec, before: &AppRecord, fleet: &Fleet) -> bool {
    let protection = if spec.stack.is_some() {
        fleet.protection(&Unit::of(spec))
    } else {
        Some(&spec.protection)
    };
    let is_kept = before.last_good().is_some_and(AppSpec::keeps_root_disk);
    (is_kept || protection.is_some_and(|protection| protection.snapshot_before_upgrade))
        && !before.is_destroyed()
        && before
            .last_good()
            .is_some_and(|old| old.unsized_hash() != spec.unsized_hash())
}

/// Whether `homelabctl sync` gives an app with data another image. No person has seen that plan, so the apply takes a
/// snapshot although none is declared.
pub fn is_unattended(spec: &AppSpec, before: &AppRecord, fleet: &Fleet) -> bool {
    let mut commits = fleet
        .syncs
        .values()
        .filter_map(|sync| sync.pending.as_ref());
    let has_data = match &spec.stack {
        Some(stack) => fleet.has_volumes(stack),
        None => !spec.volumes.is_empty() && spec.replicas == Replicas::Count(1),
    };
    commits.any(|commit| commit.state == PendingState::Applying)
        && has_data
        && before
            .last_good()
            .is_some_and(|old| old.image.digest != spec.image.digest)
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
                "Applies refuse the image, because it would change the restored data again. Declare {}, or run `homelabctl allow-image {}` to try the upgrade again.",
                running.map_or("another image".to_owned(), |image| format!("the image {image:?}")),
                spec.name
            ),
        )
    })
}
