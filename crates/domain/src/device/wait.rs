//! Which devices an apply waits for, and when it has its answer.

use super::document::{Document, Stored, entry_revision};
use super::fleet::Fleet;
use super::status::{Condition, Phase, Status};

/// What an apply has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Subject<'a> {
    App(&'a str),
    Device(&'a str),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// With the device's last error, if it has one.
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

    pub fn verdict(self, fleet: &Fleet, device: &str, status: Option<&Status>) -> Verdict {
        let (Some(stored), Some(status)) = (fleet.documents.get(device), status) else {
            return Verdict::Waiting(None);
        };
        let has_read = status
            .revision
            .is_some_and(|read| !stored.revision.is_newer_than(read));
        let conditions = match self {
            _ if !has_read => return Verdict::Waiting(status.problems.first().cloned()),
            Self::App(app) => {
                let report = status.apps.get(app);
                Vec::from_iter(
                    match stored.value().and_then(|document| document.apps.get(app)) {
                        Some(entry) => Some(Condition::at(report, entry_revision(entry))),
                        None => report.map(|report| report.condition.clone()),
                    },
                )
            }
            Self::Device(_) if fleet.devices.get(device).and_then(Stored::value).is_none() => {
                status
                    .apps
                    .values()
                    .map(|report| report.condition.clone())
                    .collect()
            }
            Self::Device(_) => Vec::from_iter(
                fleet
                    .upgrade_of(device)
                    .map(|upgrade| Condition::at(status.agent.as_ref(), upgrade.attempt)),
            ),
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
