//! Phases: where a rollout is, in one word, for `phase` in the state.
//!
//! Before: an observation. After: what the user reads; nothing is decided by it.

use super::Inputs;
use crate::app::observation::{Status, Workload};
use crate::app::rollout::forecast;
use crate::app::rollout::slot::{self, Slot, Trial};
use crate::app::spec::AppSpec;
use crate::store::rollout_record::RolloutRecord;

/// Where the rollout of an app is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// Everything is as declared.
    Serving,
    /// A candidate is to be made, or is not healthy yet.
    Starting,
    /// A candidate is healthy, not yet for long enough.
    Soaking,
    /// A candidate has passed its trial and takes over.
    Promoting,
    /// Generations that serve no longer, or too many workloads, are going away.
    Draining,
    /// A candidate failed or is no longer wanted, and goes away.
    Reverting,
    /// The last rollout failed, and what served before it goes on serving.
    Reverted,
    /// A workload is missing or does not run.
    Degraded,
    /// A member does not answer, so not everything can be told.
    Unknown,
    /// The app is destroyed, and its workloads are going away.
    Deleting,
}

impl Phase {
    /// The word that the state shows.
    pub fn word(self) -> &'static str {
        match self {
            Phase::Serving => "serving",
            Phase::Starting => "starting",
            Phase::Soaking => "soaking",
            Phase::Promoting => "promoting",
            Phase::Draining => "draining",
            Phase::Reverting => "reverting",
            Phase::Reverted => "reverted",
            Phase::Degraded => "degraded",
            Phase::Unknown => "unknown",
            Phase::Deleting => "deleting",
        }
    }
}

/// Returns the phase of the first place that is not as declared. Wrong network forwards degrade an app that serves.
pub fn of(inputs: &Inputs<'_>) -> Phase {
    match of_workloads(inputs) {
        Phase::Serving if inputs.observation.is_misrouted => Phase::Degraded,
        phase => phase,
    }
}

/// Whether the app is not as declared, and a rollout can change that.
pub fn has_work(inputs: &Inputs<'_>) -> bool {
    inputs.observation.is_misrouted || workloads_need_steps(inputs)
}

/// Like [`of`], but ignores network forwards.
pub(crate) fn of_workloads(inputs: &Inputs<'_>) -> Phase {
    let Inputs {
        spec,
        observation,
        work,
        ..
    } = *inputs;
    let is_surplus =
        |one: &Workload| one.status.is_live() && !observation.has_place(&one.place, spec.replicas);
    let has_surplus = || !inputs.only_repairs() && observation.workloads.iter().any(is_surplus);
    slot::all(inputs)
        .iter()
        .map(|(_, slot)| of_slot(slot, spec, work))
        .find(|phase| *phase != Phase::Serving)
        .or_else(|| has_surplus().then_some(Phase::Draining))
        .unwrap_or(Phase::Serving)
}

/// Like [`has_work`], but ignores network forwards.
pub(crate) fn workloads_need_steps(inputs: &Inputs<'_>) -> bool {
    match of_workloads(inputs) {
        Phase::Serving => false,
        // A member that doesn't answer is only a warning, unless steps are possible on other members.
        Phase::Unknown => !forecast::steps(inputs).is_empty(),
        _ => true,
    }
}

fn of_slot(slot: &Slot<'_>, spec: &AppSpec, work: &RolloutRecord) -> Phase {
    match slot {
        Slot::Converged | Slot::LeftAlone => Phase::Serving,
        Slot::Unknown(_) => Phase::Unknown,
        Slot::OutOfReach(_) => Phase::Unknown,
        Slot::Missing | Slot::Stopped { .. } | Slot::Stuck(_) => Phase::Degraded,
        Slot::Pending | Slot::Rival(_) => Phase::Starting,
        Slot::GivenUp {
            serving: Some(workload),
            ..
        } if workload.status == Status::Running => Phase::Reverted,
        Slot::GivenUp { .. } => Phase::Degraded,
        Slot::Leftovers(_) => Phase::Draining,
        Slot::StaleCandidate(_) => Phase::Reverting,
        Slot::Outdated(workload) if workload.status == Status::Stopped => Phase::Degraded,
        Slot::Outdated(_) if failed(spec, work) => Phase::Reverted,
        Slot::Outdated(_) => Phase::Starting,
        Slot::OnTrial {
            candidate, trial, ..
        } => match trial {
            Trial::Failed(_) => Phase::Reverting,
            Trial::Passed => Phase::Promoting,
            Trial::Running { .. } if candidate.healthy_since.is_some() => Phase::Soaking,
            Trial::Running { .. } => Phase::Starting,
        },
    }
}

/// Whether it was the declared image that failed; another one has not been tried yet.
fn failed(spec: &AppSpec, work: &RolloutRecord) -> bool {
    work.failure
        .as_ref()
        .is_some_and(|failure| failure.image == spec.image.reference.as_str())
}
