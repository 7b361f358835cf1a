//! Decides which devices an apply waits for, and whether each has applied the change, has failed, or is still working
//! on it.

use super::document::{Document, Stored, entry_revision};
use super::inventory::Inventory;
use super::stamp::Stamp;
use super::status::{Condition, Phase, Status};

const REFUSED: &str = "the device has seen a newer version. Check the clock of the NATS server";

/// What an apply has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Subject<'a> {
    App(&'a str),
    Device(&'a str),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// The device is not done yet. Holds its last error, if any.
    Waiting(Option<String>),
    Reached,
    Failed(String),
}

impl<'a> Subject<'a> {
    pub fn app(self) -> Option<&'a str> {
        match self {
            Self::App(app) => Some(app),
            Self::Device(_) => None,
        }
    }

    pub fn device(self) -> Option<&'a str> {
        match self {
            Self::Device(device) => Some(device),
            Self::App(_) => None,
        }
    }

    /// Whether the device must do something for the change.
    pub fn concerns(self, document: &Document, status: Option<&Status>) -> bool {
        match self {
            Self::App(app) => {
                document.apps.contains_key(app)
                    || status.is_some_and(|status| status.apps.contains_key(app))
            }
            Self::Device(device) => document.device == device,
        }
    }

    pub(crate) fn refusal(self, status: &Status) -> Option<Stamp> {
        self.app().map_or(status.refused.device, |app| {
            status.refused.apps.get(app).copied()
        })
    }

    /// Returns how far `device` has come with the change. If the device itself was changed, `before` is its status
    /// before that change.
    pub fn verdict(self, fleet: &Inventory, device: &str, before: Option<&Status>) -> Verdict {
        let (Some(stored), Some(status)) = (fleet.documents.get(device), fleet.status(device))
        else {
            return Verdict::Waiting(None);
        };
        let has_read = status
            .revision
            .is_some_and(|read| !stored.revision.is_newer_than(read));
        let conditions = match self {
            _ if !has_read => return Verdict::Waiting(status.problems.first().cloned()),
            _ if self.refusal(status).is_some() => return Verdict::Failed(REFUSED.to_owned()),
            Self::App(app) => Vec::from_iter(condition(app, stored, status)),
            Self::Device(_) if fleet.devices.get(device).and_then(Stored::value).is_none() => {
                status
                    .apps
                    .values()
                    .map(|report| report.condition.clone())
                    .collect()
            }
            Self::Device(_) => {
                let agent = fleet
                    .upgrade_of(device)
                    .map(|upgrade| Condition::at(status.agent.as_ref(), upgrade.attempt));
                let apps = stored
                    .value()
                    .into_iter()
                    .flat_map(|document| changed_apps(document, before));
                let named = |app: &String| {
                    let condition = condition(app, stored, status)?;
                    Some(Condition {
                        last_error: condition
                            .last_error
                            .map(|error| format!("app {app}: {error}")),
                        ..condition
                    })
                };
                apps.filter_map(named).chain(agent).collect()
            }
        };
        match conditions.into_iter().max() {
            None
            | Some(Condition {
                phase: Phase::Serving,
                ..
            }) => Verdict::Reached,
            Some(Condition {
                is_persistent: true,
                last_error,
                ..
            }) => Verdict::Failed(last_error.unwrap_or_default()),
            Some(condition) => Verdict::Waiting(condition.last_error),
        }
    }
}

/// Returns the apps that a change of the device adds or removes. The apply ignores the others: one may be failing
/// already, and its fix may come later in the same apply.
fn changed_apps<'a>(
    document: &'a Document,
    before: Option<&Status>,
) -> impl Iterator<Item = &'a String> {
    let before = before.filter(|status| status.refused.device.is_none());
    let reported = move |app: &str| Some(before?.apps.get(app)?.revision);
    let brought = document
        .apps
        .iter()
        .filter(move |(app, entry)| reported(app) != Some(entry_revision(entry)));
    brought.map(|(app, _)| app).chain(&document.removed)
}

/// Returns the app's condition on the device. Returns `None` if the app is gone, or if waiting for it is up to another
/// resource.
fn condition(app: &str, stored: &Stored<Document>, status: &Status) -> Option<Condition> {
    let (wanted, report) = (
        stored.value()?.apps.get(app).map(entry_revision),
        status.apps.get(app),
    );
    let needs_labels = status.refused.device.is_some()
        && wanted.is_some() != report.is_some()
        && !stored.stamps().app(app).is_deleted;
    match wanted {
        _ if needs_labels || status.refused.apps.contains_key(app) => None,
        Some(revision) if status.revision == Some(stored.revision) => {
            Some(Condition::at(report, revision))
        }
        // A later document may have changed or removed the app.
        _ => report.map(|report| report.condition.clone()),
    }
}
