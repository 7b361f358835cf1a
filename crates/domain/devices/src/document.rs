//! The document that a device reads from the NATS server. It holds all apps of the device with their secrets, and the
//! version of the device's agent.

use std::collections::BTreeMap;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::stamp::Stamps;

/// The position of a value in the history of its NATS key-value bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revision {
    pub sequence: u64,
    /// By the server's clock.
    pub stored_at: Moment,
}

impl Revision {
    /// Whether this revision has a higher sequence or a later time. A lower sequence with a later time means that the
    /// server has lost its data, and counts from 1 again.
    pub fn is_newer_than(self, other: Self) -> bool {
        self.sequence > other.sequence || self.stored_at > other.stored_at
    }

    /// Whether both the sequence and the time say that `other` came later.
    pub fn precedes(self, other: Self) -> bool {
        self != other && !self.is_newer_than(other)
    }
}

/// The latest value of a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stored<T> {
    pub revision: Revision,
    pub content: Content<T>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content<T> {
    Value(T),
    /// The value is damaged, or comes from a later version.
    Unreadable,
    Deleted,
}

impl<T> Stored<T> {
    pub fn value(&self) -> Option<&T> {
        match &self.content {
            Content::Value(value) => Some(value),
            Content::Unreadable | Content::Deleted => None,
        }
    }

    pub fn is_unreadable(&self) -> bool {
        matches!(self.content, Content::Unreadable)
    }
}

/// The desired state of one device. It has no `Debug`, because it holds secrets.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Document {
    /// The device's name. A device ignores a document that names another one.
    pub device: String,
    /// An [`Entry`] for each app. Each is parsed alone, so a malformed one affects no other.
    pub apps: BTreeMap<String, Json>,
    /// The most recently removed apps. The device removes them at once.
    #[serde(default)]
    pub removed: Vec<String>,
    /// An `Upgrade`, or null.
    #[serde(default)]
    pub agent: Json,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stamps: Option<Stamps>,
    /// Fields that later versions have added.
    #[serde(flatten)]
    pub other: BTreeMap<String, Json>,
}

#[derive(Serialize)]
pub struct Entry<'a> {
    /// The sequence of the app's record.
    pub revision: u64,
    /// An `AppSpec`.
    pub spec: &'a Json,
}

/// Returns the revision of an [`Entry`], or 0 if it has none.
pub fn entry_revision(entry: &Json) -> u64 {
    entry["revision"].as_u64().unwrap_or_default()
}
