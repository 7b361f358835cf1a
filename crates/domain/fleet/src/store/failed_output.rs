//! Stores the last output of an app's failed workload. The rollout deletes that workload, and its logs in Incus go with
//! it.

use domain_spec::app::AppSpec;
use domain_spec::app::place::Place;
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::job::record::Output;
use crate::observation::Observation;
use crate::store::record::{IfUnreadable, Record};

/// The profile `failed-output.<app>`. It stays until a rollout of the app succeeds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedOutput {
    pub workload: String,
    /// When the output was read.
    pub at: Moment,
    pub text: String,
    /// Whether the beginning is missing.
    pub is_truncated: bool,
}

impl Record for FailedOutput {
    const PROFILE: &'static str = "failed-output";
    const KEY: &'static str = "user.homelab-ops.failed-output";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Ignore;
    type Subject = str;
}

impl FailedOutput {
    /// Truncates `text` to the same limit as a job's output.
    pub fn new(workload: &str, at: Moment, text: &str) -> Self {
        let Output {
            text, is_truncated, ..
        } = Output::new(0, text);
        Self {
            workload: workload.to_owned(),
            at,
            text,
            is_truncated,
        }
    }

    /// Returns the place of the workload, if the app still has that place.
    pub fn place(&self, spec: &AppSpec, observation: &Observation) -> Option<Place> {
        let generation = self.workload.rsplit_once("-g")?.1.parse().ok()?;
        observation
            .places(spec.replicas)
            .find(|place| spec.workload_name(place, generation) == self.workload)
    }
}
