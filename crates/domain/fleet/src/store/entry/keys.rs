//! Encodes and decodes an entry (one revision of the desired state) and its secrets as config keys of an Incus profile.

use domain_spec::agent::receiver::Receiver;
use domain_spec::app::secret::Secrets;
use domain_spec::image::login::Logins;
use domain_spec::value::moment::Moment;
use serde_json::{Map, Value};

use super::{Applied, Document, Entry, Executor, ResumeInfo};
use crate::store::migrate;
use crate::store::record::{EncodeError, Keys, decode_key, encode_key};

pub(crate) const SPEC: &str = "user.homelab-ops.spec";
const OWNER: &str = "user.homelab-ops.owner";
const CREATED: &str = "user.homelab-ops.created";
const APPLIED: &str = "user.homelab-ops.applied";
const EXECUTOR: &str = "user.homelab-ops.executor";
const PROJECT: &str = "user.homelab-ops.project";
const DELETED: &str = "user.homelab-ops.deleted";
pub(crate) const HANDOVER: &str = "user.homelab-ops.handover";
const LOGINS: &str = "user.homelab-ops.logins";
const JOINER_KEY: &str = "user.homelab-ops.joiner-key";
const RECEIVER: &str = "user.homelab-ops.receiver";
const SECRET: &str = "user.homelab-ops.secret";

/// The value of the executor key for a stopped app.
const STOPPED: &str = "stopped";

/// Converts times from and to RFC 3339. The caller supplies the functions, so that this crate needs no date library,
/// which could read the clock.
#[derive(Debug, Clone, Copy)]
pub struct TimeFormat {
    pub parse: fn(&str) -> Option<Moment>,
    pub format: fn(Moment) -> String,
}

impl<D: Document> Entry<D> {
    /// Parses the revision in a profile. If its spec or its `resume_info` is unreadable, the entry has the error in
    /// `unread` instead of a spec.
    pub fn decode(revision: u64, keys: &Keys, time: TimeFormat) -> Self {
        let keys = &*migrate::entry(keys);
        let text = |key: &str| keys.get(key).map(String::as_str);
        // A timestamp that can't be parsed becomes time 0 rather than `None`, so that the key still counts as set.
        let moment = |key: &str| text(key).map(|text| (time.parse)(text).unwrap_or(Moment(0)));
        let applied: Option<Applied> = decode_key(keys, APPLIED).ok();
        let is_applied = applied.as_ref().is_some_and(|one| one.revision == revision);
        let resume_info = read_resume_info(keys, is_applied);
        let (spec, unread) = match (decode_key(keys, SPEC), &resume_info) {
            (Ok(spec), Ok(_)) => (Some(spec), None),
            (Err(reason), _) => (None, Some(reason)),
            // `resume_info` has the pools and settings. Without them, a repair could recreate a workload in another
            // pool.
            (_, Err(reason)) => (None, Some(format!("{HANDOVER}: {reason}"))),
        };
        let resume_info = resume_info.ok().flatten();
        Self {
            revision,
            spec,
            unread,
            owner: text(OWNER).unwrap_or_default().to_owned(),
            created: moment(CREATED),
            applied,
            executor: match text(EXECUTOR) {
                Some("provider") | None => Executor::Provider,
                // `resume_info` is missing if its pending spec can't be parsed.
                Some(STOPPED) if resume_info.is_some() => Executor::Provider,
                Some("move") => Executor::Move,
                Some(_) => Executor::Agent,
            },
            project: text(PROJECT).map(str::to_owned),
            deleted: moment(DELETED),
            resume_info: resume_info.map(|resume_info| {
                let logins = text(LOGINS).map(Logins::from_stored).unwrap_or_default();
                Box::new(ResumeInfo {
                    logins,
                    agent_settings: resume_info
                        .agent_settings
                        .with_joiner_key(text(JOINER_KEY))
                        .with_receiver(text(RECEIVER).and_then(Receiver::from_stored)),
                    ..resume_info
                })
            }),
        }
    }

    /// Returns the keys of the profile that stores this revision.
    pub fn encode(&self, time: TimeFormat) -> Result<Keys, EncodeError> {
        let mut keys = Keys::from([
            (OWNER.to_owned(), self.owner.clone()),
            (EXECUTOR.to_owned(), self.executor.as_str().to_owned()),
        ]);
        if let Some(spec) = &self.spec {
            keys.extend(encode_key(SPEC, spec)?);
        }
        if let Some(resume_info) = &self.resume_info {
            keys.extend(encode_key(HANDOVER, resume_info)?);
            if resume_info.stopped.is_some() && self.executor == Executor::Provider {
                keys.insert(EXECUTOR.to_owned(), STOPPED.to_owned());
            }
            let logins = resume_info.logins.to_stored();
            keys.extend(logins.map(|text| (LOGINS.to_owned(), text)));
            keys.extend(
                resume_info
                    .agent_settings
                    .receiver()
                    .map(|receiver| (RECEIVER.to_owned(), receiver.to_stored())),
            );
            let joiner_key = resume_info.agent_settings.joiner_key();
            keys.extend(joiner_key.map(|key| (JOINER_KEY.to_owned(), key.expose().to_owned())));
        }
        keys.extend(marks(self.applied.as_ref(), self.created, time)?);
        if let Some(project) = &self.project {
            keys.insert(PROJECT.to_owned(), project.clone());
        }
        if let Some(deleted) = self.deleted {
            keys.insert(DELETED.to_owned(), (time.format)(deleted));
        }
        Ok(keys)
    }
}

/// Returns the profile keys that store `applied` and the time `created`. Omits the key of a value that is `None`.
pub fn marks(
    applied: Option<&Applied>,
    created: Option<Moment>,
    time: TimeFormat,
) -> Result<Keys, EncodeError> {
    let mut keys = Keys::new();
    if let Some(applied) = applied {
        keys.extend(encode_key(APPLIED, applied)?);
    }
    if let Some(created) = created {
        keys.insert(CREATED.to_owned(), (time.format)(created));
    }
    Ok(keys)
}

/// Whether two revisions belong to the same resource, with no destroy between them.
pub(super) fn continues(later: &Keys, earlier: &Keys) -> bool {
    later.get(OWNER) == earlier.get(OWNER) && !earlier.contains_key(DELETED)
}

pub fn secret_keys(secrets: &Secrets) -> Keys {
    Keys::from([(SECRET.to_owned(), secrets.to_stored())])
}

pub(crate) fn read_secrets(keys: &Keys) -> Option<Secrets> {
    Secrets::from_stored(keys.get(SECRET)?)
}

/// Parses `resume_info`. If that fails for an applied revision, retries without `last_good`, which such a revision
/// doesn't need. That spec may still have a later release's setting, which the user has removed in order to downgrade.
fn read_resume_info(keys: &Keys, is_applied: bool) -> Result<Option<ResumeInfo>, String> {
    if keys.get(HANDOVER).is_none_or(String::is_empty) {
        return Ok(None);
    }
    match decode_key(keys, HANDOVER) {
        Err(_) if is_applied => {
            let mut fields: Map<String, Value> = decode_key(keys, HANDOVER)?;
            fields.remove("last_good");
            serde_json::from_str(&Value::Object(fields).to_string())
                .map_err(|error| error.to_string())
        }
        result => result,
    }
}
