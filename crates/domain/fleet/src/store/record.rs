//! The trait that each stored record implements: where it lives, and what happens if it can't be read.
//!
//! Declarations are not records. They implement [`Document`](super::entry::Document), and every writer refuses an
//! unreadable one.

use std::collections::BTreeMap;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Fleet;
use crate::unit::Unit;

/// The config keys of one profile.
pub type Keys = BTreeMap<String, String>;

/// The fields of a record that this release doesn't know. They must be preserved when a record is read, changed and
/// written back.
pub type UnknownFields = serde_json::Map<String, serde_json::Value>;

/// The config key that marks a profile as the end of a series of numbered records.
pub const END_MARK: &str = "user.homelab-ops.ended";

/// A JSON document in one key of a profile in the fleet project.
pub trait Record: Serialize + DeserializeOwned {
    /// The profile's name up to its first dot. The subject follows, and `.r<N>` if the record is numbered.
    const PROFILE: &'static str;
    const KEY: &'static str;
    const IF_UNREADABLE: IfUnreadable;

    /// What the record is about: a name, a unit, or `()` if the fleet has only one.
    type Subject: Subject + ?Sized;

    fn profile_name(subject: &Self::Subject) -> String {
        match subject.suffix() {
            Some(suffix) => format!("{}.{suffix}", Self::PROFILE),
            None => Self::PROFILE.to_owned(),
        }
    }

    /// The inverse of [`Self::profile_name`].
    fn subject_of(profile: &str) -> Option<Owned<Self>> {
        let (first, suffix) = split_name(profile);
        Self::Subject::from_suffix(suffix).filter(|_| first == Self::PROFILE)
    }

    /// Returns the unit for [`IfUnreadable::BlockUnit`]. If it is unknown, the record blocks the whole fleet.
    fn unit(subject: &Self::Subject, _keys: &Keys, fleet: &Fleet) -> Option<Unit> {
        subject.unit(fleet)
    }
}

pub type Owned<R> = <<R as Record>::Subject as ToOwned>::Owned;

/// How to handle a record that is damaged, or that only a later release can parse.
///
/// A record must block if treating it as absent could allow a deletion or a second writer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IfUnreadable {
    /// Blocks all changes, repairs and backups of the record's unit.
    BlockUnit,
    /// Blocks all changes, repairs and backups of every unit.
    BlockFleet,
    /// Blocks all reboots of members.
    BlockReboots,
    /// The record counts as absent, and `homelabctl status` names it.
    Report,
    /// The record counts as absent. Its writer replaces it.
    Ignore,
}

/// The part of a profile's name that says what its record is about.
pub trait Subject: ToOwned {
    fn suffix(&self) -> Option<String>;
    fn from_suffix(suffix: Option<&str>) -> Option<Self::Owned>;
    fn unit(&self, fleet: &Fleet) -> Option<Unit>;
}

impl Subject for () {
    fn suffix(&self) -> Option<String> {
        None
    }

    fn from_suffix(suffix: Option<&str>) -> Option<()> {
        suffix.is_none().then_some(())
    }

    fn unit(&self, _: &Fleet) -> Option<Unit> {
        None
    }
}

impl Subject for str {
    fn suffix(&self) -> Option<String> {
        Some(self.to_owned())
    }

    fn from_suffix(suffix: Option<&str>) -> Option<String> {
        suffix.map(str::to_owned)
    }

    /// Interprets the name as an app's name.
    fn unit(&self, fleet: &Fleet) -> Option<Unit> {
        Some(fleet.unit_of(self))
    }
}

impl Subject for Unit {
    fn suffix(&self) -> Option<String> {
        Some(self.key())
    }

    fn from_suffix(suffix: Option<&str>) -> Option<Unit> {
        Unit::parse(suffix?)
    }

    fn unit(&self, _: &Fleet) -> Option<Unit> {
        Some(self.clone())
    }
}

#[derive(Debug, thiserror::Error)]
#[error("the key {key} can't be written")]
pub struct EncodeError {
    pub key: String,
    #[source]
    pub cause: serde_json::Error,
}

/// Returns the keys of the profile that stores `record`.
pub fn encode<R: Record>(record: &R) -> Result<Keys, EncodeError> {
    encode_key(R::KEY, record)
}

/// Returns the record in the keys of a profile, or why it can't be read.
pub fn decode<R: Record>(keys: &Keys) -> Result<R, String> {
    decode_key(keys, R::KEY)
}

pub(super) fn encode_key(key: &str, value: &impl Serialize) -> Result<Keys, EncodeError> {
    let key = key.to_owned();
    match serde_json::to_string(value) {
        Ok(text) => Ok(Keys::from([(key, text)])),
        Err(cause) => Err(EncodeError { key, cause }),
    }
}

pub(super) fn decode_key<T: DeserializeOwned>(keys: &Keys, key: &str) -> Result<T, String> {
    let text = keys
        .get(key)
        .ok_or_else(|| format!("it has no key {key}"))?;
    serde_json::from_str(text).map_err(|error| error.to_string())
}

/// Reads one field of a record that can't be read as a whole.
pub(super) fn decode_field<R: Record, T: DeserializeOwned>(keys: &Keys, field: &str) -> Option<T> {
    let mut fields: UnknownFields = decode_key(keys, R::KEY).ok()?;
    serde_json::from_value(fields.remove(field)?).ok()
}

/// Splits the name of a profile into its [`Record::PROFILE`] and the rest.
pub(super) fn split_name(profile: &str) -> (&str, Option<&str>) {
    let parts = profile.split_once('.');
    parts.map_or((profile, None), |(first, rest)| (first, Some(rest)))
}

/// Returns the random id in a record's profile name. Skips names with further dots, which later releases may use.
pub(super) fn id_of<R: Record>(profile: &str) -> Option<String> {
    let id = profile.strip_prefix(R::PROFILE)?.strip_prefix('.')?;
    (!id.is_empty() && !id.contains('.')).then(|| id.to_owned())
}
