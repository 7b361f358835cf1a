//! Records which image download a rollout is waiting for, because an Incus operation doesn't say which image it
//! downloads.

use serde::{Deserialize, Serialize};

use crate::store::record::{IfUnreadable, Record};

/// The profile `pull.<app>`. It exists during a long download, and is only for display.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PullRecord {
    pub digest: String,
    /// The id of the operation in Incus.
    pub operation: String,
}

impl Record for PullRecord {
    const PROFILE: &'static str = "pull";
    const KEY: &'static str = "user.homelab-ops.pull";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Ignore;
    type Subject = str;
}
