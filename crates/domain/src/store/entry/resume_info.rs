//! The data that an apply publishes with a spec, so that the agent can finish the revision.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::app::spec::{AppSpec, Volume};
use crate::image::login::Logins;

/// The inputs of a rollout that only the apply knows. Revisions from the first release don't have them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResumeInfo {
    /// The run id of the apply; `None` if the apply doesn't wait and the agent executes all steps.
    pub run: Option<String>,
    /// The owner id of the fleet's agent app when the revision was published.
    pub agent: Option<String>,
    /// Every attribute as the user spelled it. It becomes `.applied` when the rollout has succeeded.
    pub declaration: serde_json::Value,
    /// The provider's pool for root disks and local volumes.
    pub storage_pool: String,
    /// The provider's pool for replicated volumes.
    pub shared_pool: Option<String>,
    /// The registry logins for the images of this revision and of `last_good`. They are stored under a separate config
    /// key.
    #[serde(skip)]
    pub logins: Logins,
    /// The last declaration that succeeded. If this revision fails, the agent creates lost workloads from that one.
    pub last_good: Option<AppSpec>,
    /// Only in a tombstone: the volumes to delete with the app.
    pub delete_volumes: Option<BTreeMap<String, Volume>>,
}
