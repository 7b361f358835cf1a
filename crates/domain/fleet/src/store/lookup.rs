//! Caches the agent's image lookups in the profile `images`: the digest of each tag that an app tracks, and the backoff
//! for each image server that has failed.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_spec::app::{AppSpec, Kind};
use domain_spec::image::{OciName, Version};
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::store::entry::ResumeInfo;
use crate::store::record::{IfUnreadable, Record, UnknownFields};
use crate::store::{Fleet, Progress};

/// The first pause after a server didn't answer. Each further failure doubles it.
const FIRST_PAUSE: Duration = Duration::from_secs(60);

const MAX_PAUSE: Duration = Duration::from_secs(6 * 60 * 60);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LookupRecord {
    /// By [`key`].
    pub tags: BTreeMap<String, Tag>,
    /// By the URL of the server.
    pub pauses: BTreeMap<String, Pause>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Record for LookupRecord {
    const PROFILE: &'static str = "images";
    const KEY: &'static str = "user.homelab-ops.images";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Ignore;
    type Subject = ();
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tag {
    pub digest: String,
    /// When `digest` was first found, in the current unbroken series of lookups with that result.
    pub first_seen: Moment,
    pub checked_at: Moment,
    /// The error of the last lookup, and when the consecutive failures began.
    pub failure: Option<(String, Moment)>,
    /// The digest that each app had before the last lookup. If an apply has changed it since, the app may be newer
    /// than `digest`.
    pub running: BTreeMap<String, Option<String>>,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pause {
    pub error: String,
    pub since: Moment,
    pub until: Moment,
    attempts: u32,
}

/// One request for all apps that share an image.
#[derive(Debug, Clone)]
pub struct Lookup {
    /// One of those apps, with its login.
    pub spec: AppSpec,
    pub resume_info: ResumeInfo,
    running: BTreeMap<String, Option<String>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LookupFailure {
    /// The server works, but not for this image.
    Image,
    /// The server doesn't answer, or has an error of its own.
    Unavailable,
    /// The server limits our requests, or refuses the login.
    Refused,
}

/// Returns the canonical name of an image, regardless of how the user has spelled it.
pub fn key(spec: &AppSpec) -> String {
    let image = &spec.image;
    let written = image.reference.as_str();
    let name = match image.full_name() {
        Some(OciName {
            repository,
            version: Version::Tag(tag),
        }) => format!("{repository}:{tag}"),
        _ => image.server.as_ref().map_or_else(
            || written.to_owned(),
            |server| format!("{}/{written}", server.url),
        ),
    };
    if spec.workload.kind == Kind::Vm {
        format!("{name} for virtual machines")
    } else {
        name
    }
}

impl LookupRecord {
    /// Returns the lookups of the fleet's images, each with the time at which it is due.
    pub fn schedule(&self, fleet: &Fleet, project: &str) -> Vec<(Moment, Lookup)> {
        let mut lookups: BTreeMap<String, Lookup> = BTreeMap::new();
        // Skip apps that are still being created, because the create resolves the image itself.
        let created = fleet.auto_updated().filter(|(_, record)| {
            record.progress() == Progress::Done || record.last_good().is_some()
        });
        for (spec, record) in created
            .filter(|(spec, record)| record.admission_state(&spec.name).check(project).is_ok())
        {
            let Some(info) = record.resume_info() else {
                continue;
            };
            let new = || Lookup {
                spec: spec.clone(),
                resume_info: info.clone(),
                running: BTreeMap::new(),
            };
            let lookup = lookups.entry(key(spec)).or_insert_with(new);
            lookup
                .running
                .insert(spec.name.clone(), spec.image.digest.clone());
        }
        let interval = fleet.image_check_interval();
        let due = |(key, lookup): (String, Lookup)| {
            let tag = self.tags.get(&key).filter(|tag| {
                lookup
                    .running
                    .keys()
                    .all(|app| tag.running.contains_key(app))
            });
            let at = tag.map(|tag| tag.checked_at.plus(interval));
            (
                at.max(self.pause(&lookup).map(|pause| pause.until))
                    .unwrap_or_default(),
                lookup,
            )
        };
        lookups.into_iter().map(due).collect()
    }

    /// Returns the digests that the tag may have had before: those of its apps, and that of the last lookup.
    pub fn known_digests(&self, lookup: &Lookup) -> Vec<String> {
        let last = self.tags.get(&key(&lookup.spec)).map(|tag| &tag.digest);
        lookup
            .running
            .values()
            .flatten()
            .chain(last)
            .filter(|digest| !digest.is_empty())
            .cloned()
            .collect()
    }

    fn pause(&self, lookup: &Lookup) -> Option<&Pause> {
        self.pauses.get(&lookup.spec.image.server.as_ref()?.url)
    }

    pub fn is_paused(&self, lookup: &Lookup, now: Moment) -> bool {
        self.pause(lookup).is_some_and(|pause| now < pause.until)
    }

    /// Records the result of a lookup. `interval` is the time between two lookups.
    pub fn add(
        &mut self,
        lookup: &Lookup,
        result: Result<String, (LookupFailure, String)>,
        interval: Duration,
        now: Moment,
    ) {
        let server = lookup.spec.image.server.as_ref().map(|server| &server.url);
        let before = server.and_then(|url| self.pauses.remove(url));
        if let (
            Some(url),
            Err((failure @ (LookupFailure::Unavailable | LookupFailure::Refused), error)),
        ) = (server, &result)
        {
            let (since, attempts) = before.map_or((now, 0), |pause| (pause.since, pause.attempts));
            let first = if *failure == LookupFailure::Refused {
                interval
            } else {
                FIRST_PAUSE.min(interval)
            };
            let until = now.plus(
                first
                    .saturating_mul(2_u32.saturating_pow(attempts))
                    .min(MAX_PAUSE),
            );
            self.pauses.insert(
                url.clone(),
                Pause {
                    error: error.clone(),
                    since,
                    until,
                    attempts: attempts.saturating_add(1),
                },
            );
            return;
        }
        let tag = self.tags.entry(key(&lookup.spec)).or_default();
        (tag.checked_at, tag.running) = (now, lookup.running.clone());
        match result {
            Ok(digest) if digest == tag.digest => tag.failure = None,
            Ok(digest) => (tag.digest, tag.first_seen, tag.failure) = (digest, now, None),
            Err((_, error)) => {
                tag.failure = Some((error, tag.failure.take().map_or(now, |(_, since)| since)))
            }
        }
    }

    /// Returns the record without the images and servers that no app tracks.
    #[must_use]
    pub fn pruned(&self, fleet: &Fleet) -> Self {
        let mut kept = Self {
            unknown: self.unknown.clone(),
            ..Self::default()
        };
        for (spec, _) in fleet.auto_updated() {
            let (key, url) = (
                key(spec),
                spec.image.server.as_ref().map(|server| &server.url),
            );
            kept.tags
                .extend(self.tags.get(&key).map(|tag| (key, tag.clone())));
            kept.pauses
                .extend(url.and_then(|url| Some((url.clone(), self.pauses.get(url)?.clone()))));
        }
        kept
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pruning_keeps_the_fields_of_a_later_release() {
        let record: LookupRecord = serde_json::from_str(r#"{"later": 1}"#).expect("a record");
        assert_eq!(record.pruned(&Fleet::default()), record);
    }
}
