//! Decides when an apply takes a snapshot before it upgrades an app, and which of those snapshots are kept. Also
//! refuses an image that a restore has rolled back.

use std::collections::BTreeSet;

use domain_fleet::data::point::PointKind;
use domain_fleet::data::upgrade::KEPT_UPGRADES;
use domain_fleet::facts::Facts;
use domain_fleet::store::{AppRecord, Fleet};
use domain_fleet::unit::Unit;
use domain_spec::app::{AppSpec, AppType, Replicas};
use domain_spec::value::issue::{Issue, attribute};

/// Returns the units of an app before and after the apply of `spec`. They differ if it joins or leaves a stack.
pub fn units(spec: &AppSpec, fleet: &Fleet) -> BTreeSet<Unit> {
    [fleet.unit_of(&spec.name), Unit::of(spec)].into()
}

/// Whether a volume of `unit` must keep this pre-upgrade snapshot from the unit that it belonged to before. The
/// snapshot stays until `unit` has enough newer ones.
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

/// An apply copies at most this many bytes for a default snapshot. The apps are frozen during the copy.
pub const MAX_DEFAULT_COPY: u64 = 1 << 30;

/// Why an apply takes a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SnapshotReason {
    Declared,
    /// `snapshot_before_upgrade` is unset.
    Default,
}

/// Returns why an apply must take a snapshot before it publishes `spec`.
pub fn before_publish(spec: &AppSpec, before: &AppRecord, fleet: &Fleet) -> Option<SnapshotReason> {
    let old = before.last_good().filter(|_| !before.is_destroyed())?;
    let (protection, has_data) = match &spec.stack {
        Some(stack) => (
            fleet.protection(&Unit::of(spec)),
            fleet.has_volumes(stack) || !old.volumes.is_empty(),
        ),
        None => (
            Some(&spec.protection),
            !old.volumes.is_empty() && [old.replicas, spec.replicas] == [Replicas::Count(1); 2],
        ),
    };
    let setting = protection.and_then(|protection| protection.snapshot_before_upgrade);
    if old.keeps_root_disk() || setting == Some(true) {
        return (old.unsized_hash() != spec.unsized_hash()).then_some(SnapshotReason::Declared);
    }
    (setting.is_none() && has_data && old.image.digest != spec.image.digest)
        .then_some(SnapshotReason::Default)
}

/// Returns a warning if an app with several replicas gets a new image, because [`before_publish`] takes no snapshot of
/// such an app.
pub fn without_snapshot(spec: &AppSpec, before: &AppSpec) -> Option<Issue> {
    let is_unprotected = spec.r#type == AppType::GenericExclusive
        && spec.stack.is_none()
        && !before.volumes.is_empty()
        && [before.replicas, spec.replicas] != [Replicas::Count(1); 2]
        && spec.protection.snapshot_before_upgrade.is_none();
    is_unprotected.then(|| {
        Issue::new(
            attribute("image"),
            format!("No snapshot protects the data of app {} in this upgrade", spec.name),
            "The app has several replicas. If the new version changes the data and then fails, the old version gets the changed data.",
        )
    })
}

/// Returns why an apply must take a snapshot before it runs a job of `unit`.
pub fn before_job(unit: &Unit, fleet: &Fleet) -> Option<SnapshotReason> {
    let is_single = |spec: &AppSpec| spec.replicas == Replicas::Count(1);
    match fleet.protection(unit)?.snapshot_before_upgrade {
        Some(is_declared) => is_declared.then_some(SnapshotReason::Declared),
        None => (matches!(unit, Unit::Stack(_)) || fleet.specs_of(unit).all(is_single))
            .then_some(SnapshotReason::Default),
    }
}

/// Returns the refusal of a default snapshot that would copy more than [`MAX_DEFAULT_COPY`].
pub fn too_large(unit: &Unit) -> String {
    format!(
        "{unit} has over 1 GiB in a pool with the driver dir, so nothing was changed. A snapshot would pause it for a full \
         copy of that data. To take the snapshot, set `snapshot_before_upgrade = true` on {unit}. To go on without a way \
         back, set `snapshot_before_upgrade = false`"
    )
}

/// Returns the error of an apply whose snapshot has failed for this `cause`.
pub fn failure(unit: &Unit, reason: SnapshotReason, cause: &str, facts: &Facts) -> String {
    let mut text = format!(
        "the snapshot of {unit} before the upgrade has failed, so nothing was changed: {cause}"
    );
    let setting = |key: &str| Some(facts.project_config.as_ref()?.get(key)?.as_str());
    if setting("restricted") == Some("true") && setting("restricted.snapshots") != Some("allow") {
        let project = &facts.project;
        text += &format!(
            ". Ask an administrator to run `incus project set {project} restricted.snapshots=allow`"
        );
    }
    if reason == SnapshotReason::Default {
        text += &format!(
            ". To go on without a way back, set `snapshot_before_upgrade = false` on {unit}"
        );
    }
    text
}

/// Refuses the image that a restore has rolled the app back from.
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
