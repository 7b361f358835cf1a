//! Stamps: the version of each record from which a device's document was built. The document's own revision isn't
//! enough, because a new document can hold old records after the server was restored from a backup.

use core::time::Duration;
use std::borrow::Cow;
use std::collections::BTreeMap;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use super::document::{Content, Document, Revision, Stored};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Stamp {
    /// The time of the record. It keeps increasing even if the server's clock goes back.
    pub at: Moment,
    pub record: Option<Revision>,
    pub is_deleted: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Stamps {
    pub device: Stamp,
    /// Includes the removed apps.
    pub apps: BTreeMap<String, Stamp>,
    /// The time that applies to every app that `apps` doesn't list.
    pub floor: Moment,
}

impl Stamp {
    fn new(at: Moment) -> Self {
        Self {
            at,
            ..Self::default()
        }
    }

    /// Returns the stamp of `record` in the next document. A changed record also gets a later time than `refused`.
    pub(crate) fn next<T>(self, record: &Stored<T>, refused: Option<Self>) -> Self {
        let revision = record.revision;
        let at = match self.record {
            _ if record.is_unreadable() => return self,
            Some(known) if known == revision => return self,
            // The record is older than in the last document, so only the records' bucket was restored from a backup.
            Some(known) if revision.precedes(known) => revision.stored_at,
            _ => {
                let last = self.at.max(refused.unwrap_or_default().at);
                revision.stored_at.max(last.plus(Duration::from_millis(1)))
            }
        };
        Self {
            at,
            record: Some(revision),
            is_deleted: matches!(record.content, Content::Deleted),
        }
    }
}

impl Stamps {
    pub fn app(&self, name: &str) -> Stamp {
        self.apps
            .get(name)
            .copied()
            .unwrap_or(Stamp::new(self.floor))
    }
}

impl Stored<Document> {
    /// Version 0.2 writes no stamps. All records then count as old as the document.
    pub fn stamps(&self) -> Cow<'_, Stamps> {
        let floor = self.revision.stored_at;
        match self.value().map(|document| &document.stamps) {
            Some(Some(stamps)) => Cow::Borrowed(stamps),
            Some(None) => Cow::Owned(Stamps {
                device: Stamp::new(floor),
                apps: BTreeMap::new(),
                floor,
            }),
            None => Cow::default(),
        }
    }
}
