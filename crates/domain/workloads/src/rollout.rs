//! Decides the next steps of one app.
//!
//! A *place* is a replica's ordinal, or a machine for a per-node app. Each change of the spec creates a new
//! *generation* of the workload at each place. The new workload is a *candidate* on *trial* until it has been healthy
//! for long enough. It is then *promoted*, and the previous generation is deleted. A stateless app runs both
//! generations at once. An *exclusive* app stops the old one first, and keeps it for a rollback.
//!
//! ```text
//! Inputs ──> slot (the state of each place) ──> pass (which slot to act on, and how) ──> Decision
//! ```
//!
//! `forecast` runs the same decisions on a simulated cluster for the plan. `removal` decides the steps of a destroy.

mod backoff;
pub mod events;
pub mod forecast;
pub mod grace;
mod inputs;
pub mod memory;
pub mod new_volume;
mod pass;
pub mod phase;
pub mod placement;
pub mod policy;
pub mod reload;
pub mod relocation;
pub mod removal;
pub mod resize;
pub mod root_disk;
pub mod silence;
pub mod slot;
pub mod step;
pub mod step_results;
#[cfg(test)]
mod tests;
mod trial_time;
pub mod waits;

use core::time::Duration;
use std::collections::BTreeSet;

use domain_fleet::observation::{Observation, Status, Workload};
use domain_fleet::store::rollout_record::{FailureRecord, RolloutRecord};
use domain_spec::app::AppSpec;
use domain_spec::app::place::Place;
use domain_spec::app::secret::{Secrets, redact};

use crate::rollout::placement::NoMember;
use pass::Pass;
use slot::{Slot, Trial};
use step::Step;

pub use inputs::Inputs;

/// Whether every declared place has a workload that matches `spec`, so that no workload has to be created.
pub fn has_every_workload(spec: &AppSpec, observation: &Observation) -> bool {
    let hash = spec.hash();
    let workloads = observation.workloads.iter();
    let current =
        workloads.filter(|workload| resize::can_keep_workload(spec, &hash, observation, workload));
    let current: BTreeSet<&Place> = current.map(|workload| &workload.place).collect();
    observation
        .places(spec.replicas)
        .all(|place| current.contains(&place))
}

/// The time between two health checks of a candidate.
pub const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// The next actions for one app.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    /// The rollout record to store before executing the steps. It equals the input record if no write is needed.
    pub rollout_record: RolloutRecord,
    /// The steps to execute, in order.
    pub steps: Vec<Step>,
    pub next: Next,
}

impl Decision {
    /// Redacts secrets in the failures that this decision adds to the rollout record `before`. A failure quotes the
    /// workload's output, which may contain secrets, and later error messages repeat the stored failure.
    #[must_use]
    pub fn redact_secrets(mut self, secrets: &Secrets, before: &RolloutRecord) -> Self {
        let clean = |record: &mut Option<FailureRecord>, known: Option<&FailureRecord>| {
            if let Some(record) = record.as_mut().filter(|record| Some(&**record) != known) {
                record.error = redact(&record.error, secrets);
            }
        };
        clean(&mut self.rollout_record.failure, before.failure.as_ref());
        for (place, slot) in &mut self.rollout_record.slots {
            let known = before.slots.get(place);
            clean(
                &mut slot.failed,
                known.and_then(|slot| slot.failed.as_ref()),
            );
        }
        self
    }
}

/// The caller's next action after it has executed the steps of a decision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    /// Observe and decide again.
    Again,
    /// Observe and decide again after this time, or earlier if an event arrives.
    Wait(Duration),
    Converged,
    /// The rollout failed. The previous generation, if any, keeps serving.
    Failed(Box<Failure>),
    /// Another instance has a name that the app needs. Nothing was changed.
    Conflict(Conflict),
    /// No member can take a new workload. Nothing was changed.
    NoMember(NoMember),
    /// These workloads can't be replaced, because they may still be running on offline members. No serving workload was
    /// changed.
    OutOfReach(Vec<Workload>),
    /// The service's network forward can't target this workload: the workload or its member has no IPv4 address.
    NoAddress(String),
}

/// The details of a failed rollout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub record: FailureRecord,
    /// The instance that failed, or could not be created.
    pub candidate: String,
    /// Whether the failed instance was kept, because it has served before and is the only workload at its place.
    pub kept: bool,
    /// Whether the app has a root disk that the next attempt will use again.
    pub has_root_disk: bool,
    /// The instance that still serves, if any.
    pub serving: Option<String>,
    /// The instance of the previous generation, if that exists and doesn't run.
    pub down: Option<String>,
}

/// An instance name that the app needs but another instance has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conflict {
    pub name: String,
    /// The app that owns the instance called `name`, according to that instance's config keys.
    pub owner: Option<String>,
}

/// Returns the running candidates. The caller must check their health before it calls [`decide`].
pub fn to_probe<'a>(inputs: &Inputs<'a>) -> Vec<&'a Workload> {
    slot::all(inputs)
        .into_iter()
        .filter_map(|(_, slot)| match slot {
            Slot::OnTrial { candidate, .. } if candidate.status == Status::Running => {
                Some(candidate)
            }
            Slot::Reloading {
                workload,
                trial: None | Some(Trial::Running { .. } | Trial::Passed),
            } if workload.status == Status::Running => Some(workload),
            _ => None,
        })
        .collect()
}

/// Returns the workloads to which a health check may need a route. Unlike [`to_probe`], the result doesn't depend on
/// which workloads this process has created.
pub fn to_reach<'a>(inputs: &Inputs<'a>) -> Vec<&'a Workload> {
    let unclaimed = slot::all(inputs)
        .into_iter()
        .filter_map(|(_, slot)| match slot {
            Slot::Unclaimed(workload) if workload.status == Status::Running => Some(workload),
            _ => None,
        });
    unclaimed.chain(to_probe(inputs)).collect()
}

/// Chooses the next steps of one app.
///
/// # Expected flow
/// 1. Health stamps are updated for all candidates whose health has changed.
/// 2. The most urgent slot is acted on, in this order: failed candidates, leftovers and outdated candidates,
///    promotions, starts, missing workloads, upgrades (stopped workloads first, then the lowest place), and surplus
///    workloads (highest place first). No upgrade begins while a candidate is on trial. An exclusive app stops its
///    surplus workloads before it starts others, and restarts them if the rollout fails.
/// 3. The caller stores the rollout record, executes the steps and observes again.
///
/// # Guarantees
/// Generation numbers never decrease. A serving workload is deleted only after a newer one has passed its trial, or
/// because fewer replicas are declared. Foreign instances are never changed. Every step is safe to execute twice.
///
/// # Assumptions
/// The observation was read after the last executed step. The memory has a result for each workload of [`to_probe`]
/// that could be checked.
///
/// # Caveats
/// Workloads on members that don't answer are neither replaced nor deleted. Once the member is Offline, the next
/// generation replaces them. They are deleted when the member returns. A trial's deadline counts from the first
/// observation after the start. Each revision restarts the deadline, because no checks run between two applies.
pub fn decide(inputs: &Inputs<'_>) -> Decision {
    with_pass(inputs, |pass| pass.decide())
}

/// Returns the cleanup steps, if any, for an apply that was interrupted or timed out. If the apply has stopped an
/// exclusive workload and the next generation isn't running, the steps restart the old workload. They also
/// revert an unfinished reload.
pub fn rollback(inputs: &Inputs<'_>) -> Option<Decision> {
    if inputs.rollout_record.is_stopped {
        return None;
    }
    with_pass(inputs, |pass| {
        let decision = pass
            .rollback()
            .map(|decision| pass.with_addresses(decision));
        decision.or_else(|| pass.reroute())
    })
}

fn with_pass<T>(inputs: &Inputs<'_>, choose: impl FnOnce(&Pass<'_>) -> T) -> T {
    let slots = slot::all(inputs);
    // Start new trials at `checked_at` instead of `now`, so that slow reads from Incus don't shorten the trial.
    let rollout_record = pass::with_trials(inputs.rollout_record, &slots, inputs.checked_at());
    choose(&Pass {
        inputs: Inputs {
            rollout_record: &rollout_record,
            ..inputs.clone()
        },
        slots: &slots,
    })
}
