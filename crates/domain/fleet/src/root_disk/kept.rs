//! Defines and parses the config keys of a workload whose root disk is kept. While no workload uses such a disk, it
//! belongs to a *carrier*, an instance that can't boot.

use domain_spec::app::root_disk::RESTART_HASH;
use serde::{Deserialize, Serialize};

use crate::volume_config::Config;

/// Marks a workload whose root disk is kept. Such a workload also has Incus's delete protection.
pub const KEPT: &str = "user.homelab-ops.root-disk";

/// The settings from before an edit that has not passed its trial yet, as JSON.
pub const PREVIOUS: &str = "user.homelab-ops.previous-settings";

/// Marks an edit that needs a restart to be reverted.
pub const REVERT_RESTARTS: &str = "user.homelab-ops.revert-restarts";

/// The values by which the guest identifies its machine, as JSON. An instance has this key while no workload uses its
/// disk.
pub const IDENTITY: &str = "user.homelab-ops.identity";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptWorkload {
    /// Empty if unknown.
    pub restart_hash: String,
    pub state: KeptState,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeptState {
    #[default]
    Settled,
    /// The workload has new settings, which are neither committed nor reverted yet.
    Edited { revert_restarts: bool },
    /// A process was interrupted while it turned the workload into a carrier, or a carrier into the workload.
    Detached,
}

impl KeptWorkload {
    /// Returns `None` if the instance with this config doesn't keep its root disk.
    pub fn of(config: &Config) -> Option<Self> {
        config.get(KEPT)?;
        let state = if config.contains_key(IDENTITY) {
            KeptState::Detached
        } else if config.contains_key(PREVIOUS) {
            KeptState::Edited {
                revert_restarts: config.contains_key(REVERT_RESTARTS),
            }
        } else {
            KeptState::Settled
        };
        Some(Self {
            restart_hash: config.get(RESTART_HASH).cloned().unwrap_or_default(),
            state,
        })
    }
}
