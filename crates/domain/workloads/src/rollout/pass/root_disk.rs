//! Decides how to update a workload whose root disk is kept across rollouts. Such a workload is edited in place instead
//! of being replaced.

use domain_fleet::observation::{Status, Workload};
use domain_fleet::root_disk::kept::KeptState;
use domain_fleet::store::rollout_record::FailureRecord;
use domain_spec::app::place::Place;

use super::Pass;

use crate::rollout::root_disk::DiskAction;
use crate::rollout::slot::{Slot, Trial, is_down};
use crate::rollout::step::DeleteReason;
use crate::rollout::{Decision, resize};

impl<'a> Pass<'a> {
    /// Marks a root disk as kept (claims it), or commits or reverts an edit whose trial is over.
    pub(super) fn settle_root_disk(&self, _place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        let step = match slot {
            Slot::Unclaimed(workload) => DiskAction::claim(self.spec, workload).of(workload),
            Slot::Reverting(workload) => {
                let restarts = self.kept_state(workload)
                    == Some(KeptState::Edited {
                        revert_restarts: true,
                    });
                if restarts && !is_down(workload) {
                    return Some(self.stop(workload));
                }
                let mut decision = self.with_steps(vec![DiskAction::Revert.of(workload)]);
                // The failed settings have stopped the workload. Record that stop as the rollout's, or the agent may
                // not restart the workload.
                decision
                    .rollout_record
                    .adopt_stops(self.observation, self.now);
                return Some(decision);
            }
            Slot::OnTrial {
                candidate,
                trial: Trial::Passed,
                ..
            } if self.is_edited(candidate) => DiskAction::Commit.of(candidate),
            _ => return None,
        };
        Some(self.with_steps(vec![step]))
    }

    /// Brings an outdated workload up to date. Returns `None` unless it keeps its root disk.
    pub(super) fn upgrade_kept(&self, workload: &Workload) -> Option<Decision> {
        self.kept_state(workload)
            .filter(|_| self.spec.keeps_root_disk())?;
        // Apply the new settings before a move, because they may enable live migration.
        if let Some(relocation) = self
            .relocation(workload)
            .filter(|_| workload.spec == self.spec_hash)
        {
            return self.migrate_machine(workload, relocation);
        }
        // Deleting the workload keeps its disk. The next create then reports that the disk and the volumes are on
        // different members.
        if self.is_apart_from_volumes(workload) {
            return Some(self.delete(&[workload], DeleteReason::Leftover));
        }
        let in_place = self
            .begin_reload(workload)
            .or_else(|| self.resize(workload));
        Some(in_place.unwrap_or_else(
            || match self.prepare_volumes(&workload.place, Some(workload)) {
                Ok(preparation) => preparation.unwrap_or_else(|| self.edit(workload)),
                Err(next) => Decision {
                    next,
                    ..self.no_steps()
                },
            },
        ))
    }

    fn edit(&self, workload: &Workload) -> Decision {
        let (place, edits) = (&workload.place, &self.memory.steps.edits);
        if let Some(reason) = &edits.refusal {
            let (mut decision, why) = (
                self.with_steps(Vec::new()),
                format!("Incus refuses the settings: {reason}"),
            );
            decision.rollout_record.record_failure(FailureRecord {
                is_edit: true,
                ..self.failure_record(place, workload.generation, &workload.name, &why)
            });
            return decision;
        }
        if !edits.has_snapshot {
            return self.with_steps(vec![DiskAction::Snapshot.of(workload)]);
        }
        let is_live = !is_down(workload);
        if is_live && self.needs_restart(workload) {
            return self.stop(workload);
        }
        let volumes = self.volumes_to_attach(place, workload.member.as_deref());
        let mut decision = self.with_steps(vec![
            DiskAction::Edit {
                is_live,
                volumes,
                nic: None,
            }
            .of(workload),
        ]);
        // The edit begins a new trial. Record the workload as serving, so that it isn't deleted if the trial fails.
        decision.rollout_record.record_workload(workload);
        decision
            .rollout_record
            .slots
            .entry(place.clone())
            .or_default()
            .serving = Some(workload.generation);
        decision
    }

    fn needs_restart(&self, workload: &Workload) -> bool {
        let kept = self.observation.kept.get(&workload.name);
        kept.is_none_or(|kept| kept.restart_hash != self.spec.restart_hash())
            || self.memory.steps.edits.needs_restart
            || workload.status != Status::Running
            || workload.released
            || !resize::changed_files(self.spec, self.observation, workload).is_empty()
    }
}
