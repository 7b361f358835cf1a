//! A unit is an app or a stack whose data is copied and moved as a whole.

use core::fmt;
use std::collections::{BTreeMap, BTreeSet};

use domain_spec::app::AppSpec;
use serde::{Deserialize, Serialize};

use crate::store::{AppRecord, Fleet, Progress};

pub type UnitsByMember = BTreeMap<String, BTreeSet<Unit>>;

/// What moves as a whole.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Unit {
    App(String),
    Stack(String),
}

impl Unit {
    pub fn name(&self) -> &str {
        let (Self::App(name) | Self::Stack(name)) = self;
        name
    }

    /// Returns a name such as `app-db`, for profiles and config keys.
    pub fn key(&self) -> String {
        self.to_string().replace(' ', "-")
    }

    /// Parses a [`key`](Self::key).
    pub fn parse(key: &str) -> Option<Self> {
        match key.split_once('-')? {
            ("app", name) => Some(Self::App(name.to_owned())),
            ("stack", name) => Some(Self::Stack(name.to_owned())),
            _ => None,
        }
    }

    /// Returns the arguments that name the unit in a command of `homelabctl`.
    pub fn argument(&self) -> String {
        match self {
            Self::App(name) => name.clone(),
            Self::Stack(name) => format!("--stack {name}"),
        }
    }

    /// Returns the unit's apps so that each follows those that it needs, and otherwise in the order of their creation.
    pub fn apps(&self, fleet: &Fleet) -> Vec<String> {
        let mut apps: Vec<(&str, &AppRecord)> = match self {
            Self::App(name) => {
                Vec::from_iter(fleet.apps.get(name).map(|record| (name.as_str(), record)))
            }
            Self::Stack(name) => fleet.apps_of(name).collect(),
        };
        apps.retain(|(_, record)| record.progress() != Progress::Gone);
        let created = |record: &AppRecord| record.entry.as_ref().and_then(|entry| entry.created);
        apps.sort_by_key(|(_, record)| created(record));
        let has_needs = apps
            .iter()
            .any(|(_, record)| record.needs().next().is_some());
        let names = Vec::from_iter(apps.into_iter().map(|(name, _)| name.to_owned()));
        if !has_needs {
            return names;
        }
        fleet.order_by_needs(names).items().cloned().collect()
    }

    /// Returns the unit that an app moves with.
    pub fn of(spec: &AppSpec) -> Self {
        spec.stack
            .clone()
            .map_or_else(|| Self::App(spec.name.clone()), Self::Stack)
    }

    /// Whether the declaration allows a move to stop the unit.
    pub fn allows_stop(&self, fleet: &Fleet) -> bool {
        match self {
            Self::App(name) => fleet
                .apps
                .get(name)
                .and_then(AppRecord::spec)
                .is_some_and(AppSpec::allows_stop),
            Self::Stack(name) => fleet
                .stack(name)
                .and_then(|entry| entry.spec.as_ref())
                .is_some_and(|spec| spec.allow_stop),
        }
    }
}

impl fmt::Display for Unit {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::App(name) => write!(formatter, "app {name}"),
            Self::Stack(name) => write!(formatter, "stack {name}"),
        }
    }
}
