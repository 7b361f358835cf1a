//! Finds the workloads that may have data on their root disk: exclusive virtual machines and system containers.
//!
//! Each generation starts with a fresh root disk from the image, so an operation that replaces such a workload must
//! warn first. Users of OCI images and of stateless apps expect the loss, and get no warning. A kept root disk outlives
//! its workload in a [`carrier`].

pub mod carrier;
pub mod kept;

use domain_spec::app::{AppSpec, AppType};

use crate::observation::{Observation, Workload};
use crate::store::Fleet;

/// Returns the workloads whose root disk may have data, and is not kept. `spec` is the published one.
pub fn holders<'a>(
    spec: &'a AppSpec,
    observation: &'a Observation,
) -> impl Iterator<Item = &'a Workload> {
    let may_have_data = move |one: &&Workload| {
        if one.status.is_reachable() {
            one.ever_started
                && !observation.from_oci_image.contains(&one.name)
                && !observation.kept.contains_key(&one.name)
        } else {
            !spec.image.is_oci() && !spec.keeps_root_disk()
        }
    };
    let workloads = observation.workloads.iter();
    workloads
        .filter(move |_| spec.r#type == AppType::GenericExclusive)
        .filter(may_have_data)
}

/// Returns the warning for a workload that is about to be deleted.
pub fn warning(workload: &Workload) -> String {
    let loss = format!(
        "This erases the root disk of {}, with its snapshots and all data outside `volumes`.",
        workload.name_and_member()
    );
    if workload.status.is_reachable() {
        format!(
            "{loss} To save it first, run `incus export {}`.",
            workload.name
        )
    } else {
        loss
    }
}

/// Returns a warning for each of the [`holders`] of `app` that is replaced.
pub fn warnings(
    fleet: &Fleet,
    app: &str,
    observation: &Observation,
    is_replaced: impl Fn(&Workload) -> bool,
) -> Vec<String> {
    let spec = fleet.apps.get(app).and_then(|record| record.spec());
    let all = spec.into_iter().flat_map(|spec| holders(spec, observation));
    all.filter(|one| is_replaced(one)).map(warning).collect()
}
