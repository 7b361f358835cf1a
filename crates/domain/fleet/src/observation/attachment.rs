//! Tracks which workload's network another workload has joined through `network_of`. A config key stores this
//! attachment. It ends whenever either workload starts again.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{ListedInstance, Observation, Power, Status, Workload};

const KEY: &str = "user.homelab-ops.network-of";

/// The value of the config key. The start times are in Incus's format, and empty until the workload has joined.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Attachment {
    /// The app that owns the network.
    pub app: String,
    /// That app's workload.
    pub owner: String,
    pub owner_started_at: String,
    pub started_at: String,
}

impl Attachment {
    pub fn of(config: &BTreeMap<String, String>) -> Option<Self> {
        config
            .get(KEY)
            .map(|text| serde_json::from_str(text).unwrap_or_default())
    }

    /// Returns the config key with its value.
    pub fn encode(&self) -> (String, String) {
        // Serialising strings can't fail.
        (
            KEY.to_owned(),
            serde_json::to_string(self).unwrap_or_default(),
        )
    }

    fn holds(&self, workload: &Workload, instances: &[ListedInstance]) -> bool {
        let is_owner = |one: &ListedInstance| {
            one.name == self.owner
                && one.started_at == self.owner_started_at
                && one.power != Power::Stopped
        };
        workload.started_at == self.started_at && instances.iter().any(is_owner)
    }
}

/// Returns the value of [`Observation::detached`].
pub fn detached(observation: &Observation, instances: &[ListedInstance]) -> BTreeSet<String> {
    let is_detached = |one: &&Workload| {
        let attachment = observation
            .nics
            .get(&one.name)
            .and_then(|nics| nics.attachment.as_ref());
        one.status == Status::Running
            && attachment.is_some_and(|attachment| !attachment.holds(one, instances))
    };
    observation
        .workloads
        .iter()
        .filter(is_detached)
        .map(|one| one.name.clone())
        .collect()
}
