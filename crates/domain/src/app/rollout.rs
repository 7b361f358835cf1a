//! Decides the next steps of one app.
//!
//! ```text
//! Inputs ──> slot (the state of each place) ──> pass (which slot to act on, and how) ──> Decision
//! ```
//!
//! `forecast` runs the same decisions on a simulated cluster for the plan. `removal` decides the steps of a destroy.

mod inputs;
mod pass;

pub mod forecast;
pub mod grace;
pub mod memory;
pub mod phase;
pub mod placement;
pub mod policy;
pub mod removal;
pub mod resize;
pub mod silence;
pub mod slot;
pub mod step;
pub mod step_results;

#[cfg(test)]
mod tests;

use core::time::Duration;
use std::collections::BTreeSet;

use crate::app::observation::{Observation, Status, Workload};
use crate::app::rollout::placement::NoMember;
use crate::app::spec::AppSpec;
use crate::app::spec::place::Place;
use crate::app::spec::secret::{Secrets, redact};
use crate::store::rollout_record::{FailureRecord, RolloutRecord};

pub use inputs::Inputs;
use pass::Pass;
use pass::recorded;
use slot::Slot;
use step::Step;

/// Whether every workload that is declared was made from this very declaration: then none is left to be made.
pub fn has_every_workload(spec: &AppSpec, observation: &Observation) -> bool {
    let hash = spec.hash();
    let workloads = observation.workloads.iter();
    let made = workloads.filter(|workload| resize::is_kept(spec, &hash, observation, workload));
    let made: BTreeSet<&Place> = made.map(|workload| &workload.place).collect();
    observation
        .places(spec.replicas)
        .all(|place| made.contains(&place))
}

/// How often a workload on trial is asked whether it is healthy.
pub const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// What to do about one app now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    /// The record as it must be stored before the steps are executed; equal to the given one if nothing needs to be.
    pub work: RolloutRecord,
    /// In this order.
    pub steps: Vec<Step>,
    /// And then.
    pub next: Next,
}

impl Decision {
    /// Hides the secrets in failures that `before` doesn't have yet. A program can print anything, and later messages quote the
    /// record.
    #[must_use]
    pub fn without(mut self, secrets: &Secrets, before: &RolloutRecord) -> Self {
        let clean = |record: &mut Option<FailureRecord>, known: Option<&FailureRecord>| {
            if let Some(record) = record.as_mut().filter(|record| Some(&**record) != known) {
                record.error = redact(&record.error, secrets);
            }
        };
        clean(&mut self.work.failure, before.failure.as_ref());
        for (place, slot) in &mut self.work.slots {
            let known = before.slots.get(place);
            clean(
                &mut slot.failed,
                known.and_then(|slot| slot.failed.as_ref()),
            );
        }
        self
    }
}

/// What follows the steps of a decision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    /// Observe and decide again.
    Again,
    /// The same, after this long or as soon as something happens.
    Wait(Duration),
    /// Everything is as declared.
    Converged,
    /// The rollout failed; what served before goes on serving.
    Failed(Box<Failure>),
    /// Another instance has a name that the app needs. Nothing was changed.
    Conflict(Conflict),
    /// No member can take a workload; nothing was changed.
    NoMember(NoMember),
    /// These cannot be replaced: they may be running on members that are offline. Nothing that serves was touched.
    OutOfReach(Vec<Workload>),
    /// No forward can lead to this workload, because it or its member has no IPv4 address.
    NoAddress(String),
}

/// A rollout that failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// The record, as stored.
    pub record: FailureRecord,
    /// The instance that failed and was deleted, or could not be made.
    pub candidate: String,
    /// Whether it was kept: it has served before, and is all that there is.
    pub kept: bool,
    /// The instance that serves, if one does.
    pub serving: Option<String>,
}

/// An instance name that is taken.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conflict {
    /// The name.
    pub name: String,
    /// The app that its keys name, if they do.
    pub owner: Option<String>,
}

/// The workloads whose health has to be asked before [`decide`] can be called: those on trial.
pub fn to_probe<'a>(inputs: &Inputs<'a>) -> Vec<&'a Workload> {
    slot::all(inputs)
        .into_iter()
        .filter_map(|(_, slot)| match slot {
            Slot::OnTrial { candidate, .. } if candidate.status == Status::Running => {
                Some(candidate)
            }
            _ => None,
        })
        .collect()
}

/// Chooses the next steps of one app.
///
/// # Expected flow
/// 1. Health is written down where it changed; this is bookkeeping and may concern several workloads.
/// 2. One slot is acted upon, none if one of the others is still on trial and this one serves: failed
///    candidates first, then leftovers and candidates that are no longer wanted, promotions, starts, missing workloads,
///    upgrades (what is down first, then the lowest place), and surplus workloads last (highest place first). Where only one
///    may run, what is surplus stops before anything starts, and starts again if that ends badly.
/// 3. The caller stores the work record, executes the steps and observes again.
///
/// # Guarantees
/// A generation never goes down. A serving workload is deleted only after a healthy newer one passed its trial, or
/// because fewer are declared. Nothing that is not ours is touched. Steps may be executed twice.
///
/// # Assumptions
/// The observation was read after the last executed step. The memory has a result for each workload of [`to_probe`] that
/// could be checked.
///
/// # Caveats
/// Workloads on silent members are neither replaced nor deleted. Those on an Offline member are replaced by the next
/// generation, and deleted when it returns. The deadline of a trial counts from the first look after the start. Each revision
/// restarts it, because no checks run between two applies.
pub fn decide(inputs: &Inputs<'_>) -> Decision {
    on_pass(inputs, |pass| pass.decide())
}

/// What is still to be done, if anything is, before an apply may end that is over before its work is: where only one may run,
/// what was stopped for its successor is not left like that.
pub fn rollback(inputs: &Inputs<'_>) -> Option<Decision> {
    on_pass(inputs, |pass| {
        let back = pass.rollback().map(|back| pass.with_addresses(back));
        back.or_else(|| pass.rerouted())
    })
}

fn on_pass<T>(inputs: &Inputs<'_>, choose: impl FnOnce(&Pass<'_>) -> T) -> T {
    let slots = slot::all(inputs);
    // A deadline begins after the lists, which can take longer than the deadline itself.
    let work = pass::with_trials(inputs.work, &slots, inputs.checked_at());
    choose(&Pass {
        inputs: Inputs {
            work: &work,
            ..inputs.clone()
        },
        slots: &slots,
    })
}
