//! Recognises a change that only enlarges volumes. Incus resizes a volume that is in use, so the workload can stay.

use crate::app::observation::{Observation, ObservedVolume, Workload};
use crate::app::spec::{AppSpec, Volume};

/// Whether the workload matches `spec`, or would after its volumes are enlarged. `hash` is the hash of `spec`.
pub fn can_keep_workload(
    spec: &AppSpec,
    hash: &str,
    observation: &Observation,
    workload: &Workload,
) -> bool {
    workload.spec == hash || has_only_grown(spec, observation, workload)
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

/// Whether an outdated workload differs from `spec` only in the sizes of its volumes, and none of them shrinks.
fn has_only_grown(spec: &AppSpec, observation: &Observation, workload: &Workload) -> bool {
    if spec.volumes.is_empty() {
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
