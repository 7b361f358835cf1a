//! Decides the next step of an app's automatic update.

use core::time::Duration;

use domain_fleet::observation::Status;
use domain_fleet::operation::{self, Kind, Operation, Target};
use domain_fleet::root_disk;
use domain_fleet::store::lookup::key;
use domain_fleet::store::update::Rejection;
use domain_fleet::store::{AppRecord, Progress};
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_spec::app::AppSpec;
use domain_spec::image::Track;
use domain_spec::value::issue::Issue;
use domain_spec::value::moment::Moment;

use super::check_snapshot;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Takes the snapshot, and publishes the revision with this digest.
    Begin { digest: String },
    /// Adds the successful update to the history.
    Finish { digest: String },
    /// Rejects the digest, and publishes the last good spec. `is_final` means that a workload of the image has failed.
    Revert {
        digest: String,
        error: String,
        is_final: bool,
    },
}

/// Why an app doesn't get a newer image now.
#[derive(Debug)]
pub(super) enum Obstacle<'a> {
    Rejected(&'a Rejection),
    /// A restore has moved the app off this image.
    Restored,
    NoSnapshot(Issue),
    /// The update would erase the root disk of this workload.
    RootDisk(String),
    /// `min_age` is reached at this time.
    TooYoung(Moment),
    Maintenance,
    Operation(Operation),
    /// A workload of the app or its stack doesn't run, its last rollout has failed, or the last lookup is old.
    NotReady,
}

pub fn next_step(view: &FleetView<'_>, spec: &AppSpec, record: &AppRecord) -> Option<Step> {
    // Finishing or reverting an update counts as a repair, so whatever blocks a repair blocks it too.
    if operation::blocker(
        view.fleet,
        Kind::Repair,
        &[Target::App(&spec.name)],
        view.now,
    )
    .is_some()
        || record
            .admission_state(&spec.name)
            .check(view.project)
            .is_err()
    {
        return None;
    }
    if !view.fleet.is_updating(&spec.name) {
        let (digest, obstacle) = newer_image(view, spec, record)?;
        return obstacle.is_none().then(|| Step::Begin {
            digest: digest.to_owned(),
        });
    }
    let digest = spec.image.digest.clone()?;
    match record.progress() {
        Progress::Done => Some(Step::Finish { digest }),
        Progress::Failed(attempt) => {
            let is_final = record
                .rollout_record
                .failure
                .as_ref()
                .is_some_and(|failure| failure.revision == record.revision());
            Some(Step::Revert {
                digest,
                error: attempt.error.clone(),
                is_final,
            })
        }
        _ => None,
    }
}

/// Returns the digest that the app's tag points to, if the app runs a different one, and whatever blocks the update.
pub(super) fn newer_image<'a>(
    view: &FleetView<'a>,
    spec: &AppSpec,
    record: &AppRecord,
) -> Option<(&'a str, Option<Obstacle<'a>>)> {
    let fleet = view.fleet;
    let tag = (spec.image.track == Track::Auto)
        .then(|| fleet.lookups.tags.get(&key(spec)))
        .flatten()?;
    let is_current =
        tag.failure.is_none() && tag.running.get(&spec.name) == Some(&spec.image.digest);
    if !is_current || spec.image.digest.as_ref() == Some(&tag.digest) {
        return None;
    }
    let rejection = fleet
        .updates
        .get(&spec.name)
        .and_then(|update| update.rejection(&tag.digest));
    let restored = fleet
        .data_of(&Unit::of(spec))
        .and_then(|data| data.refused_images.get(&spec.name));
    let mature_at = tag
        .first_seen
        .plus(Duration::from_secs(spec.image.min_age_seconds.unwrap_or(0)));
    // If the last lookup is old, the tag may point to another digest by now.
    let is_outdated =
        view.now.since(tag.checked_at) > fleet.image_check_interval().saturating_mul(2);
    let unit = Unit::of(spec);
    let targets = [Target::Unit(&unit), Target::AllMembers];
    let obstacle = if let Some(rejection) =
        rejection.filter(|one| one.retry_at.is_none_or(|at| view.now < at))
    {
        Some(Obstacle::Rejected(rejection))
    } else if restored == Some(&tag.digest) {
        Some(Obstacle::Restored)
    } else if let Some(seen) = view.apps.get(spec.name.as_str())
        && let Some(holder) = root_disk::holders(spec, seen).next()
    {
        Some(Obstacle::RootDisk(holder.name.clone()))
    } else if let Some(issue) = check_snapshot(spec, fleet) {
        Some(Obstacle::NoSnapshot(issue))
    } else if tag.checked_at < mature_at {
        Some(Obstacle::TooYoung(mature_at))
    } else if view.is_in_maintenance() == Some(false) {
        Some(Obstacle::Maintenance)
    } else if let Some(other) = operation::blocker(fleet, Kind::Update, &targets, view.now) {
        Some(Obstacle::Operation(other))
    } else {
        (is_outdated || record.progress() != Progress::Done || !is_running(view, &unit))
            .then_some(Obstacle::NotReady)
    };
    Some((&tag.digest, obstacle))
}

/// Whether all workloads of `unit` run.
fn is_running(view: &FleetView<'_>, unit: &Unit) -> bool {
    unit.apps(view.fleet).iter().all(|app| {
        view.apps.get(app.as_str()).is_some_and(|observation| {
            !observation.workloads.is_empty()
                && observation
                    .workloads
                    .iter()
                    .all(|one| one.status == Status::Running)
        })
    })
}
