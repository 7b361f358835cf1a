//! Decides how a machine joins the cluster, how it is kept in line with its configuration, and how it is removed. The
//! caller observes the cluster, gets one step from [`decide`] or [`removal`], executes it and observes again.
//!
//! This file itself finds the Incus server settings that conflict with the declared state. The data source
//! `homelab_cluster` shows them.

pub mod claim;
pub mod decide;
pub mod decision;
pub mod declared;
pub mod drift;
pub mod evacuation;
#[cfg(test)]
mod fixtures;
pub mod history;
mod join;
mod leftover;
mod machine;
pub mod observation;
pub mod order;
pub mod os_change;
pub mod pending;
pub mod raft;
pub mod removal;
pub mod step;
#[cfg(test)]
mod tests;

use domain_spec::value::issue::Issue;

/// A server setting that makes Incus move instances by itself, which conflicts with the declared state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConflictingSetting {
    /// The server configuration key.
    pub key: &'static str,
    /// What the setting makes Incus do, such as "moves instances between members by itself".
    pub effect: &'static str,
}

impl ConflictingSetting {
    pub fn warning(&self, value: &str) -> Issue {
        let Self { key, effect } = self;
        Issue::new(
            Vec::new(),
            format!("The cluster's {key} is {value}"),
            format!(
                "With this setting Incus {effect}, which conflicts with your configuration. Turn it off: `incus config set {key} 0`."
            ),
        )
    }
}

const CONFLICTING_SETTINGS: [ConflictingSetting; 2] = [
    ConflictingSetting {
        key: "cluster.healing_threshold",
        effect: "evacuates a member that does not answer, and leaves it evacuated when it comes back",
    },
    ConflictingSetting {
        key: "cluster.rebalance.interval",
        effect: "moves instances between members by itself",
    },
];

/// Returns the conflicting settings that are enabled, with their values. `setting` looks up a configuration key.
pub fn conflicting_settings<'a>(
    setting: impl Fn(&str) -> Option<&'a str>,
) -> Vec<(ConflictingSetting, &'a str)> {
    let on = |rival: ConflictingSetting| {
        let value = setting(rival.key)?;
        (!matches!(value, "" | "0")).then_some((rival, value))
    };
    CONFLICTING_SETTINGS.into_iter().filter_map(on).collect()
}
