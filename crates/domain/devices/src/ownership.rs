//! Decides whether an OpenTofu resource owns the record of a device or an app on the NATS server, and may write it.

use serde_json::Value as Json;

use super::document::{Content, Revision, Stored};
use super::inventory::{Inventory, Record};
use super::wait::Subject;

/// What a resource's prior state says about its record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Prior {
    pub owner: String,
    /// `None` in a state that version 0.2 wrote.
    pub revision: Option<Revision>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordState {
    Current,
    /// The record is missing, or older than what the state or a device knows.
    Stale,
    Deleted,
    /// Another resource owns the record.
    Foreign,
    Unreadable,
}

/// Why a resource may not write a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    Unreadable,
    OtherOwner,
}

/// What the records of devices and of apps have in common.
pub(super) struct Header<'a> {
    owner: &'a str,
    declaration: &'a Json,
}

impl<T> Stored<Record<T>> {
    fn header(&self) -> Stored<Header<'_>> {
        let content = match &self.content {
            Content::Value(Record {
                owner, declaration, ..
            }) => Content::Value(Header { owner, declaration }),
            Content::Unreadable => Content::Unreadable,
            Content::Deleted => Content::Deleted,
        };
        Stored {
            revision: self.revision,
            content,
        }
    }
}

impl Inventory {
    pub(crate) fn header(&self, subject: Subject<'_>) -> Option<Stored<Header<'_>>> {
        match subject {
            Subject::App(name) => self.apps.get(name).map(Stored::header),
            Subject::Device(name) => self.devices.get(name).map(Stored::header),
        }
    }

    pub fn revision(&self, subject: Subject<'_>) -> Option<Revision> {
        Some(self.header(subject)?.revision)
    }

    /// Classifies the stored record from a resource's point of view. `prior` is `None` for a create.
    pub fn record_state(&self, subject: Subject<'_>, prior: Option<&Prior>) -> RecordState {
        let Some(stored) = self.header(subject) else {
            return RecordState::Stale;
        };
        let is_older = prior
            .and_then(|prior| prior.revision)
            .is_some_and(|known| stored.revision.precedes(known));
        match stored.content {
            Content::Unreadable => RecordState::Unreadable,
            _ if is_older || self.is_stale(subject) => RecordState::Stale,
            Content::Deleted => RecordState::Deleted,
            Content::Value(header) if prior.is_some_and(|prior| prior.owner == header.owner) => {
                RecordState::Current
            }
            Content::Value(_) => RecordState::Foreign,
        }
    }

    /// Checks that the resource may write the record. Returns the owner ID to write, or `None` if the resource needs a
    /// new one.
    ///
    /// A create takes over a record with the same declaration, which an interrupted apply or a replaced resource has
    /// written. It never reuses that record's owner ID, because destroying the replaced resource would then delete the
    /// record.
    pub fn admit(
        &self,
        subject: Subject<'_>,
        prior: Option<&Prior>,
        declaration: &Json,
    ) -> Result<Option<String>, Refusal> {
        let stored = self.header(subject);
        let header = stored.as_ref().and_then(Stored::value);
        let takes_over = prior.is_none()
            && header.is_some_and(|header| is_same(header.declaration, declaration));
        match self.record_state(subject, prior) {
            RecordState::Unreadable => Err(Refusal::Unreadable),
            RecordState::Foreign if !takes_over => Err(Refusal::OtherOwner),
            _ => Ok(prior.map(|prior| prior.owner.clone())),
        }
    }
}

/// Compares two declarations. A missing attribute equals null, because later versions add attributes.
fn is_same(one: &Json, other: &Json) -> bool {
    match one.as_object().zip(other.as_object()) {
        Some((left, right)) => left
            .keys()
            .chain(right.keys().filter(|key| !left.contains_key(*key)))
            .all(|key| is_same(&one[key], &other[key])),
        None => one == other,
    }
}
