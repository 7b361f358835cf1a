//! The data that an apply publishes with a spec, so that the agent can finish the revision.

use std::collections::BTreeMap;

use domain_spec::agent::AgentSettings;
use domain_spec::app::declared::Needs;
use domain_spec::app::{AppSpec, Volume};
use domain_spec::image::login::Logins;
use serde::{Deserialize, Serialize};

use crate::store::entry::relocation::Relocations;
use crate::store::record::UnknownFields;

/// The rollout inputs that an apply stores for the agent. Revisions written by homelab's first release lack them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResumeInfo {
    /// The run id of the apply; `None` if the apply doesn't wait and the agent executes all steps.
    pub run: Option<String>,
    /// The id of the OpenTofu configuration that owned the agent's app when this revision was published.
    pub agent: Option<String>,
    /// The `homelab_app` attributes as the user wrote them. A successful rollout copies them to `Entry::applied`.
    pub declaration: super::Declaration,
    /// The provider's pool for root disks and local volumes.
    pub storage_pool: String,
    /// The provider's pool for replicated volumes.
    pub shared_pool: Option<String>,
    /// The registry logins for the images of this revision and of `last_good`. They are not part of this struct's JSON:
    /// the revision's Incus profile stores them under a separate config key.
    #[serde(skip)]
    pub logins: Logins,
    /// The last spec whose rollout succeeded. If this revision fails, the agent recreates workloads from that spec.
    pub last_good: Option<AppSpec>,
    /// The volumes to delete with the app. Set only in the revision that a destroy publishes.
    pub delete_volumes: Option<BTreeMap<String, Volume>>,
    /// The workloads that this revision moves to another member.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub relocations: Relocations,
    /// The settings of an agent app. They are not in the spec, so that a change of them starts no rollout.
    #[serde(default, skip_serializing_if = "AgentSettings::is_default")]
    pub agent_settings: AgentSettings,
    /// The apps that start before this one. They are not in the spec, which older agents would then refuse.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needs: Needs,
    /// The `server_fingerprint` of a member that the agent joins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server_fingerprint: Option<String>,
    /// What an unset `workload.logs` means. It is chosen when the app is created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_logs: Option<domain_spec::logs::LogMode>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped: Option<Box<crate::store::entry::stopped::Stopped>>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub restart_requests: crate::store::entry::stopped::RestartRequests,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}
