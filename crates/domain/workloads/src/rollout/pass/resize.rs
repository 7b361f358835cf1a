//! Enlarges a workload's volumes without replacing the workload, if only the volume sizes have changed.

use domain_fleet::observation::Workload;

use super::Pass;
use crate::rollout::step::Step;
use crate::rollout::{Decision, resize};

impl Pass<'_> {
    /// Returns the decision that enlarges the workload's volumes, or `None` if the workload has to be replaced.
    pub(super) fn resize(&self, workload: &Workload) -> Option<Decision> {
        if !resize::can_keep_workload(self.spec, &self.spec_hash, self.observation, workload) {
            return None;
        }
        let set_hashes = |spec: &String| Step::SetSpecHash {
            name: workload.name.clone(),
            spec: spec.clone(),
            unsized_spec: self.spec.unsized_hash(),
            description: workload.description.clone(),
        };
        let resizes = self.spec.volumes.iter().filter_map(|(volume, declared)| {
            let observed = resize::volume_of(self.observation, workload, volume);
            let observed = observed.filter(|_| resize::is_too_small(declared, observed))?;
            Some(Step::resize(observed, declared.size?))
        });
        // If the workload has no `unsized_spec` (the spec's hash without volume sizes), write it before resizing. Once
        // the old sizes are gone, a later pass needs that hash to tell that only the sizes have changed.
        let first = workload
            .unsized_spec
            .is_empty()
            .then(|| set_hashes(&workload.spec));
        let last = set_hashes(&self.spec_hash);
        Some(self.with_steps(first.into_iter().chain(resizes).chain([last]).collect()))
    }
}
