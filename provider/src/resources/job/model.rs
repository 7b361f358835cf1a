//! Converts `homelab_job` values to domain types, and defines the job's private state.

use domain_fleet::job::JobRecord;
use domain_fleet::store::entry::Entry;
use domain_spec::job::JobSpec;
use domain_spec::job::declared::DeclaredJob;
use incus::KnownCluster;
use serde::{Deserialize, Serialize};
use tfplugin::Value;

use crate::given::fields;
use crate::resources::app;
use crate::resources::private_state::PinnedCluster;

/// The attributes that the fleet project stores. A change of one publishes a revision.
pub(super) const STORED: [&str; 15] = [
    "name",
    "image",
    "workload",
    "stack",
    "private_networks",
    "volumes",
    "files",
    "mounts",
    "placement",
    "secrets_wo_version",
    "exec",
    "schedule",
    "timezone",
    "timeout",
    "triggers",
];

/// Reads a job from a configuration that has its defaults, or from a state.
pub(in crate::resources) fn declared(object: &Value) -> DeclaredJob {
    DeclaredJob {
        container: app::model::declared(object),
        ..fields(object)
    }
}

/// `prior` is null for a new job.
pub(in crate::resources) fn with_defaults(config: &Value, prior: &Value) -> Value {
    let mut filled = config.clone();
    app::defaults::fill_secrets_version(&mut filled, prior);
    filled
}

pub(in crate::resources) fn name_of(object: &Value) -> &str {
    object.attr("name").as_str().unwrap_or_default()
}

pub(super) fn set_outputs(state: &mut Value, entry: &Entry<JobSpec>) {
    state.set_attr("owner", entry.owner.as_str());
    state.set_attr("revision", entry.revision);
    let container = entry.spec.as_ref().and_then(JobSpec::container);
    let digest = container.and_then(|spec| spec.image.digest.as_deref());
    state.set_attr("image_digest", Value::from(digest));
}

/// The private state. It is a cache that OpenTofu sometimes loses.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Private {
    /// Whether the last apply has failed or was interrupted.
    pub(super) is_outdated: bool,
    /// The hash of the last run that has succeeded; `None` if unknown.
    pub(super) succeeded: Option<String>,
    /// Whether the last run has failed. The next apply then looks the image up again.
    pub(super) has_failed: bool,
    pub(super) cluster: Option<PinnedCluster>,
}

impl Private {
    pub(super) fn of(cluster: Option<KnownCluster>, job: &JobRecord) -> Self {
        Self {
            is_outdated: false,
            succeeded: job
                .runs
                .success
                .as_ref()
                .map(|success| success.hash.clone()),
            has_failed: job.failure().is_some(),
            cluster: cluster.map(PinnedCluster::from),
        }
    }

    pub(super) fn cluster(&self) -> Option<KnownCluster> {
        self.cluster.as_ref()?.known()
    }

    pub(super) fn read(bytes: &[u8]) -> Self {
        serde_json::from_slice(bytes).unwrap_or_default()
    }

    pub(super) fn write(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }
}
