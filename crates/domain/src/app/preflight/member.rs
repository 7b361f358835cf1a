//! Checks `placement.member`.

use crate::app::observation::Observation;
use crate::app::spec::AppSpec;
use crate::value::issue::{Issue, Step};

fn path() -> Vec<Step> {
    vec![Step::Attribute("placement"), Step::Attribute("member")]
}

/// Reports an issue if `placement.member` names a member that is not in the cluster.
pub(super) fn check_exists(spec: &AppSpec, observation: &Observation) -> Option<Issue> {
    let member = spec.member()?;
    let machines: Vec<&str> = observation.machines().collect();
    (!machines.contains(&member)).then(|| {
        Issue::new(
            path(),
            format!("The member {member:?} does not exist"),
            format!(
                "The cluster has {}. Nothing was changed.",
                machines.join(", ")
            ),
        )
    })
}

/// Reports an issue if the app's volumes are not on `placement.member`, because the provider doesn't move data.
pub fn check_data_stays(spec: &AppSpec, observation: &Observation) -> Option<Issue> {
    let member = spec.member().filter(|_| !spec.volumes.is_empty())?;
    let volumes = observation
        .volumes
        .iter()
        .filter(|seen| spec.volumes.contains_key(&seen.volume));
    let volumes = volumes.filter(|seen| observation.has_place(&seen.place, spec.replicas));
    // A replicated volume has no member, so use the member of its workload.
    let workloads = observation.workloads.iter().filter(|workload| {
        volumes
            .clone()
            .any(|seen| seen.place == workload.place && seen.member.is_none())
    });
    let mut members = volumes
        .clone()
        .map(|seen| &seen.member)
        .chain(workloads.map(|workload| &workload.member));
    let other = members.find_map(|other| other.as_deref().filter(|other| *other != member))?;
    Some(Issue::new(
        path(),
        "An app with volumes can't change its member",
        format!(
            "The data of app {} is on {other}, and the provider doesn't move data. Set `member = {other:?}`. Nothing was changed.",
            spec.name
        ),
    ))
}
