//! The profile `update.<app>`: the running automatic update of an app, and the images that have failed.

use core::time::Duration;

use domain_spec::app::AppSpec;
use domain_spec::image::Track;
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::store::entry::{Entry, ResumeInfo};
use crate::store::failed_upgrades::FailedUpgrades;
use crate::store::lookup::LookupRecord;
use crate::store::record::{IfUnreadable, Record, UnknownFields};
use crate::store::rollout_record::truncate_error;
use crate::store::{AppRecord, Fleet, Progress};

const MAX_REJECTIONS: usize = 20;

const MAX_RETRY_DELAY: Duration = Duration::from_secs(24 * 60 * 60);

const DEFAULT_CHECK_INTERVAL: Duration = Duration::from_secs(60 * 60);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UpdateRecord {
    pub pending: Option<Pending>,
    /// Oldest first.
    pub rejected: Vec<Rejection>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for UpdateRecord {
    const PROFILE: &'static str = "update";
    const KEY: &'static str = "user.homelab-ops.update";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::BlockUnit;
    type Subject = str;
}

/// The revision that the agent has decided to publish.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pending {
    pub revision: u64,
    pub digest: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rejection {
    pub digest: String,
    pub error: String,
    pub at: Moment,
    pub attempts: u32,
    /// When to retry. Set only if the image itself is not at fault, for example if its download has failed.
    pub retry_at: Option<Moment>,
}

impl UpdateRecord {
    pub fn rejection(&self, digest: &str) -> Option<&Rejection> {
        self.rejected.iter().find(|one| one.digest == digest)
    }

    /// Records a failed update. `retry` is the delay before the next attempt, and is doubled for each earlier attempt.
    /// Returns whether to tell the user: the failure is the image's first, or has become final.
    pub fn reject(
        &mut self,
        digest: &str,
        error: &str,
        retry: Option<Duration>,
        now: Moment,
    ) -> bool {
        let before = self
            .rejected
            .extract_if(.., |one| one.digest == digest)
            .last();
        let attempts = before.as_ref().map_or(0, |before| before.attempts);
        let retry_at = retry.map(|delay| {
            now.plus(
                delay
                    .saturating_mul(2_u32.saturating_pow(attempts))
                    .min(MAX_RETRY_DELAY),
            )
        });
        // Keep the record small, because every pass of every agent reads it: only the last image keeps its error.
        self.rejected.iter_mut().for_each(|one| one.error.clear());
        self.rejected.push(Rejection {
            digest: digest.to_owned(),
            error: truncate_error(error),
            at: now,
            attempts: attempts.saturating_add(1),
            retry_at,
        });
        self.rejected
            .drain(..self.rejected.len().saturating_sub(MAX_REJECTIONS));
        before.is_none_or(|before| before.retry_at.is_some() && retry.is_none())
    }
}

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

    /// Whether the highest revision of `app` is an automatic update whose result is not recorded yet.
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

    /// Returns the profiles of the records that no app needs. Rejected images stay recorded for as long as their app
    /// exists.
    pub fn expired_update_records(&self) -> impl Iterator<Item = String> {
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

    /// Returns the digest that an apply of `declared` must keep, if the agent updates the app. Other sources won't do:
    /// a saved plan may have an older digest, and the tag may point to an image that is too new or has failed.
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
