//! Checks `placement.member`.

use domain_fleet::observation::Observation;
use domain_spec::app::AppSpec;
use domain_spec::value::issue::{Issue, Step};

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

/// Reports an issue if the app's volumes are local, and not on `placement.member`.
pub fn check_data_stays(spec: &AppSpec, observation: &Observation) -> Option<Issue> {
    let member = spec
        .member()
        .filter(|_| spec.has_data() && !spec.live_migration)?;
    let declared = spec.data_volumes();
    let volumes = observation
        .volumes
        .iter()
        .filter(|seen| declared.contains_key(&seen.volume));
    let volumes = volumes.filter(|seen| observation.has_place(&seen.place, spec.replicas));
    let other =
        { volumes }.find_map(|seen| seen.member.as_deref().filter(|other| *other != member))?;
    Some(Issue::new(
        path(),
        "The app's data is on another member",
        format!(
            "The data of app {} is on {other}. To move an existing app with a brief stop, set `placement.allow_stop = true`. \
             Otherwise set `member = {other:?}`. Nothing was changed.",
            spec.name
        ),
    ))
}
