//! Chooses the process model of an apply.

use domain_fleet::store::AppRecord;
use domain_spec::app::AppSpec;
use domain_spec::app::oci::ProcessModel;

/// Returns the model with which an apply publishes `spec`, whose image has its digest.
///
/// A spec that keeps the workloads of an earlier one keeps its model too. So a repair, a move and a new replica
/// behave like the workloads that run already.
pub fn for_apply(spec: &AppSpec, before: &AppRecord) -> ProcessModel {
    let earlier = [before.last_good(), before.spec()].into_iter().flatten();
    ProcessModel::after(spec, earlier.filter(|_| !before.is_destroyed()))
}
