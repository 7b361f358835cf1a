//! Decides how an app or a stack moves to another member.
//!
//! A workload without local data moves in a rollout (`app::rollout::relocation`). Local volumes and stacks need the
//! phases of a [`MoveRecord`]. [`Plan`] says which applies, and why a move can't work.

mod abort;
mod arrival;
mod check;
mod effects;
mod evacuation;
mod lock;
mod loss;
mod old_data;
mod orphan;
mod pin;
mod plan;
mod record;
mod report;
mod restore;
mod restore_content;
mod restore_plan;
mod restore_report;
mod restore_volumes;
mod round;
mod switch;
mod upload;
mod volumes;

use core::fmt;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::app::spec::AppSpec;
use crate::store::{AppRecord, Fleet, Progress};

pub use abort::Abort;
pub(crate) use check::ties;
pub use check::{PoolSpace, check_space};
pub use effects::describe_declared;
pub(crate) use effects::losses;
pub use evacuation::{Departure, evacuation_requests};
pub use lock::Starter;
pub use pin::kept_member_warning;
pub use plan::{Method, Plan, Request, Site};
pub use record::{MoveRecord, Next, Outcome, Phase};
pub use restore::Restore;
pub use restore_plan::{RestoreOptions, RestoreRequest};
pub use restore_volumes::NewVolume;
pub use round::Round;
pub use upload::check_upload;
pub use volumes::Rename;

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

    /// Returns the unit's apps in the order of their creation, which has respected the dependencies between them.
    pub fn apps(&self, fleet: &Fleet) -> Vec<String> {
        let mut apps: Vec<(&str, &AppRecord)> = match self {
            Self::App(name) => {
                Vec::from_iter(fleet.apps.get(name).map(|record| (name.as_str(), record)))
            }
            Self::Stack(name) => fleet.apps_of(name).collect(),
        };
        apps.retain(|(_, record)| record.progress() != Progress::Gone);
        apps.sort_by_key(|(_, record)| record.entry.as_ref().and_then(|entry| entry.created));
        apps.into_iter().map(|(name, _)| name.to_owned()).collect()
    }

    /// Returns the unit that an app moves with.
    pub fn of(spec: &AppSpec) -> Self {
        spec.stack
            .clone()
            .map_or_else(|| Self::App(spec.name.clone()), Self::Stack)
    }

    /// Returns the units that only a move of data takes off their member, and whose declaration may allow that move.
    pub fn with_data(fleet: &Fleet) -> BTreeSet<Self> {
        let specs = fleet
            .apps
            .values()
            .filter(|record| !record.is_destroyed())
            .filter_map(AppRecord::spec);
        let apps = specs
            .filter(|spec| Method::of(spec) == Method::Copy)
            .map(Self::of);
        apps.chain(fleet.stacks.keys().cloned().map(Self::Stack))
            .filter(|unit| unit.allows_stop(fleet) || fleet.has_auto_failover(unit))
            .collect()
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
