//! The desired state of a device: the apps that it should run. The device's agent rebuilds it at each start from the
//! NATS server and the checkpoint.

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::value::name;
use serde::Deserialize as _;

use super::checkpoint::{Checkpoint, Refused};
use super::document::{Content, Document, Revision, Stored, entry_revision};
use super::spec::AppSpec;
use super::upgrade::Upgrade;

/// An app is orphaned once it is missing from this many successful periodic reads in a row.
const ORPHAN_SNAPSHOTS: u32 = 2;

/// Why the device has read its document.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The periodic read. Only these reads count toward orphaning an app, so that some time passes before the device
    /// removes it.
    Snapshot,
    /// The server has announced a change, or the connection is back.
    Event,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DesiredApp {
    pub revision: u64,
    /// The spec, or why it is malformed.
    pub spec: Result<AppSpec, String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Desired {
    /// `None` until the device has read a document.
    pub revision: Option<Revision>,
    pub apps: BTreeMap<String, DesiredApp>,
    pub upgrade: Option<Upgrade>,
    /// What is wrong with the document itself.
    pub problems: Vec<String>,
    pub checkpoint: Checkpoint,
    pub refused: Refused,
    /// The apps that stay as they are, because the server has older data.
    held: BTreeSet<String>,
    removed: BTreeSet<String>,
    /// The number of successful periodic reads in a row, up to [`ORPHAN_SNAPSHOTS`].
    snapshots: u32,
    /// For each app, the number of periodic reads since a document last listed it. Orphaned apps have no entry.
    absences: BTreeMap<String, u32>,
}

impl Desired {
    /// Updates the desired state from the server's response. Ignores an unreadable document, and any part that is older
    /// than the checkpoint.
    pub fn update(&mut self, device: &str, stored: Option<&Stored<Document>>, cause: Cause) {
        let (stored, document) = match stored.map(|stored| (stored, &stored.content)) {
            Some((stored, Content::Value(document))) if document.device == device => {
                (stored, document)
            }
            None | Some((_, Content::Deleted)) => {
                return self.refuse("the server has no document for this device");
            }
            Some(_) => return self.refuse("the document of this device is malformed"),
        };
        self.revision = Some(stored.revision);
        (self.refused, self.held) = self.checkpoint.advance(document, &stored.stamps());
        self.removed = document.removed.iter().cloned().collect();
        self.problems.clear();
        self.apps.retain(|name, _| self.held.contains(name));
        for (name, entry) in document
            .apps
            .iter()
            .filter(|(name, _)| !self.held.contains(*name))
        {
            match name::check_name(name) {
                Ok(()) => {
                    let app = DesiredApp {
                        revision: entry_revision(entry),
                        spec: AppSpec::parse(&entry["spec"]),
                    };
                    self.apps.insert(name.clone(), app);
                }
                Err(error) => self.problems.push(format!("the app name {name:?} {error}")),
            }
        }
        if self.refused.device.is_none() {
            self.upgrade = Option::deserialize(&document.agent).unwrap_or_else(|_| {
                self.problems
                    .push("the version of the agent is malformed".to_owned());
                None
            });
        }
        if cause == Cause::Snapshot {
            self.snapshots = (self.snapshots + 1).min(ORPHAN_SNAPSHOTS);
            self.absences.values_mut().for_each(|count| *count += 1);
            self.absences.retain(|_, count| *count < ORPHAN_SNAPSHOTS);
        }
        self.absences
            .extend(self.apps.keys().map(|name| (name.clone(), 0)));
    }

    pub fn record_failed_read(&mut self) {
        self.snapshots = 0;
    }

    fn refuse(&mut self, problem: &str) {
        self.record_failed_read();
        self.problems = vec![problem.to_owned()];
    }

    /// Whether the device must remove the containers of this app.
    pub fn must_remove(&self, app: &str) -> bool {
        let is_orphan = self.snapshots >= ORPHAN_SNAPSHOTS && !self.absences.contains_key(app);
        !self.apps.contains_key(app)
            && !self.held.contains(app)
            && (self.removed.contains(app) || is_orphan || self.checkpoint.is_destroyed())
    }

    pub fn spec(&self, app: &str) -> Option<&AppSpec> {
        self.apps.get(app)?.spec.as_ref().ok()
    }
}
