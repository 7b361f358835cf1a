//! Decides the steps of a reload, which changes files in a running workload without a restart. A trial of health checks
//! then decides whether the new files are kept or reverted.

use domain_fleet::observation::Workload;
use domain_fleet::store::rollout_record::FailureRecord;
use domain_spec::app::oci::{ExecOptions, RunAs};
use domain_spec::app::place::Place;
use domain_spec::app::reload::{ChangedFile, UNKNOWN_HASHES};

use super::Pass;
use crate::rollout::reload::{Action, ReloadStep};
use crate::rollout::slot::{Slot, Trial, is_running};
use crate::rollout::step::Step;
use crate::rollout::{Decision, resize};

impl<'a> Pass<'a> {
    /// Returns the decision that writes the changed files, or `None` if there are none or the workload must be replaced.
    pub(super) fn begin_reload(&self, workload: &Workload) -> Option<Decision> {
        let files = resize::changed_files(self.spec, self.observation, workload);
        let can_keep =
            || resize::can_keep_workload(self.spec, &self.spec_hash, self.observation, workload);
        let started_at = workload.started_at.clone();
        (!files.is_empty() && can_keep())
            .then(|| self.reload_step(workload, files, Action::Write { started_at }))
    }

    /// Keeps the files of a reload that has passed its trial. Reverts those of a failed or an interrupted one.
    pub(super) fn finish_reload(&self, place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        let Slot::Reloading { workload, trial } = slot else {
            return None;
        };
        let observed = self.observation.files.get(&workload.name)?;
        match trial {
            Some(Trial::Running { .. }) => None,
            Some(Trial::Passed) => {
                let hashes = self.file_hashes.clone();
                let files = observed.unfinished.clone();
                Some(self.reload_step(workload, files, Action::Keep { hashes }))
            }
            Some(Trial::Failed(why)) => {
                let mut decision = self.revert(workload, &observed.hashes);
                decision.rollout_record.record_failure(FailureRecord {
                    is_reload: true,
                    ..self.failure_record(place, workload.generation, &workload.name, why)
                });
                Some(decision)
            }
            // Another process began this reload and may have deleted some saved files already, so the content is
            // unknown after the revert.
            None => Some(self.revert(workload, UNKNOWN_HASHES)),
        }
    }

    /// Reverts a reload that has not finished its trial.
    pub(super) fn cancel_reload(&self, _place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        match slot {
            Slot::Reloading { workload, .. } => Some(self.revert(workload, UNKNOWN_HASHES)),
            _ => None,
        }
    }

    fn revert(&self, workload: &Workload, hashes: &str) -> Decision {
        let observed = self.observation.files.get(&workload.name);
        let files = observed.map(|one| one.unfinished.clone());
        let action = Action::Revert {
            is_running: is_running(workload),
            hashes: hashes.to_owned(),
        };
        self.reload_step(workload, files.unwrap_or_default(), action)
    }

    fn reload_step(
        &self,
        workload: &Workload,
        files: Vec<ChangedFile>,
        action: Action,
    ) -> Decision {
        let container = self.observation.containers.get(&workload.name);
        self.with_steps(vec![Step::Reload(ReloadStep {
            place: workload.place.clone(),
            generation: workload.generation,
            name: workload.name.clone(),
            description: workload.description.clone(),
            files,
            exec: ExecOptions {
                run_as: RunAs::default(),
                ..self.spec.exec_options(container)
            },
            action,
        })])
    }
}
