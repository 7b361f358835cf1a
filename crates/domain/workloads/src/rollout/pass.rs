//! One pass of a rollout: picks the most urgent slot of an app and returns the [`Decision`] for it. A slot is the
//! computed state of one replica. Each rule is a method that returns `None` if it doesn't apply.

mod address;
mod create;
mod exited;
mod failure;
mod migrate;
mod missing;
mod per_node;
mod power;
mod reload;
mod resize;
mod root_disk;
mod service;
mod surplus;

use core::ops::Deref;
use core::time::Duration;
use std::borrow::Cow;
use std::collections::BTreeSet;

use domain_fleet::observation::{Observation, Probe, Workload};
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::place::Place;
use domain_spec::value::moment::Moment;

use super::grace::{Grace, grace_period};
use super::slot::{self, Slot, Trial};
use super::step::{DeleteReason, Step};
use super::{Decision, Next, PROBE_INTERVAL};
use crate::rollout::Inputs;

/// The time between the first two health checks of a candidate that is not healthy yet.
const FIRST_PAUSE: Duration = Duration::from_millis(100);

/// The inputs and the computed slots for one call of [`decide`].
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
        let mut decision = if self.rollout_record.is_stopped {
            self.keep_stopped()
        } else if self.spec.rolls_in_parallel() {
            self.in_parallel()
        } else {
            self.one_at_a_time()
        };
        if let Some(restart) = self
            .restart_surplus(&decision.next)
            .filter(|_| !self.rollout_record.is_stopped)
        {
            decision = restart;
        }
        decision = self.with_service(decision);
        decision.steps.splice(0..0, self.health_changes());
        decision
    }

    /// Returns the decision of the first rule that applies. Used for apps with a replica count, and for per-node apps
    /// that upgrade one machine at a time.
    fn one_at_a_time(&self) -> Decision {
        self.handle_failed_trials()
            .or_else(|| self.first_slot(Self::settle_root_disk))
            .or_else(|| self.first_slot(Self::finish_reload))
            .or_else(|| self.first_slot(Self::recover))
            .or_else(|| self.first_slot(Self::stop_conflicting))
            .or_else(|| self.first_slot(Self::delete_unwanted))
            .or_else(|| self.first_slot(Self::promote))
            .or_else(|| self.stop_surplus())
            .or_else(|| self.first_slot(Self::start_stopped))
            .or_else(|| self.first_slot(Self::record_failed_create))
            .or_else(|| self.end_failed_revision())
            .or_else(|| self.create_all_missing())
            .or_else(|| self.wait())
            .or_else(|| self.fail_if_unreachable())
            .or_else(|| self.first_slot(Self::upgrade_stopped))
            .or_else(|| self.first_slot(Self::upgrade))
            .or_else(|| self.first_slot(Self::restart_in_place))
            .or_else(|| self.delete_surplus())
            .or_else(|| self.fail_if_not_relocated())
            .unwrap_or_else(|| self.converged())
    }

    /// Calls the rule `act` on each slot in turn, and returns the first decision that it makes.
    fn first_slot(
        &self,
        act: fn(&Self, &Place, &Slot<'a>) -> Option<Decision>,
    ) -> Option<Decision> {
        self.slots
            .iter()
            .find_map(|(place, slot)| act(self, place, slot))
    }

    /// Stops an old exclusive workload that runs next to its candidate. Also stops a [`Slot::Hung`] workload, which a
    /// later pass starts again.
    fn stop_conflicting(&self, _place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        match slot {
            Slot::OldStillRunning(workload) | Slot::Hung(workload) => Some(self.stop(workload)),
            _ => None,
        }
    }

    /// Deletes leftover generations, and candidates that were created from an earlier spec.
    fn delete_unwanted(&self, _place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        match slot {
            Slot::Leftovers(older) => Some(self.delete(older, DeleteReason::Leftover)),
            Slot::StaleCandidate(candidate) => {
                Some(self.delete(&[candidate], DeleteReason::Outdated))
            }
            _ => None,
        }
    }

    /// Promotes a candidate that has passed its trial. The promotion is recorded before the old generation is deleted.
    fn promote(&self, place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        let Slot::OnTrial {
            candidate,
            serving: Some(serving),
            trial: Trial::Passed,
        } = slot
        else {
            return None;
        };
        let by = candidate.generation;
        let mut decision = self.delete(&[serving], DeleteReason::Retired { by });
        decision
            .rollout_record
            .slots
            .entry(place.clone())
            .or_default()
            .serving = Some(by);
        Some(decision)
    }

    /// Starts a stopped workload that should be running.
    fn start_stopped(&self, _place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        match slot {
            Slot::Stopped { workload, served } => {
                Some(self.after_exit_code(workload, self.start(workload, *served)))
            }
            Slot::OnTrial {
                candidate,
                trial: Trial::Running { .. },
                ..
            } => self.restart_candidate(candidate),
            _ => None,
        }
    }

    /// Creates a workload at an empty place. No serving workload is at risk, so this doesn't wait for other trials.
    fn create_missing(&self, place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        if !matches!(slot, Slot::Missing) {
            return None;
        }
        let mut decision = self.create(place, None);
        // The workload that served at this place is deleted or on an Offline member. Clear `serving` in the rollout
        // record. Otherwise the old workload would displace the new one when the Offline member returns.
        if !decision.steps.is_empty() {
            // Don't insert a missing place into the record: the place's first workload would then skip generation 0.
            if let Some(slot) = decision.rollout_record.slots.get_mut(place) {
                slot.serving = None;
            }
        }
        Some(decision)
    }

    /// Waits for running trials, Incus operations and members that don't answer, before any serving workload is
    /// changed.
    fn wait(&self) -> Option<Decision> {
        self.slots
            .iter()
            .filter_map(|(_, slot)| match slot {
                Slot::OnTrial {
                    candidate,
                    trial: Trial::Running { healthy_by },
                    ..
                } => Some(self.next_check_in(candidate, *healthy_by)),
                Slot::Unknown(_) | Slot::Pending | Slot::Reloading { .. } => Some(PROBE_INTERVAL),
                _ => None,
            })
            .min()
            .map(|wait| Decision {
                next: Next::Wait(wait),
                ..self.no_steps()
            })
    }

    /// Returns how long to wait for a candidate. The wait ends at its next check, at the end of its trial, or at its
    /// deadline.
    fn next_check_in(&self, candidate: &Workload, healthy_by: Moment) -> Duration {
        let trial_time = self.trial_time(candidate);
        let healthy = self.probe(candidate) == Some(&Probe::Healthy);
        // Count from the end of this pass's health checks, which can be much later than `self.now`.
        let now = self.checked_at();
        let sustained_in = match candidate.healthy_since {
            Some(since) if healthy && !self.has_stale_stamp(candidate) => {
                let healthy_for = now.since(since);
                trial_time.saturating_sub(healthy_for)
            }
            // The candidate counts as healthy only from this pass on, so its whole trial remains.
            _ if healthy => trial_time,
            // Most programs answer within a second of their start, so the pause doubles from a short one.
            None if self.probe(candidate).is_some() => {
                now.since(self.trial_start(candidate)).max(FIRST_PAUSE)
            }
            _ => PROBE_INTERVAL,
        };
        PROBE_INTERVAL.min(sustained_in).min(healthy_by.since(now))
    }

    /// Upgrades stopped workloads before running ones. That risks no traffic, and the new spec may fix them.
    fn upgrade_stopped(&self, place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        let is_down = matches!(slot, Slot::Outdated(workload) if slot::is_down(workload));
        is_down.then(|| self.upgrade(place, slot)).flatten()
    }

    /// Creates the next generation at an outdated place. An exclusive app first prepares its volumes, then stops the
    /// old workload, and creates the new one in a later pass.
    fn upgrade(&self, place: &Place, slot: &Slot<'a>) -> Option<Decision> {
        let Slot::Outdated(serving) = slot else {
            return None;
        };
        if let Some(decision) = self.upgrade_kept(serving) {
            return Some(decision);
        }
        let in_place = match self.relocation(serving) {
            Some(relocation) => self.migrate_machine(serving, relocation),
            None if self.rollout_record.must_restart(serving)
                || self.is_apart_from_volumes(serving) =>
            {
                None
            }
            None => self.begin_reload(serving).or_else(|| self.resize(serving)),
        };
        if in_place.is_some() {
            return in_place;
        }
        let mut decision = if self.is_exclusive() && !slot::is_down(serving) {
            match self
                .free_name(place)
                .map_err(Next::Conflict)
                .and_then(|_| self.prepare_volumes(place, Some(serving)))
            {
                Ok(preparation) => preparation.unwrap_or_else(|| self.stop(serving)),
                Err(next) => Decision {
                    next,
                    ..self.no_steps()
                },
            }
        } else {
            self.create(place, Some(serving))
        };
        // The old workload was stopped for a successor that can't be created now, so restart it.
        let is_blocked = matches!(decision.next, Next::NoMember(_) | Next::Conflict(_));
        if self.is_exclusive() && is_blocked && self.can_start(serving) {
            return Some(self.start(serving, serving.healthy_since.is_some()));
        }
        if !decision.steps.is_empty() {
            decision
                .rollout_record
                .slots
                .entry(place.clone())
                .or_default()
                .serving = Some(serving.generation);
        }
        Some(decision)
    }

    /// Fails the rollout if an exclusive workload is on an offline member, where it can't be replaced. With that
    /// replica already down, the rollout must not stop a second replica to upgrade it.
    fn fail_if_unreachable(&self) -> Option<Decision> {
        let lost = self.slots.iter().filter_map(|(_, slot)| match slot {
            Slot::Unreachable(workload) => Some((*workload).clone()),
            _ => None,
        });
        let lost: Vec<Workload> = lost.collect();
        (!lost.is_empty()).then(|| Decision {
            next: Next::OutOfReach(lost),
            ..self.no_steps()
        })
    }

    /// Ends the rollout successfully, and clears earlier failures from the record.
    fn converged(&self) -> Decision {
        let mut decision = Decision {
            next: Next::Converged,
            ..self.no_steps()
        };
        decision.rollout_record.clear_failures();
        decision.rollout_record.relocations.clear();
        decision
    }

    /// Returns the steps that stamp newly healthy candidates, and clear the stamps of unhealthy ones.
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
                    // The clock was set back, so the stamp is in the future. Stamp again, or `min_healthy_time` would
                    // only start counting once the clock has caught up.
                    (Probe::Healthy, Some(since)) if since > self.now => Some(stamp(name)),
                    // The workload has restarted or gone unchecked since its health stamp, so write a new stamp.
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
        let mut steps = self.autostart_steps(&workload.place, Some(&workload.name));
        steps.extend(self.detach_steps(&workload.place, Some(&workload.name)));
        if served {
            steps.push(Step::ClearHealthy {
                name: workload.name.clone(),
                description: workload.description.clone(),
            });
        }
        // Upload files only to a workload of the current spec. An older workload already has its own files.
        let with_files =
            self.is_up_to_date(workload) && !(self.only_repairs() && workload.ever_started);
        let mut volumes = self.volumes_to_attach(&workload.place, workload.member.as_deref());
        volumes.retain(|_| with_files);
        steps.push(Step::Start {
            place: workload.place.clone(),
            generation: workload.generation,
            name: workload.name.clone(),
            with_files,
            volumes,
            with_released: workload.released,
        });
        let mut decision = self.with_steps(steps);
        decision.rollout_record.record_workload(workload);
        if served {
            // Record the workload as serving. Otherwise a failed start would get it deleted as a failed candidate.
            let slot = decision.rollout_record.slots.entry(workload.place.clone());
            slot.or_default().serving = Some(workload.generation);
        }
        decision
    }

    fn stop(&self, workload: &Workload) -> Decision {
        self.with_steps(vec![Step::Stop {
            place: workload.place.clone(),
            generation: workload.generation,
            name: workload.name.clone(),
            grace: grace_period(self.spec, self.observation, workload),
        }])
    }

    fn delete(&self, workloads: &[&Workload], reason: DeleteReason) -> Decision {
        // A failed stateless candidate is killed at once. An exclusive one gets its grace period, because its
        // predecessor will reuse its data.
        let grace = |workload| match reason {
            DeleteReason::Failed if !self.is_exclusive() => Grace::NONE,
            _ => grace_period(self.spec, self.observation, workload),
        };
        let steps = workloads
            .iter()
            .map(|workload| Step::delete(workload, reason, grace(workload)))
            .collect();
        let mut decision = self.with_steps(steps);
        for workload in workloads {
            decision.rollout_record.mark_pending_delete(workload);
        }
        decision
    }

    /// Returns a decision with these steps, and a refreshed rollout record that lists them.
    fn with_steps(&self, steps: Vec<Step>) -> Decision {
        let mut rollout_record = self.synced_record();
        rollout_record.decided = steps.iter().map(ToString::to_string).collect();
        Decision {
            rollout_record,
            steps,
            next: Next::Again,
        }
    }

    /// Returns the rollout record, synced with the observation. Keeps the entry of a workload that Incus doesn't list
    /// yet, if the result of its create request is unknown.
    fn synced_record(&self) -> RolloutRecord {
        let mut rollout_record = recorded(self.rollout_record, self.observation);
        for (place, slot) in &mut rollout_record.slots {
            if let Some(stored) = self.unconfirmed_create(place)
                && !slot.workloads.contains(stored)
            {
                slot.workloads.push(stored.clone());
            }
        }
        rollout_record
    }

    fn no_steps(&self) -> Decision {
        Decision {
            rollout_record: self.rollout_record.clone(),
            steps: Vec::new(),
            next: Next::Again,
        }
    }
}

/// Records the start of each new trial. Records a candidate as serving if it has passed and has no predecessor.
pub(super) fn with_trials<'a>(
    rollout_record: &'a RolloutRecord,
    slots: &[(Place, Slot<'_>)],
    now: Moment,
) -> Cow<'a, RolloutRecord> {
    let mut next = Cow::Borrowed(rollout_record);
    for (place, slot) in slots {
        let Slot::OnTrial {
            candidate,
            serving,
            trial,
        } = slot
        else {
            continue;
        };
        // If the trial's recorded start is in the future, the clock was set back. Restart the trial, so that its
        // deadline isn't too far away.
        let began_at = rollout_record.trial_since(place, candidate.generation);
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

/// Syncs the rollout record with the observation: drops deleted workloads and adds unrecorded ones. This also rebuilds
/// a lost record.
pub(super) fn recorded(rollout_record: &RolloutRecord, observation: &Observation) -> RolloutRecord {
    let mut next = rollout_record.clone();
    let names: BTreeSet<&str> = observation
        .workloads
        .iter()
        .map(|workload| workload.name.as_str())
        .chain(observation.copied.iter().map(String::as_str))
        .collect();
    for slot in next.slots.values_mut() {
        slot.workloads.retain(|stored| {
            names.contains(stored.name.as_str()) || observation.pending.contains(&stored.name)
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
