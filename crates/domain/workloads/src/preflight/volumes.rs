//! Checks that the names of new storage volumes are short enough and not used by another project.

use domain_fleet::facts::{Facts, ForeignVolume};
use domain_fleet::observation::Observation;
use domain_spec::app::AppSpec;
use domain_spec::value::issue::{Issue, element};

/// Returns the volumes that don't exist yet, as pairs of declared name and Incus name.
fn missing(spec: &AppSpec, observation: &Observation) -> Vec<(String, String)> {
    let mut missing = Vec::new();
    for place in observation.places(spec.replicas) {
        for volume in spec.volumes.keys() {
            let mut seen = observation.volumes.iter();
            if !seen.any(|seen| seen.place == place && seen.volume == *volume) {
                missing.push((volume.clone(), spec.volume_name(&place, volume)));
            }
        }
    }
    missing
}

pub(super) fn check_name_lengths(
    spec: &AppSpec,
    facts: &Facts,
    observation: &Observation,
    issues: &mut Vec<Issue>,
) {
    let Some(limit) = facts.volume_name_length else {
        return;
    };
    let mut missing = missing(spec, observation);
    missing.retain(|(_, name)| name.len() > limit);
    for (volume, name) in missing {
        issues.push(Issue::new(
            element("volumes", &volume),
            "The name of a storage volume is too long",
            format!(
                "The volume's name in Incus would be {name:?}, which has {} characters. Expected at most {limit}. \
                 Choose a shorter name for the volume or for the app. Nothing was changed.",
                name.len()
            ),
        ));
    }
}

/// Reports new volumes whose name another project already uses. This can happen if projects share storage volumes.
pub fn check_foreign_volumes(
    spec: &AppSpec,
    facts: &Facts,
    observation: &Observation,
    others: &[ForeignVolume],
) -> Vec<Issue> {
    let issue = |(volume, name): (String, String)| {
        let pool = facts.pool_of(spec.volumes.get(&volume)?)?;
        let mut others = others.iter();
        let other = others.find(|other| other.name == name && other.pool == *pool)?;
        let project = &other.project;
        Some(Issue::new(
            element("volumes", &volume),
            format!("The volume {name} belongs to the project {project:?}"),
            format!(
                "The provider's project has no volumes of its own (`features.storage.volumes`), so it shares the \
                 volumes in the pool {pool} with the project {project:?}. The existing volume was not changed. Choose \
                 another name for the app or for the volume, or use a project that has volumes of its own."
            ),
        ))
    };
    missing(spec, observation)
        .into_iter()
        .filter_map(issue)
        .collect()
}
