//! The steps and the slots of a workload that keeps its root disk.
//!
//! ```text
//! claim ──> snapshot ──> (stop) ──> edit ──> (start) ──> trial ──> commit
//!                                                          └────> (stop) ──> revert ──> (start)
//! ```

use core::fmt;
use std::collections::BTreeSet;

use domain_fleet::observation::network::Nic;
use domain_fleet::observation::{Observation, Workload};
use domain_fleet::root_disk::kept::KeptState;
use domain_spec::app::AppSpec;
use domain_spec::app::place::Place;
use domain_spec::app::root_disk::{ROOT_DISK, RootDisk};

use super::Inputs;
use super::slot::{Slot, Trial};
use super::step::{AttachedVolume, Step, StepOutput};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiskStep {
    pub place: Place,
    pub generation: u64,
    pub name: String,
    pub member: Option<String>,
    pub action: DiskAction,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DiskAction {
    /// Make the root disk a volume of the app, and protect the workload against deletion.
    Claim {
        /// Set if the spec is unchanged apart from `root_disk`. The workload then gets the hashes of this spec, which
        /// keeps the root disk.
        matches: Option<Box<AppSpec>>,
    },
    /// Take a snapshot before the edit, unless this apply has already taken one.
    Snapshot,
    /// Write the declared settings, and save the previous ones.
    Edit {
        is_live: bool,
        volumes: Vec<AttachedVolume>,
        nic: Option<Nic>,
    },
    /// Delete the saved settings.
    Commit,
    /// Write the saved settings back.
    Revert,
}

impl DiskAction {
    pub(super) fn claim(spec: &AppSpec, workload: &Workload) -> Self {
        let with = |root_disk| AppSpec {
            root_disk,
            ..spec.clone()
        };
        let is_unchanged = workload.spec == with(None).hash();
        Self::Claim {
            matches: is_unchanged.then(|| Box::new(with(Some(RootDisk::default())))),
        }
    }

    pub(super) fn of(self, workload: &Workload) -> Step {
        Step::RootDisk(DiskStep {
            place: workload.place.clone(),
            generation: workload.generation,
            name: workload.name.clone(),
            member: workload.member.clone(),
            action: self,
        })
    }
}

impl fmt::Display for DiskStep {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (verb, end) = match self.action {
            DiskAction::Claim { .. } => ("keep the root disk of", " from now on"),
            DiskAction::Snapshot => ("take a snapshot of", ""),
            DiskAction::Edit { is_live: true, .. } => (
                "edit",
                " while it runs; restart it only if Incus refuses that",
            ),
            DiskAction::Edit { .. } => ("edit", " in place"),
            DiskAction::Commit => (
                "check the health of",
                "; if that fails, take the settings back and keep the data",
            ),
            DiskAction::Revert => ("take back the settings of", ""),
        };
        write!(
            formatter,
            "{}: {verb} generation {}{end}",
            self.place, self.generation
        )
    }
}

impl DiskStep {
    /// Applies the effect of the step to the simulated cluster of a plan.
    pub(super) fn simulate(&self, spec: &AppSpec, observation: &mut Observation) {
        let Some(workload) = observation
            .workloads
            .iter_mut()
            .find(|one| one.name == self.name)
        else {
            return;
        };
        let kept = observation.kept.entry(self.name.clone()).or_default();
        match &self.action {
            DiskAction::Claim {
                matches: Some(spec),
            } => (workload.spec, kept.restart_hash) = (spec.hash(), spec.restart_hash()),
            DiskAction::Claim { matches: None } | DiskAction::Snapshot => {}
            DiskAction::Edit { .. } => {
                (workload.spec, workload.healthy_since) = (spec.hash(), None);
                kept.state = KeptState::Edited {
                    revert_restarts: true,
                };
                observation.files.remove(&self.name);
            }
            DiskAction::Commit | DiskAction::Revert => kept.state = KeptState::Settled,
        }
    }
}

/// The results of this process's steps on the only workload of an app with a kept root disk.
#[derive(Debug, Clone, Default)]
pub(super) struct Edits {
    /// The workloads that this process has created from the image.
    pub(super) created: BTreeSet<String>,
    pub(super) has_snapshot: bool,
    /// Whether Incus has refused the settings while the workload ran.
    pub(super) needs_restart: bool,
    /// Why Incus has refused the settings for the stopped workload.
    pub(super) refusal: Option<String>,
}

impl Edits {
    pub(super) fn record(&mut self, step: &DiskStep, output: StepOutput) {
        match (&step.action, output) {
            (DiskAction::Snapshot, _) => self.has_snapshot = true,
            (DiskAction::Edit { is_live: true, .. }, StepOutput::Refused(_)) => {
                self.needs_restart = true
            }
            (_, StepOutput::Refused(reason)) => self.refusal = Some(reason),
            _ => {}
        }
    }
}

impl<'a> Inputs<'a> {
    pub(super) fn kept_state(&self, workload: &Workload) -> Option<KeptState> {
        Some(self.observation.kept.get(&workload.name)?.state)
    }

    pub(super) fn is_edited(&self, workload: &Workload) -> bool {
        matches!(self.kept_state(workload), Some(KeptState::Edited { .. }))
    }

    pub(super) fn has_root_disk(&self) -> bool {
        self.observation
            .volumes
            .iter()
            .any(|one| one.volume == ROOT_DISK)
    }

    /// Returns the slot that overrides `slot`, if the root disk of the place's only workload needs a step first.
    pub(super) fn slot_of_disk(&self, workload: &'a Workload, slot: &Slot<'a>) -> Option<Slot<'a>> {
        if !workload.status.is_reachable()
            || matches!(slot, Slot::Skipped | Slot::Pending | Slot::Leftovers(_))
        {
            return None;
        }
        match self.kept_state(workload) {
            Some(KeptState::Detached) => Some(Slot::Leftovers(vec![workload])),
            Some(KeptState::Edited { .. }) => {
                let has_failed = self.rollout_record.failed_at(&workload.place).is_some();
                (has_failed || workload.spec != self.spec_hash).then_some(Slot::Reverting(workload))
            }
            Some(KeptState::Settled) => None,
            None => (self.spec.keeps_root_disk() && self.may_have_data(workload, slot))
                .then_some(Slot::Unclaimed(workload)),
        }
    }

    /// Whether the workload's root disk may hold data worth keeping. A first workload that fails its trial is deleted
    /// with its disk, so that the user can correct the image.
    fn may_have_data(&self, workload: &Workload, slot: &Slot<'a>) -> bool {
        let is_new =
            self.memory.steps.edits.created.contains(&workload.name) || !workload.ever_started;
        let has_passed = matches!(
            slot,
            Slot::Converged
                | Slot::OnTrial {
                    trial: Trial::Passed,
                    ..
                }
        );
        !is_new || has_passed || self.rollout_record.is_stopped
    }
}
