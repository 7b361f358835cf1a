//! Protects a device against outdated data on the NATS server. The checkpoint holds the newest stamps (record versions)
//! that the device has accepted. The device stores it in a Podman label, so it still refuses older data after a reboot.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::document::Document;
use super::stamp::{Stamp, Stamps};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Checkpoint {
    stamps: Stamps,
    /// The apps that the device must run.
    placed: BTreeSet<String>,
}

/// The records that a device has refused as too old, each with the newer stamp that the device knows.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Refused {
    pub device: Option<Stamp>,
    pub apps: BTreeMap<String, Stamp>,
}

impl Refused {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl Checkpoint {
    /// Accepts the records that are not older than the checkpoint. Returns the refused records, and the apps that must
    /// stay unchanged.
    pub(crate) fn advance(
        &mut self,
        document: &Document,
        stamps: &Stamps,
    ) -> (Refused, BTreeSet<String>) {
        let (mut refused, mut held) = (Refused::default(), BTreeSet::new());
        let has_old_labels = stamps.device.at < self.stamps.device.at;
        if has_old_labels {
            refused.device = Some(self.stamps.device);
        } else {
            self.stamps.device = stamps.device;
        }
        if self.is_destroyed() {
            self.placed.clear();
        }
        let apps = document
            .apps
            .keys()
            .chain(stamps.apps.keys())
            .chain(&self.placed);
        for app in BTreeSet::from_iter(apps.cloned()) {
            let (offered, known) = (stamps.app(&app), self.stamps.app(&app));
            let (is_placed, was_placed) =
                (document.apps.contains_key(&app), self.placed.contains(&app));
            if offered.at < known.at {
                if is_placed || was_placed {
                    refused.apps.insert(app.clone(), known);
                    held.insert(app);
                }
            } else if has_old_labels && is_placed != was_placed && !offered.is_deleted {
                held.insert(app);
            } else {
                self.stamps.apps.insert(app.clone(), offered);
                if is_placed {
                    self.placed.insert(app);
                } else {
                    self.placed.remove(&app);
                }
            }
        }
        if refused.is_empty() {
            self.raise_floor(stamps);
        }
        (refused, held)
    }

    /// Forgets the removed apps that the server has forgotten too.
    fn raise_floor(&mut self, offered: &Stamps) {
        let Stamps { apps, floor, .. } = &mut self.stamps;
        *floor = offered.floor.max(*floor);
        apps.retain(|app, stamp| {
            stamp.at > *floor || self.placed.contains(app) || offered.apps.contains_key(app)
        });
    }

    /// Whether the device itself is no longer declared.
    pub(crate) fn is_destroyed(&self) -> bool {
        self.stamps.device.is_deleted
    }
}
