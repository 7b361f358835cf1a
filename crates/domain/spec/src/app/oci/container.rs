//! Reads from the config of an instance how its OCI container runs.

use serde::{Deserialize, Serialize};

use super::init::Init;
use super::{Config, ProcessModel, launcher, raw_lxc};
use crate::app::Owner;

/// The observed settings of an OCI container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Container {
    pub model: ProcessModel,
    pub init: Init,
    /// The user and the group of PID 1.
    pub user: Owner,
    pub working_dir: String,
    /// Whether LXC is configured to log the program's exit code.
    pub logs_exit: bool,
    #[serde(default)]
    pub has_launcher: bool,
    /// See [`launcher::prefix_for_groups`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    prefix_for_groups: Vec<String>,
}

/// Who runs a command in a workload. The default is root.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RunAs {
    user: Option<Owner>,
    prefix: Vec<String>,
}

impl From<Owner> for RunAs {
    fn from(user: Owner) -> Self {
        Self {
            user: Some(user),
            prefix: Vec::new(),
        }
    }
}

impl RunAs {
    /// Returns the command line, and the uid and the gid with which Incus starts it.
    pub fn command(&self, words: Vec<String>) -> (Vec<String>, (u32, u32)) {
        (
            [self.prefix.clone(), words].concat(),
            self.user.unwrap_or(Owner::ROOT).ids(),
        )
    }
}

impl Container {
    /// The keys that a profile may set for the container.
    pub const INHERITED_KEYS: [&str; 5] = [
        raw_lxc::KEY,
        "oci.entrypoint",
        "oci.uid",
        "oci.gid",
        "oci.cwd",
    ];

    /// Returns `None` if the instance is not an OCI container.
    pub fn of(config: &Config, started_at: &str) -> Option<Self> {
        let id = |key: &str| config.get(key)?.parse().ok();
        let raw = |key| raw_lxc::get(config.get(raw_lxc::KEY)?, key);
        Some(Self {
            init: Init::of(config, started_at)?,
            model: config
                .get(ProcessModel::KEY)
                .map_or(ProcessModel::Incus, |_| ProcessModel::Docker),
            user: Owner {
                uid: id("oci.uid").unwrap_or(0),
                gid: id("oci.gid"),
            },
            working_dir: config.get("oci.cwd").cloned().unwrap_or_default(),
            logs_exit: raw(raw_lxc::LOG_LEVEL).is_some(),
            has_launcher: launcher::is_in(config),
            prefix_for_groups: launcher::prefix_for_groups(config),
        })
    }

    /// Returns how a further command gets the user and the groups of the program.
    pub fn as_program(&self) -> RunAs {
        let prefix = self.prefix_for_groups.clone();
        let user = prefix.is_empty().then_some(self.user);
        RunAs { user, prefix }
    }
}
