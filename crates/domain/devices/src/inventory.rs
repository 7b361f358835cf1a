//! The records of all devices and their apps on the NATS server, which only operators can read. Each device's
//! [`Document`] is derived from these records.

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::document::{Content, Document, Entry, Revision, Stored};
use super::image::AgentImage;
use super::spec::{AppSpec, Claim};
use super::status::Status;
use super::upgrade::Upgrade;

/// The size limit of a device's document. With its headers, it fits NATS's default message limit of 1 MiB.
pub const MAX_DOCUMENT_BYTES: usize = 1000 << 10;

/// How many removed apps a document lists. A device removes older ones as orphans.
const MAX_REMOVED: usize = 100;

pub type Labels = BTreeMap<String, String>;

/// What the configuration has declared, with the ID of that configuration.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Record<T> {
    pub owner: String,
    /// The attributes as the user wrote them, without secrets.
    pub declaration: Json,
    pub settings: T,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Device {
    pub labels: Labels,
    pub agent: Option<AgentImage>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct App {
    pub placement: Placement,
    /// An [`AppSpec`]. It stays JSON, so that an older provider forwards an app that a newer one has written unchanged.
    pub spec: Json,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Placement {
    Device(String),
    /// Every device that has all these labels.
    Labels(Labels),
}

impl Placement {
    pub fn selects(&self, device: &str, labels: &Labels) -> bool {
        match self {
            Self::Device(wanted) => wanted == device,
            Self::Labels(wanted) => wanted
                .iter()
                .all(|(key, value)| labels.get(key) == Some(value)),
        }
    }
}

pub type Records<T> = BTreeMap<String, Stored<Record<T>>>;

#[derive(Clone, Default)]
pub struct Inventory {
    pub devices: Records<Device>,
    pub apps: Records<App>,
    /// What each device can read now.
    pub documents: BTreeMap<String, Stored<Document>>,
    pub statuses: BTreeMap<String, Stored<Status>>,
}

/// Adds a record that is not stored yet, for [`Inventory::problems`].
pub fn propose<T>(records: &mut Records<T>, name: &str, record: Record<T>) {
    let revision = Revision {
        sequence: u64::MAX,
        stored_at: Moment(i64::MAX),
    };
    records.insert(
        name.to_owned(),
        Stored {
            revision,
            content: Content::Value(record),
        },
    );
}

impl Inventory {
    /// Returns the apps of a device, each with its revision.
    pub fn apps_of<'a>(
        &'a self,
        device: &'a str,
    ) -> impl Iterator<Item = (&'a String, u64, &'a App)> {
        let record = self.devices.get(device).and_then(Stored::value);
        self.apps.iter().filter_map(move |(name, stored)| {
            let (labels, app) = (&record?.settings.labels, &stored.value()?.settings);
            app.placement
                .selects(device, labels)
                .then_some((name, stored.revision.sequence, app))
        })
    }

    pub fn upgrade_of(&self, device: &str) -> Option<Upgrade> {
        let stored = self.devices.get(device)?;
        Some(Upgrade {
            image: stored.value()?.settings.agent.clone()?,
            attempt: stored.revision.sequence,
        })
    }

    pub fn document(&self, device: &str) -> Option<&Document> {
        self.documents.get(device)?.value()
    }

    pub fn status(&self, device: &str) -> Option<&Status> {
        self.statuses.get(device)?.value()
    }

    /// Returns the documents that differ from the records.
    pub fn outdated(&self) -> impl Iterator<Item = Document> {
        self.devices
            .keys()
            .filter_map(|device| self.new_document(device))
    }

    /// Returns the device's new document, or `None` if the stored one is up to date. A device with an unreadable record
    /// is left alone.
    pub fn new_document(&self, device: &str) -> Option<Document> {
        let (record, old) = (
            self.devices
                .get(device)
                .filter(|stored| !stored.is_unreadable())?,
            self.document(device),
        );
        let status = self.status(device);
        if record.value().is_none() && old.is_none() && status.is_none() {
            return None;
        }
        let mut new = self.render(device);
        // A document of version 0.2 gets its stamps with its next change.
        if old == Some(&new) && status.is_none_or(|status| status.refused.is_empty()) {
            return None;
        }
        new.stamps = Some(self.stamps(&new));
        (old != Some(&new)).then_some(new)
    }

    /// Whether some device can't read the latest revision of the app, or can still read an app that it must not run.
    pub fn is_app_outdated(&self, app: &str) -> bool {
        let stored = |device: &str| {
            self.document(device)
                .and_then(|document| document.apps.get(app))
        };
        self.outdated()
            .any(|new| new.apps.get(app) != stored(&new.device))
    }

    fn render(&self, device: &str) -> Document {
        let old = self.document(device).cloned().unwrap_or_default();
        let entries = self.apps_of(device);
        let mut apps = BTreeMap::from_iter(entries.map(|(name, revision, app)| {
            (
                name.clone(),
                json!(Entry {
                    revision,
                    spec: &app.spec
                }),
            )
        }));
        let mut removed = old.removed;
        for (name, entry) in old.apps {
            // Only an explicitly deleted record removes an app. A missing record means that the server has lost data.
            if self.apps.get(&name).is_none_or(Stored::is_unreadable)
                && self.devices[device].value().is_some()
            {
                apps.insert(name, entry);
            } else if !apps.contains_key(&name) {
                removed.push(name);
            }
        }
        // A document restored from a backup lacks the apps that were added later. The device reports those as refused.
        for name in self
            .status(device)
            .iter()
            .flat_map(|status| status.refused.apps.keys())
        {
            if self
                .apps
                .get(name)
                .is_some_and(|stored| !stored.is_unreadable())
                && !removed.contains(name)
            {
                removed.push(name.clone());
            }
        }
        removed.retain(|name| !apps.contains_key(name));
        removed.drain(..removed.len().saturating_sub(MAX_REMOVED));
        Document {
            device: device.to_owned(),
            apps,
            removed,
            agent: json!(self.upgrade_of(device)),
            stamps: None,
            other: old.other,
        }
    }

    /// Returns the conflicts between apps on the same device, and the documents that are too large. `only` limits the
    /// result to one app.
    pub fn problems(&self, only: Option<&str>) -> Vec<String> {
        let is_wanted = |app: &str| only.is_none_or(|only| only == app);
        let mut problems = Vec::new();
        // Skip stale records, because no device runs them.
        let stale = self.stale_apps();
        // Devices with the same apps have the same problems, so check only the first of them.
        let mut seen = BTreeSet::new();
        for device in self.devices.keys() {
            let apps = Vec::from_iter(
                self.apps_of(device)
                    .filter(|(name, ..)| !stale.contains_key(name.as_str())),
            );
            let names = Vec::from_iter(apps.iter().map(|(name, ..)| name.as_str()));
            if !names.iter().any(|name| is_wanted(name)) || !seen.insert(names) {
                continue;
            }
            let mut holders = BTreeMap::<Claim, &str>::new();
            for (name, _, app) in apps {
                for claim in AppSpec::parse(&app.spec).iter().flat_map(AppSpec::claims) {
                    if let Some(other) = holders
                        .insert(claim.clone(), name)
                        .filter(|other| is_wanted(other) || is_wanted(name))
                    {
                        problems.push(format!(
                            "On device {device}, the apps {other} and {name} both have {claim}."
                        ));
                    }
                }
            }
            let bytes = json!(self.render(device)).to_string().len();
            if bytes > MAX_DOCUMENT_BYTES {
                problems.push(format!(
                    "The apps of device {device} have {bytes} bytes, and the limit is 1000 KiB."
                ));
            }
        }
        problems
    }
}
