//! What an apply publishes beside a declaration, so that the agent can finish the revision.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::app::spec::{AppSpec, Volume};
use crate::image::login::Logins;

/// What only the apply knew. Revisions of the first release have none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Handover {
    /// The run id of the apply. `None`: the apply does not wait, and the agent takes all steps.
    pub run: Option<String>,
    /// The owner id of the agent app that the fleet had at that time.
    pub agent: Option<String>,
    /// Every attribute as the user spelled it. It becomes `.applied` when the rollout has succeeded.
    pub declaration: serde_json::Value,
    /// The pool of the provider block for root disks and local volumes.
    pub storage_pool: String,
    /// Its pool for replicated volumes.
    pub shared_pool: Option<String>,
    /// The logins for the images of this revision and of `last_good`. The fleet store keeps them under a key of their own.
    #[serde(skip)]
    pub logins: Logins,
    /// The last declaration that succeeded. If this revision fails, the agent creates lost workloads from that one.
    pub last_good: Option<AppSpec>,
    /// Of a tombstone: the volumes that are deleted with the app.
    pub delete_volumes: Option<BTreeMap<String, Volume>>,
}
