//! Recognises a change that only enlarges volumes or reloads files. Both work in place, so the workload can stay.

use domain_fleet::observation::{Observation, ObservedVolume, Status, Workload};
use domain_spec::app::reload::ChangedFile;
use domain_spec::app::{AppSpec, Volume};

/// Whether the workload matches `spec`, or would after its volumes are enlarged and its files reloaded. `hash` is
/// the hash of `spec`.
pub fn can_keep_workload(
    spec: &AppSpec,
    hash: &str,
    observation: &Observation,
    workload: &Workload,
) -> bool {
    // New files can only be health-checked in a running workload. A stopped workload with changed files is replaced
    // instead, and stays available for a rollback.
    (workload.spec == hash || has_only_grown(spec, observation, workload))
        && (workload.status == Status::Running
            || changed_files(spec, observation, workload).is_empty())
}

pub(super) fn changed_files(
    spec: &AppSpec,
    observation: &Observation,
    workload: &Workload,
) -> Vec<ChangedFile> {
    let container = observation.containers.get(&workload.name);
    let observed = observation.files.get(&workload.name);
    observed.map_or_else(Vec::new, |files| spec.changed_files(files, container))
}

/// Whether a volume of the workload is smaller than declared, for example after an abandoned apply. A volume that is
/// larger than declared is accepted, because a person may have enlarged a full volume by hand.
pub(super) fn has_small_volume(
    spec: &AppSpec,
    observation: &Observation,
    workload: &Workload,
) -> bool {
    spec.volumes
        .iter()
        .any(|(name, declared)| is_too_small(declared, volume_of(observation, workload, name)))
}

pub(super) fn is_too_small(declared: &Volume, observed: Option<&ObservedVolume>) -> bool {
    declared
        .size
        .zip(observed.and_then(|one| one.size))
        .is_some_and(|(declared, size)| size < declared)
}

pub(super) fn volume_of<'a>(
    observation: &'a Observation,
    workload: &Workload,
    name: &str,
) -> Option<&'a ObservedVolume> {
    observation.volumes.iter().find(|one| {
        let is_local = one.member.is_none() || one.member == workload.member;
        one.place == workload.place && one.volume == name && is_local
    })
}

/// Whether an outdated workload differs from `spec` only in what changes in place, and no volume shrinks.
fn has_only_grown(spec: &AppSpec, observation: &Observation, workload: &Workload) -> bool {
    // A reload needs bind mounts for its files. An adopted instance lacks them, and so does an instance in a project
    // that forbids `raw.lxc`.
    if spec.has_reloads() && !observation.files.contains_key(&workload.name) {
        return false;
    }
    if spec.volumes.is_empty() && !spec.has_reloads() {
        return false;
    }
    let mut with_observed_sizes = spec.clone();
    for (name, declared) in &mut with_observed_sizes.volumes {
        match (
            declared.size,
            volume_of(observation, workload, name).map(|one| one.size),
        ) {
            (None, Some(_)) => {}
            (Some(wanted), Some(Some(size))) if wanted >= size => declared.size = Some(size),
            _ => return false,
        }
    }
    if workload.unsized_spec.is_empty() {
        return workload.spec == with_observed_sizes.hash();
    }
    workload.unsized_spec == spec.unsized_hash()
}
