//! Chooses the process model that an apply publishes. The model determines whether an OCI container's program starts as
//! it would under Docker, or with Incus's defaults.

use domain_fleet::store::AppRecord;
use domain_spec::app::AppSpec;
use domain_spec::app::oci::ProcessModel;

/// Returns the process model with which an apply publishes `spec`. The image digest of `spec` must be resolved.
///
/// If `spec` keeps the workloads of an earlier spec, it inherits that spec's model. Repaired, moved and new replicas
/// then behave like the workloads that are already running.
pub fn for_apply(spec: &AppSpec, before: &AppRecord) -> ProcessModel {
    let earlier = [before.last_good(), before.spec()].into_iter().flatten();
    ProcessModel::after(spec, earlier.filter(|_| !before.is_destroyed()))
}
