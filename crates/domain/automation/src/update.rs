//! Automatic updates of the apps with `image.track = "auto"`.
//!
//! The acting agent resolves each image tag. If the digest is new, it publishes the app's next revision, and rolls that
//! out as it would an interrupted apply. If the rollout fails, it rejects the digest and publishes the last good spec
//! again.

mod decide;
pub(crate) mod report;
#[cfg(test)]
mod tests;
pub mod versions;
mod volumes;

use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_spec::app::AppSpec;
use domain_spec::image::Track;
use domain_spec::protection::needs_snapshot;
use domain_spec::value::issue::Issue;

pub use decide::{Step, next_step};
pub use volumes::{check_volumes, describe_finished};

/// Refuses automatic updates of an app that has volumes, but no snapshots to restore them from.
pub fn check_snapshot(spec: &AppSpec, fleet: &Fleet) -> Option<Issue> {
    let protection = if spec.stack.is_some() {
        fleet.protection(&Unit::of(spec))
    } else {
        Some(&spec.protection)
    };
    let has_volumes = !spec.volumes.is_empty()
        || spec
            .stack
            .as_ref()
            .is_some_and(|stack| fleet.has_volumes(stack));
    (spec.image.track == Track::Auto && has_volumes && !protection?.asks_for_snapshots())
        .then(|| needs_snapshot(spec.stack.as_deref()))
}

/// Returns the first twelve digits of a digest.
pub fn short_digest(digest: &str) -> String {
    digest
        .trim_start_matches("sha256:")
        .chars()
        .take(12)
        .collect()
}
