//! Automatic updates of the apps with `image.track = "auto"`.
//!
//! The acting agent looks each image up. For a new digest it publishes the app's next revision, and rolls that out like
//! an interrupted apply. If the rollout fails, it rejects the digest and publishes the last good spec again.

mod decide;
mod lookup;
mod record;
mod report;
#[cfg(test)]
mod tests;
mod volumes;

pub use decide::{Step, next_step};
pub use lookup::{Lookup, LookupFailure, LookupRecord};
pub use record::{Pending, Rejection, UpdateRecord};
pub(crate) use report::{note, report_lookups};
pub use volumes::{check_volumes, describe_finished};

use core::time::Duration;

use crate::app::spec::AppSpec;
use crate::image::Track;
use crate::moves::Unit;
use crate::protection::failed_upgrade::FailedUpgrades;
use crate::store::entry::{Entry, ResumeInfo};
use crate::store::{AppRecord, Fleet, Progress};
use crate::value::issue::{Issue, Step as PathStep};

const DEFAULT_CHECK_INTERVAL: Duration = Duration::from_secs(60 * 60);

impl Fleet {
    /// Returns the apps with `track = "auto"`.
    pub fn auto_updated(&self) -> impl Iterator<Item = (&AppSpec, &AppRecord)> {
        let live = self.apps.values().filter(|record| !record.is_destroyed());
        live.filter_map(|record| {
            Some((
                record
                    .spec()
                    .filter(|spec| spec.image.track == Track::Auto)?,
                record,
            ))
        })
    }

    pub fn image_check_interval(&self) -> Duration {
        self.agent_settings()
            .and_then(|settings| settings.image_check_interval)
            .unwrap_or(DEFAULT_CHECK_INTERVAL)
    }

    /// Whether the highest revision of `app` is an automatic update whose result is not on record yet.
    pub fn is_updating(&self, app: &str) -> bool {
        let pending = self
            .updates
            .get(app)
            .and_then(|update| update.pending.as_ref());
        pending
            .zip(self.apps.get(app))
            .is_some_and(|(pending, record)| {
                pending.revision == record.revision()
                    && !record.is_destroyed()
                    && record.resume_info().is_some_and(|info| info.run.is_none())
                    && record.spec().is_some_and(|spec| {
                        spec.image.track == Track::Auto
                            && spec.image.digest.as_ref() == Some(&pending.digest)
                    })
            })
    }

    /// Returns the profiles of the records that no app needs. Rejected images stay on record as long as their app.
    pub(crate) fn expired_update_records(&self) -> impl Iterator<Item = String> {
        let gone = self
            .updates
            .keys()
            .filter(|app| self.apps.get(*app).is_none_or(AppRecord::is_destroyed));
        // An app that this version can't read may need the lookups.
        let is_unused = self.lookups != LookupRecord::default()
            && self.auto_updated().next().is_none()
            && self
                .apps
                .values()
                .filter_map(|record| record.entry.as_ref())
                .all(|entry| entry.spec.is_some());
        let upgraded = self
            .failed_upgrades
            .keys()
            .filter(|app| self.apps.get(*app).is_none_or(AppRecord::is_destroyed));
        gone.map(|app| UpdateRecord::profile_name(app))
            .chain(upgraded.map(|app| FailedUpgrades::profile_name(app)))
            .chain(is_unused.then(|| LookupRecord::PROFILE.to_owned()))
    }
}

impl AppRecord {
    /// Returns the next revision, in which the agent rolls `spec` out.
    pub fn next_entry(&self, spec: AppSpec, fleet: &Fleet) -> Option<Entry> {
        let (entry, info) = (self.entry.clone()?, self.resume_info()?.clone());
        let agent = fleet
            .agent()
            .and_then(|(_, record)| Some(record.entry.as_ref()?.owner.clone()));
        let info = ResumeInfo {
            run: None,
            agent,
            last_good: self.last_good().cloned(),
            relocations: Default::default(),
            ..info
        };
        Some(Entry {
            revision: entry.revision + 1,
            spec: Some(spec),
            resume_info: Some(Box::new(info)),
            ..entry
        })
    }

    /// Returns the digest that an apply of `declared` keeps, if the agent updates the app. The digest in a saved plan may
    /// be older, and the tag may point to an image that is too young or has failed.
    pub fn auto_digest(&self, declared: &AppSpec) -> Option<String> {
        let running = if matches!(self.progress(), Progress::Failed(_)) {
            self.last_good()
        } else {
            self.spec()
        };
        running
            .filter(|_| declared.image.track == Track::Auto)?
            .digest_for(declared)
    }
}

/// Refuses automatic updates that could change data without a way back.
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
    (spec.image.track == Track::Auto && has_volumes && !protection?.snapshot_before_upgrade)
        .then(|| needs_snapshot(spec.stack.as_deref()))
}

pub(crate) fn needs_snapshot(stack: Option<&str>) -> Issue {
    let place = stack.map_or("the app".to_owned(), |stack| format!("stack {stack}"));
    Issue::new(
        [PathStep::Attribute("image"), PathStep::Attribute("track")],
        "Automatic updates need `snapshot_before_upgrade`",
        format!(
            "An automatic update can change the data in the volumes. Set `snapshot_before_upgrade = true` on {place}, or remove `track`."
        ),
    )
}

/// Returns the first twelve digits of a digest.
pub fn short_digest(digest: &str) -> String {
    digest
        .trim_start_matches("sha256:")
        .chars()
        .take(12)
        .collect()
}
