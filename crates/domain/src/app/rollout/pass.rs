//! One pass: among the slots of an app, the one to act upon, and what to do about it.
//!
//! Before: `rollout::decide`, with its contract. After: a [`Decision`]. The functions stand in the order in which they
//! are asked. `pass/make.rs` makes the next generation, `pass/failure.rs` is how a rollout ends badly, `pass/surplus.rs` is
//! about places that are not declared any more, and `pass/machines.rs` has what differs for an app that runs once on each
//! machine.

mod address;
mod failure;
mod machines;
mod make;
mod missing;
mod resize;
mod service;
mod surplus;

use core::ops::Deref;
use core::time::Duration;
use std::borrow::Cow;
use std::collections::BTreeSet;

use super::grace::grace_period;
use super::slot::{self, Slot, Trial};
use super::step::{Reason, Step};
use super::{Conflict, Decision, Next, PROBE_INTERVAL};
use crate::app::observation::{Observation, Probe, Workload};
use crate::app::rollout::Inputs;
use crate::app::spec::Strategy;
use crate::app::spec::place::Place;
use crate::store::rollout_record::RolloutRecord;
use crate::value::moment::Moment;

/// One call of [`decide`].
pub(super) struct Pass<'a> {
    pub(super) inputs: Inputs<'a>,
    pub(super) slots: &'a [(Place, Slot<'a>)],
}

impl<'a> Deref for Pass<'a> {
    type Target = Inputs<'a>;

    fn deref(&self) -> &Inputs<'a> {
        &self.inputs
    }
}

impl<'a> Pass<'a> {
    pub(super) fn decide(&self) -> Decision {
        let mut decision = match self.spec.rolls_in_parallel() {
            true => self.in_parallel(),
            false => self.one_at_a_time(),
        };
        if let Some(way_back) = self.brought_back(&decision.next) {
            decision = way_back;
        }
        decision = self.with_service(decision);
        decision.steps.splice(0..0, self.health_changes());
        decision
    }

    /// Replicas wait for each other, and so do machines that serve nothing while theirs is replaced.
    fn one_at_a_time(&self) -> Decision {
        self.failed()
            .or_else(|| self.first(Self::rival))
            .or_else(|| self.first(Self::unwanted))
            .or_else(|| self.first(Self::promotion))
            .or_else(|| self.in_the_way())
            .or_else(|| self.first(Self::stopped))
            .or_else(|| self.first(Self::create_failed))
            .or_else(|| self.given_up_somewhere())
            .or_else(|| self.all_missing())
            .or_else(|| self.waiting())
            .or_else(|| self.out_of_reach())
            .or_else(|| self.first(Self::upgrade_of_what_is_down))
            .or_else(|| self.first(Self::upgrade))
            .or_else(|| self.without_surplus())
            .unwrap_or_else(|| self.converged())
    }

    /// The first slot for which `act` finds something to do.
    fn first(&self, act: fn(&Self, &Place, &Slot<'a>) -> Option<Decision>) -> Option<Decision> {
        self.slots
            .iter()
            .find_map(|(place, slot)| act(self, place, slot))
    }

    /// What runs where the candidate alone may run, and what has to stop before it can start again.
    fn rival(&self, _place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        match slot {
            Slot::Rival(workload) | Slot::Stuck(workload) => Some(self.stop(workload)),
            _ => None,
        }
    }

    /// Generations that are too many, and candidates for a declaration of before.
    fn unwanted(&self, _place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        match slot {
            Slot::Leftovers(older) => Some(self.delete(older, Reason::Leftover)),
            Slot::StaleCandidate(candidate) => Some(self.delete(&[candidate], Reason::Outdated)),
            _ => None,
        }
    }

    /// A candidate that passed its trial takes over; the record says so before the other one stops.
    fn promotion(&self, place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        let Slot::OnTrial {
            candidate,
            serving: Some(serving),
            trial: Trial::Passed,
        } = slot
        else {
            return None;
        };
        let by = candidate.generation;
        let mut decision = self.delete(&[serving], Reason::Retired { by });
        decision
            .work
            .slots
            .entry(place.clone())
            .or_default()
            .serving = Some(by);
        Some(decision)
    }

    /// What should run and does not.
    fn stopped(&self, _place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        match slot {
            Slot::Stopped { workload, served } => Some(self.start(workload, *served)),
            _ => None,
        }
    }

    /// Nothing serves here, so the create waits for no other trial.
    fn missing(&self, place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        if !matches!(slot, Slot::Missing) {
            return None;
        }
        let mut decision = self.create(place, None);
        // What served before is gone, or on a member that is. Should it come back, what has proven itself meanwhile stays.
        if !decision.steps.is_empty() {
            // A place of which nothing is known yet has none, and counts from the first generation on.
            if let Some(slot) = decision.work.slots.get_mut(place) {
                slot.serving = None;
            }
        }
        Some(decision)
    }

    /// Trials that are not over, and members that do not answer, are waited for before anything that serves is
    /// touched.
    fn waiting(&self) -> Option<Decision> {
        self.slots
            .iter()
            .filter_map(|(_, slot)| match slot {
                Slot::OnTrial {
                    candidate,
                    trial: Trial::Running { healthy_by },
                    ..
                } => Some(self.next_look(candidate, *healthy_by)),
                Slot::Unknown(_) | Slot::Pending => Some(PROBE_INTERVAL),
                _ => None,
            })
            .min()
            .map(|wait| Decision {
                next: Next::Wait(wait),
                ..self.nothing()
            })
    }

    /// When the next look at a candidate can change something.
    fn next_look(&self, candidate: &Workload, healthy_by: Moment) -> Duration {
        let health = &self.spec.health;
        let healthy = self.probe(candidate) == Some(&Probe::Healthy);
        // The wait begins after the lists and the checks.
        let now = self.checked_at();
        let sustained_in = match candidate.healthy_since {
            Some(since) if healthy && !self.has_stale_stamp(candidate) => {
                let healthy_for = now.since(since);
                health.min_healthy_time.saturating_sub(healthy_for)
            }
            // The stamp of this pass starts the time now.
            _ if healthy => health.min_healthy_time,
            _ => PROBE_INTERVAL,
        };
        PROBE_INTERVAL.min(sustained_in).min(healthy_by.since(now))
    }

    /// What does not run has nothing to lose, and may be mended by what is declared: nothing that serves stops before that.
    fn upgrade_of_what_is_down(&self, place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        let is_down = matches!(slot, Slot::Outdated(workload) if slot::is_down(workload));
        is_down.then(|| self.upgrade(place, slot)).flatten()
    }

    /// The next generation beside what serves, or in its stead where only one may run: then everything that can
    /// be is prepared before that is stopped.
    fn upgrade(&self, place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        let Slot::Outdated(serving) = slot else {
            return None;
        };
        if let Some(resize) = self.resize(serving) {
            return Some(resize);
        }
        let mut decision = match self.replaces() && !slot::is_down(serving) {
            // Whose the next name is shows before anything stops.
            true => match self
                .free_name(place)
                .map_err(Next::Conflict)
                .and_then(|_| self.preparation(place, Some(serving)))
            {
                Ok(preparation) => preparation.unwrap_or_else(|| self.stop(serving)),
                Err(next) => Decision {
                    next,
                    ..self.nothing()
                },
            },
            false => self.create(place, Some(serving)),
        };
        // It was stopped for a successor that cannot come now: it serves until one can.
        let is_stuck = matches!(decision.next, Next::NoMember(_) | Next::Conflict(_));
        if self.replaces() && is_stuck && self.is_worth_a_start(serving) {
            return Some(self.start(serving, serving.healthy_since.is_some()));
        }
        if !decision.steps.is_empty() {
            decision
                .work
                .slots
                .entry(place.clone())
                .or_default()
                .serving = Some(serving.generation);
        }
        Some(decision)
    }

    /// Whether the old generation stops before the new one comes.
    pub(super) fn replaces(&self) -> bool {
        self.spec.r#type.strategy() == Strategy::StopReplace
    }

    /// Exclusive workloads on offline members can't be replaced. The app lacks them already, so no further replica stops.
    fn out_of_reach(&self) -> Option<Decision> {
        let lost = self.slots.iter().filter_map(|(_, slot)| match slot {
            Slot::OutOfReach(workload) => Some((*workload).clone()),
            _ => None,
        });
        let lost: Vec<Workload> = lost.collect();
        (!lost.is_empty()).then(|| Decision {
            next: Next::OutOfReach(lost),
            ..self.nothing()
        })
    }

    /// The end; a failure of before is history now.
    fn converged(&self) -> Decision {
        let mut decision = Decision {
            next: Next::Converged,
            ..self.nothing()
        };
        decision.work.clear_failures();
        decision
    }

    /// Stamps for candidates that became healthy, and none for those that stopped being it.
    fn health_changes(&self) -> Vec<Step> {
        self.slots
            .iter()
            .filter_map(|(_, slot)| {
                let Slot::OnTrial {
                    candidate,
                    trial: Trial::Running { .. } | Trial::Passed,
                    ..
                } = slot
                else {
                    return None;
                };
                let name = candidate.name.clone();
                let stamp = |name| Step::StampHealthy {
                    name,
                    since: self.checked_at(),
                    start: candidate.started_at.clone(),
                    description: candidate.description.clone(),
                };
                match (self.probe(candidate)?, candidate.healthy_since) {
                    (Probe::Healthy, None) => Some(stamp(name)),
                    // Written by a clock that has been set back since: until then its time would not begin to count.
                    (Probe::Healthy, Some(since)) if since > self.now => Some(stamp(name)),
                    // Of a start before this one.
                    (Probe::Healthy, Some(_)) if self.has_stale_stamp(candidate) => {
                        Some(stamp(name))
                    }
                    (Probe::Unhealthy(_), Some(_)) => Some(Step::ClearHealthy {
                        name,
                        description: candidate.description.clone(),
                    }),
                    (Probe::Healthy, Some(_))
                    | (Probe::Unhealthy(_), None)
                    | (Probe::Unfit(_), _) => None,
                }
            })
            .collect()
    }

    fn start(&self, workload: &Workload, served: bool) -> Decision {
        let mut steps = self.detachments(&workload.place, Some(&workload.name));
        if served {
            steps.push(Step::ClearHealthy {
                name: workload.name.clone(),
                description: workload.description.clone(),
            });
        }
        // One of another declaration was whole before it ever ran: these are not its files.
        let with_files =
            self.is_up_to_date(workload) && !(self.only_repairs() && workload.ever_started);
        let mut volumes = self.attached(&workload.place, workload.member.as_deref());
        volumes.retain(|_| with_files);
        steps.push(Step::Start {
            place: workload.place.clone(),
            generation: workload.generation,
            name: workload.name.clone(),
            with_files,
            volumes,
            with_released: workload.released,
        });
        let mut decision = self.recorded(steps);
        decision.work.record_workload(workload);
        if served {
            // Should this go badly, it still is what has served here, and no candidate.
            let slot = decision.work.slots.entry(workload.place.clone());
            slot.or_default().serving = Some(workload.generation);
        }
        decision
    }

    fn stop(&self, workload: &Workload) -> Decision {
        self.recorded(vec![Step::Stop {
            place: workload.place.clone(),
            generation: workload.generation,
            name: workload.name.clone(),
            grace: grace_period(self.spec, self.observation, workload),
        }])
    }

    fn delete(&self, workloads: &[&Workload], reason: Reason) -> Decision {
        // A failed candidate has nothing to save, unless it holds the data that its predecessor gets back.
        let grace = |workload| match reason {
            Reason::Failed if !self.replaces() => Duration::ZERO,
            _ => grace_period(self.spec, self.observation, workload),
        };
        let steps = workloads
            .iter()
            .map(|workload| Step::delete(workload, reason, grace(workload)))
            .collect();
        let mut decision = self.recorded(steps);
        for workload in workloads {
            decision.work.mark_pending_delete(workload);
        }
        decision
    }

    /// Steps with a record of them: it keeps what is still there, and forgets what is gone.
    fn recorded(&self, steps: Vec<Step>) -> Decision {
        let mut work = self.record_now();
        work.decided = steps.iter().map(ToString::to_string).collect();
        Decision {
            work,
            steps,
            next: Next::Again,
        }
    }

    /// The record, completed by what is seen. The create of a workload that may run only once stays on record until it is seen.
    fn record_now(&self) -> RolloutRecord {
        let mut work = recorded(self.work, self.observation);
        for (place, slot) in &mut work.slots {
            if let Some(made) = self.unfinished(place)
                && !slot.workloads.contains(made)
            {
                slot.workloads.push(made.clone());
            }
        }
        work
    }

    fn nothing(&self) -> Decision {
        Decision {
            work: self.work.clone(),
            steps: Vec::new(),
            next: Next::Again,
        }
    }
}

/// Adds to the record the start of each new trial, and each candidate that has passed without a predecessor.
pub(super) fn with_trials<'a>(
    work: &'a RolloutRecord,
    slots: &[(Place, Slot<'_>)],
    now: Moment,
) -> Cow<'a, RolloutRecord> {
    let mut next = Cow::Borrowed(work);
    for (place, slot) in slots {
        let Slot::OnTrial {
            candidate,
            serving,
            trial,
        } = slot
        else {
            continue;
        };
        // One that has not begun yet is of a clock that has been set back since, and would last for ever.
        let began_at = work.trial_since(place, candidate.generation);
        if began_at.is_none_or(|began_at| began_at > now) {
            next.to_mut().begin_trial(candidate, now);
        }
        if serving.is_none() && *trial == Trial::Passed {
            let slot = next.to_mut().slots.entry(place.clone()).or_default();
            slot.serving = Some(candidate.generation);
        }
    }
    next
}

/// The record, completed by what is seen (it may have been lost) and without what is gone.
pub(super) fn recorded(work: &RolloutRecord, observation: &Observation) -> RolloutRecord {
    let mut next = work.clone();
    let names: BTreeSet<&str> = observation
        .workloads
        .iter()
        .map(|workload| workload.name.as_str())
        .chain(observation.copied.iter().map(String::as_str))
        .collect();
    for slot in next.slots.values_mut() {
        slot.workloads.retain(|made| {
            names.contains(made.name.as_str()) || observation.pending.contains(&made.name)
        });
    }
    for workload in &observation.workloads {
        if next
            .workload_record(&workload.place, workload.generation)
            .is_none()
        {
            next.record_workload(workload);
        }
    }
    next
}
