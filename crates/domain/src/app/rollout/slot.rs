//! Slots: what the workloads of one place amount to.
//!
//! Before: an observation. After: `rollout::decide` chooses among the slots which one to act on. The state machine
//! runs per slot, and is recoverable from what Incus holds alone.

use std::collections::BTreeMap;

use super::Inputs;
use super::policy::skipped_places;
use super::resize::has_small_volume;
use crate::app::observation::{Probe, Status, Workload};
use crate::app::spec::place::Place;
use crate::app::spec::{AppSpec, Strategy};
use crate::store::rollout_record::FailureRecord;
use crate::value::moment::Moment;

/// Why a workload that ended has failed.
const ENDED: &str = "it ended by itself";

/// Why a workload has failed that passed its health check.
const UNREACHABLE: &str =
    "it did not answer on a port of `service` on which the previous generation answered";

/// The situation of one place.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Slot<'a> {
    /// The declared generation serves, alone.
    Converged,
    /// Incus is about to put it back where it was (evacuation, restore), or its machine takes nothing now; acting on it
    /// would break that.
    LeftAlone,
    /// Only a member that does not answer could tell.
    Unknown(&'a Workload),
    /// Nothing runs here, or only on a member that is Offline.
    Missing,
    /// More than two generations: these are too many.
    Leftovers(Vec<&'a Workload>),
    /// It should run and does not.
    Stopped {
        /// The workload.
        workload: &'a Workload,
        /// Whether it has served before. Its healthy time then starts again.
        served: bool,
    },
    /// It serves no more, since its guest stands still. Incus starts it only after it was stopped.
    Stuck(&'a Workload),
    /// The declared generation is on trial.
    OnTrial {
        /// The candidate.
        candidate: &'a Workload,
        /// What serves meanwhile.
        serving: Option<&'a Workload>,
        /// Where the trial stands.
        trial: Trial,
    },
    /// The candidate is for a declaration that is no longer wanted.
    StaleCandidate(&'a Workload),
    /// Something else than declared serves, alone.
    Outdated(&'a Workload),
    /// Incus is at it: it makes a workload here, for an executor that was cut off, and will start it; or it moves the only one
    /// that may run.
    Pending,
    /// It runs beside the candidate, where only one may run.
    Rival(&'a Workload),
    /// This revision has failed here and is not tried again.
    GivenUp {
        /// What failed.
        failure: &'a FailureRecord,
        /// What served before.
        serving: Option<&'a Workload>,
    },
    /// It may still be running on its offline member, so it can't be replaced.
    OutOfReach(&'a Workload),
}

/// Where the trial of a candidate stands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trial {
    /// Not healthy yet, or not for long enough.
    Running {
        /// When the health deadline ends.
        healthy_by: Moment,
    },
    /// Healthy without a break for long enough.
    Passed,
    /// It ended, could not be started, or its deadline has passed.
    Failed(String),
}

/// What the workloads of every declared place amount to; one look at each workload, however many there are.
pub fn all<'a>(inputs: &Inputs<'a>) -> Vec<(Place, Slot<'a>)> {
    let Inputs {
        spec, observation, ..
    } = *inputs;
    let skipped = skipped_places(inputs);
    let mut by_place: BTreeMap<Place, Vec<&Workload>> = BTreeMap::new();
    for workload in &observation.workloads {
        by_place
            .entry(workload.place.clone())
            .or_default()
            .push(workload);
    }
    observation
        .places(spec.replicas)
        .map(|place| {
            let here = by_place.remove(&place).unwrap_or_default();
            let slot = if skipped.contains(&place) {
                Slot::LeftAlone
            } else {
                inputs.slot(&place, here)
            };
            (place, slot)
        })
        .collect()
}

impl<'a> Inputs<'a> {
    fn slot(&self, place: &Place, here: Vec<&'a Workload>) -> Slot<'a> {
        let is_moving = here.iter().any(|one| one.status == Status::Moving);
        match self.classify(place, here) {
            slot @ (Slot::Converged | Slot::LeftAlone) => slot,
            // Incus starts it in a moment, and nothing may run beside it.
            _ if is_moving && self.runs_alone() => Slot::Pending,
            slot => slot,
        }
    }

    fn classify(&self, place: &Place, here: Vec<&'a Workload>) -> Slot<'a> {
        // One that belongs to a machine waits for that, and so does its place.
        if place
            .machine()
            .is_some_and(|machine| !self.is_open(machine))
        {
            return Slot::LeftAlone;
        }
        if self.is_pending(place, &here) {
            return Slot::Pending;
        }
        let unknown = here
            .iter()
            .find(|one| !one.status.is_live() && !self.is_lost(one));
        let unknown = unknown.copied();
        let lost = here.iter().find(|one| self.is_lost(one)).copied();
        let mut live = here;
        live.retain(|workload| workload.status.is_live());
        let pending_delete = self.take_pending_deletes(&mut live);
        if !pending_delete.is_empty() {
            return Slot::Leftovers(pending_delete);
        }
        let Some((newest, older)) = live.split_last() else {
            return self.empty(place, unknown, lost);
        };
        let Some(serving) = self.serving(place, older) else {
            return self.alone(place, newest, unknown, lost);
        };
        if older.len() > 1 {
            let is_kept = |workload: &&&Workload| workload.name == serving.name;
            return Slot::Leftovers(older.iter().filter(|one| !is_kept(one)).copied().collect());
        }
        if self.is_up_to_date(newest) {
            return self.of_declared(newest, Some(serving));
        }
        // What is declared would serve here if it ran, and the candidate has proven nothing yet.
        if !self.runs_alone() && self.is_up_to_date(serving) && self.should_restart(serving, newest)
        {
            return Slot::Stopped {
                workload: serving,
                served: true,
            };
        }
        match self.has_taken_over(place, newest, serving) {
            true => Slot::Leftovers(vec![serving]),
            false => Slot::StaleCandidate(newest),
        }
    }

    /// Takes those of which the deletion was decided away from `live`, and tells which of them go now: what does not
    /// serve, and the rest as soon as another one is proven. Until then it may go on, but nothing is left to it.
    fn take_pending_deletes(&self, live: &mut Vec<&'a Workload>) -> Vec<&'a Workload> {
        // Of thousands of places hardly any has one.
        if !live
            .iter()
            .any(|workload| self.work.is_pending_delete(workload))
        {
            return Vec::new();
        }
        let (mut pending_delete, rest): (Vec<_>, Vec<_>) = live
            .iter()
            .partition(|workload| self.work.is_pending_delete(workload));
        *live = rest;
        let serves = |workload: &Workload| runs(workload) && workload.healthy_since.is_some();
        let proven =
            |workload: &&Workload| runs(workload) && is_sustained(workload, self.spec, self.now);
        // Where only one may run it cannot go on until another one is proven.
        if !self.runs_alone() && !live.iter().any(proven) {
            pending_delete.retain(|workload| !serves(workload));
        }
        pending_delete
    }

    /// Whether Incus is making what is on record here: it lists it as soon as the member has the image, stopped, and refuses to
    /// start it until that is unpacked.
    fn is_pending(&self, place: &Place, here: &[&Workload]) -> bool {
        let slot = self.work.slots.get(place);
        let mut made = slot.into_iter().flat_map(|slot| &slot.workloads);
        made.any(|made| {
            let has_run = |one: &&Workload| one.name == made.name && one.ever_started;
            self.observation.pending.contains(&made.name) && !here.iter().any(has_run)
        })
    }

    /// Whether only one workload of a place may run at a time.
    fn runs_alone(&self) -> bool {
        self.spec.r#type.strategy() == Strategy::StopReplace
    }

    /// The place has no live workload. An exclusive one is not replaced while its member may still run it, and the apps
    /// of a stack wait for their member.
    fn empty(
        &self,
        place: &Place,
        unknown: Option<&'a Workload>,
        lost: Option<&'a Workload>,
    ) -> Slot<'a> {
        let failure = self.work.failed_at(place);
        match (unknown, lost, failure) {
            (Some(unknown), _, _) => Slot::Unknown(unknown),
            (None, Some(lost), _) if self.runs_alone() || self.spec.stack.is_some() => {
                Slot::OutOfReach(lost)
            }
            (None, _, Some(failure)) => Slot::GivenUp {
                failure,
                serving: None,
            },
            (None, _, None) => Slot::Missing,
        }
    }

    /// One generation that can be seen. Whether it is outdated matters only if no silent member has another one, which
    /// may be the declared one.
    fn alone(
        &self,
        place: &Place,
        workload: &'a Workload,
        unknown: Option<&'a Workload>,
        lost: Option<&'a Workload>,
    ) -> Slot<'a> {
        // An exclusive workload stays stopped while another generation may be running on a silent member.
        let may_run = !(self.runs_alone() && is_down(workload) && (unknown.or(lost)).is_some());
        match (unknown, lost, self.work.failed_at(place)) {
            (.., Some(failure)) if self.is_kept(workload) => Slot::GivenUp {
                failure,
                serving: Some(workload),
            },
            _ if self.is_up_to_date(workload) && may_run => {
                match self.of_declared(workload, None) {
                    Slot::Converged
                        if !self.only_repairs()
                            && has_small_volume(self.spec, self.observation, workload) =>
                    {
                        Slot::Outdated(workload)
                    }
                    slot => slot,
                }
            }
            (Some(unknown), _, _) => Slot::Unknown(unknown),
            (None, Some(lost), _) if self.runs_alone() => Slot::OutOfReach(lost),
            (None, _, Some(failure)) => Slot::GivenUp {
                failure,
                serving: Some(workload),
            },
            (None, _, None) => Slot::Outdated(workload),
        }
    }

    /// Whether it has served here and has failed after a restart. The rollout reports it and keeps it, because it may hold the
    /// only copy of some data.
    fn is_kept(&self, workload: &Workload) -> bool {
        self.work.serves(workload)
            && self.is_up_to_date(workload)
            && !is_sustained(workload, self.spec, self.now)
    }

    /// Of the generations before the newest, the one that serves: one that runs before one that does not, then the one
    /// that the record names, then one that was healthy before one that was not, then the newest. Where only one may run,
    /// it was stopped on purpose, and the record comes first: that one is the way back.
    fn serving(&self, place: &Place, older: &[&'a Workload]) -> Option<&'a Workload> {
        let recorded = self.recorded_serving(place);
        older
            .iter()
            .max_by_key(|workload| {
                let named = recorded == Some(workload.generation);
                (
                    self.runs_alone() && named,
                    runs(workload),
                    named,
                    workload.healthy_since.is_some(),
                    workload.generation,
                )
            })
            .copied()
    }

    /// Whether to start a stopped workload instead of keeping a candidate that was never healthy. The rollout tries this once,
    /// because the workload may crash again.
    fn should_restart(&self, stopped: &Workload, candidate: &Workload) -> bool {
        let tried = self.memory.steps.ended.contains(&stopped.name)
            || self.memory.steps.start_error(&stopped.name).is_some();
        stopped.status == Status::Stopped
            && runs(candidate)
            && candidate.healthy_since.is_none()
            && !tried
    }

    /// Whether an outdated newest generation is the one to keep: its promotion was decided, so the one before may be
    /// stopping already; or the one before does not run, or was never healthy where this one is (where only one may run it
    /// was stopped on purpose, and says nothing by that). If no record tells, one that was healthy for long enough was
    /// promoted at that moment, unless the one before is what is declared.
    fn has_taken_over(&self, place: &Place, newest: &Workload, serving: &Workload) -> bool {
        let promoted = match self.recorded_serving(place) {
            Some(recorded) => recorded == newest.generation,
            None => is_sustained(newest, self.spec, self.now) && !self.is_up_to_date(serving),
        };
        let healthier = serving.healthy_since.is_none() && newest.healthy_since.is_some();
        let down = !self.runs_alone() && !runs(serving);
        runs(newest) && (promoted || healthier || down)
    }

    fn recorded_serving(&self, place: &Place) -> Option<u64> {
        self.work.slots.get(place).and_then(|slot| slot.serving)
    }

    /// The newest generation is the declared one.
    fn of_declared(&self, candidate: &'a Workload, serving: Option<&'a Workload>) -> Slot<'a> {
        let on_trial = |trial: Trial| Slot::OnTrial {
            candidate,
            serving,
            trial,
        };
        // What runs has started, whatever an attempt was told: Incus can say "already running" of a create.
        if candidate.status != Status::Running
            && let Some(error) = self.memory.steps.start_error(&candidate.name)
        {
            return on_trial(Trial::Failed(format!("it could not be started: {error}")));
        }
        if serving.is_some() && self.memory.steps.unreachable.contains(&candidate.name) {
            return on_trial(Trial::Failed(UNREACHABLE.to_owned()));
        }
        // A stamp shows the first healthy check. It doesn't show that further checks ran.
        let alone_and_sustained = serving.is_none()
            && is_sustained(candidate, self.spec, self.now)
            && !self.work.is_on_trial(candidate);
        if self.memory.steps.ended.contains(&candidate.name) {
            return self.ended(candidate, alone_and_sustained, on_trial);
        }
        if let Some(rival) = serving.filter(|one| self.runs_alone() && !is_down(one)) {
            return Slot::Rival(rival);
        }
        match candidate.status {
            Status::Running | Status::Other if alone_and_sustained => Slot::Converged,
            Status::Failed if alone_and_sustained => Slot::Stuck(candidate),
            Status::Evacuated | Status::Moving if alone_and_sustained => Slot::LeftAlone,
            // A candidate is no less on trial for being moved; its deadline bounds that, too.
            Status::Running
            | Status::Failed
            | Status::Other
            | Status::Evacuated
            | Status::Moving => on_trial(self.trial_of(candidate)),
            Status::Stopped if self.may_be_starting(candidate) => Slot::Stopped {
                workload: candidate,
                served: candidate.healthy_since.is_some(),
            },
            Status::Stopped => on_trial(Trial::Failed(ENDED.to_owned())),
            Status::Unknown | Status::Lost => Slot::Unknown(candidate),
        }
    }

    /// It has been seen stopped after this executor had started it. One that is on trial has failed by that: nothing starts
    /// it again by itself, so waiting for the deadline would only cost the user time. One that was proven gets one more
    /// start, and is no longer proven by then; listed as running it may be dying still, which only an answer tells.
    fn ended(
        &self,
        candidate: &'a Workload,
        proven: bool,
        on_trial: impl Fn(Trial) -> Slot<'a>,
    ) -> Slot<'a> {
        let probe = self.probe(candidate);
        match candidate.status {
            Status::Stopped if proven => Slot::Stopped {
                workload: candidate,
                served: true,
            },
            Status::Running if proven && probe == Some(&Probe::Healthy) => Slot::Converged,
            Status::Running if proven => on_trial(self.trial_of(candidate)),
            _ => on_trial(Trial::Failed(ENDED.to_owned())),
        }
    }

    /// It was never started, or its start may still be running.
    fn may_be_starting(&self, workload: &Workload) -> bool {
        !workload.ever_started || self.was_found_stopped(workload)
    }

    fn trial_of(&self, candidate: &Workload) -> Trial {
        let probe = self.probe(candidate);
        if let Some(Probe::Unfit(why)) = probe {
            return Trial::Failed(why.clone());
        }
        let is_sustained =
            is_sustained(candidate, self.spec, self.now) && !self.has_stale_stamp(candidate);
        if is_sustained && probe == Some(&Probe::Healthy) {
            return Trial::Passed;
        }
        // Without a record its clock starts now, and the decision records that.
        let began_at = self
            .work
            .trial_since(&candidate.place, candidate.generation)
            .unwrap_or(self.now);
        let health = &self.spec.health;
        let healthy_by = began_at.plus(health.healthy_deadline);
        if self.now < healthy_by {
            return Trial::Running { healthy_by };
        }
        let seen = match probe {
            Some(Probe::Unhealthy(why) | Probe::Unfit(why)) => {
                format!("; the last check said: {why}")
            }
            Some(Probe::Healthy) => "; it is healthy at the moment".to_owned(),
            None => String::new(),
        };
        Trial::Failed(format!(
            "it was not healthy for {} without a break within {}{seen}",
            crate::value::duration::format(health.min_healthy_time),
            crate::value::duration::format(health.healthy_deadline),
        ))
    }
}

/// Whether it is known not to run.
pub(super) fn is_down(workload: &Workload) -> bool {
    matches!(workload.status, Status::Stopped | Status::Evacuated)
}

/// Whether it can serve.
pub(super) fn runs(workload: &Workload) -> bool {
    workload.status == Status::Running
}

/// Whether it has been healthy for long enough, by its own key.
pub(super) fn is_sustained(workload: &Workload, spec: &AppSpec, now: Moment) -> bool {
    workload
        .healthy_since
        .is_some_and(|since| now.since(since) >= spec.health.min_healthy_time)
}
