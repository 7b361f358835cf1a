//! Computes the stamps (record versions) in each device's document, and finds stale records: those that are older than
//! what a device has already accepted.

use std::collections::BTreeMap;

use super::document::{Document, Stored};
use super::inventory::Inventory;
use super::stamp::{Stamp, Stamps};
use super::wait::Subject;

impl Inventory {
    /// Returns the stamps for a new document.
    pub(crate) fn stamps(&self, new: &Document) -> Stamps {
        let device = &new.device;
        let names = new.apps.keys().chain(&new.removed);
        let apps = BTreeMap::from_iter(
            names.map(|app| (app.clone(), self.stamp(device, Subject::App(app)))),
        );
        let old = self
            .documents
            .get(device)
            .map(Stored::stamps)
            .unwrap_or_default();
        let forgotten = old.apps.iter().filter(|(app, _)| !apps.contains_key(*app));
        Stamps {
            device: self.stamp(device, Subject::Device(device)),
            floor: forgotten
                .map(|(_, stamp)| stamp.at)
                .fold(old.floor, Ord::max),
            apps,
        }
    }

    fn stamp(&self, device: &str, subject: Subject<'_>) -> Stamp {
        let old = self
            .documents
            .get(device)
            .map(Stored::stamps)
            .unwrap_or_default();
        let previous = subject.app().map_or(old.device, |app| old.app(app));
        let Some(record) = self.header(subject) else {
            return previous;
        };
        // A record that an apply wrote after the device's refusal must count as newer, whatever the server's clock
        // shows.
        let earlier = self
            .statuses
            .get(device)
            .filter(|status| status.revision.stored_at <= record.revision.stored_at);
        previous.next(
            &record,
            earlier.and_then(|status| subject.refusal(status.value()?)),
        )
    }

    /// Returns the stamp that the device knows for `subject`, if the server's record is older than that.
    fn newer_stamp(&self, device: &str, subject: Subject<'_>) -> Option<Stamp> {
        subject
            .refusal(self.status(device)?)
            .filter(|known| self.stamp(device, subject).at < known.at)
    }

    /// Returns the apps whose records are stale, each with the newest stamp that any device knows.
    pub(crate) fn stale_apps(&self) -> BTreeMap<&str, Stamp> {
        let mut stale = Vec::new();
        for (device, status) in &self.statuses {
            let refused = status
                .value()
                .into_iter()
                .flat_map(|status| status.refused.apps.keys());
            stale.extend(refused.filter_map(|app| {
                Some((app.as_str(), self.newer_stamp(device, Subject::App(app))?))
            }));
        }
        stale.sort_by_key(|(_, stamp)| stamp.at);
        stale.into_iter().collect()
    }

    /// Whether any device refuses a record. If so, a change publishes the documents a second time, because a server
    /// that has lost its data learns only from the refusal which apps the device must remove.
    pub fn has_refusals(&self) -> bool {
        self.statuses
            .values()
            .filter_map(Stored::value)
            .any(|status| !status.refused.is_empty())
    }

    pub(crate) fn is_stale(&self, subject: Subject<'_>) -> bool {
        match subject {
            Subject::Device(device) => self.newer_stamp(device, subject).is_some(),
            Subject::App(_) => self
                .statuses
                .keys()
                .any(|device| self.newer_stamp(device, subject).is_some()),
        }
    }

    /// Whether the server has a record that this device knows as destroyed.
    pub(crate) fn is_revived(&self, device: &str, subject: Subject<'_>) -> bool {
        self.newer_stamp(device, subject)
            .is_some_and(|known| known.is_deleted)
            && self
                .header(subject)
                .is_some_and(|record| record.value().is_some())
    }

    /// Returns the destroyed records that restoring a backup has brought back, each with its sequence. Every change
    /// deletes them again.
    pub fn revived(&self) -> Vec<(Subject<'_>, u64)> {
        let apps = self
            .stale_apps()
            .into_iter()
            .filter(|(_, known)| known.is_deleted)
            .map(|(app, _)| Subject::App(app));
        let devices = self
            .devices
            .keys()
            .filter(|device| self.is_revived(device, Subject::Device(device)));
        let with_sequence = |subject| {
            let record = self.header(subject)?;
            record.value().map(|_| (subject, record.revision.sequence))
        };
        apps.chain(devices.map(|device| Subject::Device(device)))
            .filter_map(with_sequence)
            .collect()
    }
}
