//! Decides an app's process model: whether its program runs under LXC's init, which is the default of Incus, or as PID
//! 1, as under Docker.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::app::AppSpec;

/// The rules for the process of an OCI image. The provider chooses them, and they are not part of the spec's hash.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ProcessModel {
    /// The program runs under LXC's init. Releases up to 0.2.0 know only this model.
    #[default]
    Incus,
    /// The program is process 1, and gets Docker's variables and hosts file.
    Docker,
}

impl ProcessModel {
    /// The config key that marks a workload of the model `Docker`.
    pub const KEY: &str = "user.homelab-ops.process-model";

    pub fn after<'a>(spec: &AppSpec, earlier: impl IntoIterator<Item = &'a AppSpec>) -> Self {
        if !spec.image.is_oci() {
            return Self::Incus;
        }
        let (process, hash) = (&spec.workload.process, spec.unsized_hash());
        if process.init.is_some() || process.hostname.is_some() || !process.extra_hosts.is_empty() {
            return Self::Docker;
        }
        match earlier.into_iter().find(|one| one.unsized_hash() == hash) {
            Some(same) => same.image.process_model,
            None if spec.adopts.is_empty() => Self::Docker,
            None => Self::Incus,
        }
    }

    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}
