//! Summarises a rollout in one word, for the `phase` attribute in the state.

use domain_fleet::observation::{Status, Workload};
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::AppSpec;

use super::Inputs;
use crate::rollout::forecast;
use crate::rollout::slot::{self, Slot, Trial};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// Everything is as declared.
    Serving,
    /// A candidate has yet to be created, or is not healthy yet.
    Starting,
    /// A candidate is healthy, but not yet for `min_healthy_time`.
    Soaking,
    /// A candidate has passed its trial and takes over.
    Promoting,
    /// Old generations or surplus workloads are being deleted.
    Draining,
    /// A failed or outdated candidate is being deleted.
    Reverting,
    /// The last rollout failed, and the previous generation still serves.
    Reverted,
    /// A workload is missing, does not run or is unhealthy.
    Degraded,
    /// A member doesn't answer, so the state of some workloads is unknown.
    Unknown,
    /// A user has stopped the app.
    Stopped,
    /// The app is being destroyed.
    Deleting,
}

impl Phase {
    /// Returns the phase as shown in the OpenTofu state.
    pub fn as_str(self) -> &'static str {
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
            Phase::Stopped => "stopped",
            Phase::Deleting => "deleting",
        }
    }
}

/// Returns the app's phase, which is the phase of the first replica that differs from the spec. If all replicas match
/// but the network forwards don't, or if one is unhealthy, the phase is `Degraded`.
pub fn of(inputs: &Inputs<'_>) -> Phase {
    match of_workloads(inputs) {
        Phase::Serving | Phase::Unknown if inputs.rollout_record.is_stopped => Phase::Stopped,
        Phase::Serving
            if inputs.observation.is_misrouted || inputs.observation.health.has_failure() =>
        {
            Phase::Degraded
        }
        phase => phase,
    }
}

/// Whether the app differs from the spec in a way that a rollout can fix.
pub fn has_work(inputs: &Inputs<'_>) -> bool {
    inputs.observation.is_misrouted || workloads_need_steps(inputs)
}

/// Like [`of`], but ignores network forwards and the health after the rollout.
pub fn of_workloads(inputs: &Inputs<'_>) -> Phase {
    let Inputs {
        spec,
        observation,
        rollout_record,
        ..
    } = *inputs;
    let is_surplus = |one: &Workload| {
        one.status.is_reachable() && !observation.has_place(&one.place, spec.replicas)
    };
    if inputs.to_stop().next().is_some() {
        return Phase::Draining;
    }
    let has_surplus = || {
        !inputs.only_repairs()
            && !rollout_record.is_stopped
            && observation.workloads.iter().any(is_surplus)
    };
    slot::all(inputs)
        .iter()
        .map(|(_, slot)| of_slot(slot, spec, rollout_record))
        .find(|phase| *phase != Phase::Serving)
        .or_else(|| has_surplus().then_some(Phase::Draining))
        .unwrap_or(Phase::Serving)
}

/// Like [`has_work`], but ignores network forwards.
pub fn workloads_need_steps(inputs: &Inputs<'_>) -> bool {
    match of_workloads(inputs) {
        Phase::Serving => false,
        // A member doesn't answer. The rollout has work only if it can take steps on the other members.
        Phase::Unknown => !forecast::steps(inputs).is_empty(),
        _ => true,
    }
}

fn of_slot(slot: &Slot<'_>, spec: &AppSpec, rollout_record: &RolloutRecord) -> Phase {
    match slot {
        Slot::Converged | Slot::Skipped => Phase::Serving,
        Slot::Unknown(_) => Phase::Unknown,
        Slot::Unreachable(_) => Phase::Unknown,
        Slot::Missing | Slot::Stopped { .. } | Slot::Hung(_) => Phase::Degraded,
        Slot::Pending | Slot::OldStillRunning(_) => Phase::Starting,
        Slot::Failed {
            serving: Some(workload),
            ..
        } if workload.status == Status::Running => Phase::Reverted,
        Slot::Failed { .. } => Phase::Degraded,
        Slot::Reloading { workload, .. } if workload.status != Status::Running => Phase::Degraded,
        Slot::Reloading { .. } => Phase::Soaking,
        Slot::Leftovers(_) => Phase::Draining,
        Slot::Unclaimed(_) => Phase::Starting,
        // Report `Degraded`, because after a failed apply the agent repairs an app only in that phase.
        Slot::Reverting(_) => Phase::Degraded,
        Slot::StaleCandidate(_) => Phase::Reverting,
        Slot::Outdated(workload) if workload.status == Status::Stopped => Phase::Degraded,
        Slot::Outdated(_) if declared_image_failed(spec, rollout_record) => Phase::Reverted,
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

/// Whether the last recorded failure happened with the image that is declared now.
fn declared_image_failed(spec: &AppSpec, rollout_record: &RolloutRecord) -> bool {
    rollout_record
        .failure
        .as_ref()
        .is_some_and(|failure| failure.image == spec.image.reference.as_str())
}
