//! The spec of a job: a container that runs to completion, or a command in a running app. A job runs during an apply,
//! on a schedule, or on demand. `docs/contributing/decisions/jobs.md` has the design.
//!
//! Jobs and apps share one namespace. So the Incus instance of a run is named and labelled like an app's workload, with
//! the number of the run as its generation.

pub mod declared;
mod schedule;

use core::time::Duration;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::app::{AppSpec, Owner};
use crate::value::hex::hex;

pub use schedule::Schedule;

/// The desired state of a job, as stored in the Incus profile `job.<name>.r<N>`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JobSpec {
    pub name: String,
    pub action: Action,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<Schedule>,
    pub timeout_seconds: u64,
    /// Values whose change runs the job again.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub triggers: BTreeMap<String, String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    /// Runs a container, which is rendered like the workload of an exclusive app.
    Container(Box<AppSpec>),
    Exec(Exec),
}

/// A command in a running workload of an app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Exec {
    pub app: String,
    pub command: Vec<String>,
    /// `None` stands for the user of the app's process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<Owner>,
}

impl JobSpec {
    /// Returns a hash of the action and the triggers. A job without a schedule runs again when this hash changes.
    pub fn hash(&self) -> String {
        let action = match &self.action {
            Action::Container(spec) => serde_json::json!(spec.hash()),
            Action::Exec(exec) => serde_json::json!(exec),
        };
        let text = serde_json::json!([action, self.triggers]).to_string();
        hex(&Sha256::digest(text)[..16])
    }

    pub fn container(&self) -> Option<&AppSpec> {
        match &self.action {
            Action::Container(spec) => Some(spec),
            Action::Exec(_) => None,
        }
    }

    pub fn timeout(&self) -> Duration {
        Duration::from_secs(self.timeout_seconds)
    }
}
