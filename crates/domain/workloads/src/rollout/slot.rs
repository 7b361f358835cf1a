//! Classifies the workloads at each place (one replica of an app) into one state, the [`Slot`]. The state can be
//! derived from Incus alone, so a rollout can resume after its record is lost.

mod trial;

use std::collections::BTreeMap;

use domain_fleet::observation::{Probe, Status, Workload};
use domain_fleet::store::rollout_record::FailureRecord;
use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, Strategy};
use domain_spec::value::moment::Moment;

use super::Inputs;
use super::policy::skipped_places;
use super::resize::has_small_volume;

/// The failure reason for a workload that exited.
const ENDED: &str = "it ended by itself";

/// The failure reason for a candidate that passed its health check, but didn't answer on a port of the app's `service`.
const UNREACHABLE: &str =
    "it did not answer on a port of `service` on which the previous generation answered";

/// The state of one place.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Slot<'a> {
    /// One workload of the current spec serves, and no other generation exists.
    Converged,
    /// The rollout must not change this place: Incus is evacuating or restoring its workload, its machine is not
    /// online, or the agent's policy skips it.
    Skipped,
    /// The place can't be classified, because this workload's member doesn't answer.
    Unknown(&'a Workload),
    /// The place has no workload, or only one on an Offline member.
    Missing,
    /// Workloads to delete. Each is marked for deletion, has been replaced, or is neither the newest nor serving.
    Leftovers(Vec<&'a Workload>),
    /// A workload that should run is stopped.
    Stopped {
        workload: &'a Workload,
        /// Whether the workload has served before. If so, the rollout clears its health stamp before the start.
        served: bool,
    },
    /// The serving workload needs a restart. Either it is a hung virtual machine, or it still lacks the volumes or
    /// addresses that a rollout detached for the next generation, or the network of another app. The `Start` step
    /// attaches them again.
    Hung(&'a Workload),
    /// A workload of the current spec is on trial.
    OnTrial {
        candidate: &'a Workload,
        /// The previous generation, which serves until the promotion.
        serving: Option<&'a Workload>,
        trial: Trial,
    },
    /// The workload has files that were changed in place, and are neither kept nor reverted yet.
    Reloading {
        workload: &'a Workload,
        /// `None` if another process began the reload.
        trial: Option<Trial>,
    },
    /// The app keeps its root disk, but the workload isn't marked as kept yet.
    Unclaimed(&'a Workload),
    /// The workload's settings were edited in place and must be reverted, because they have failed or are no longer
    /// declared.
    Reverting(&'a Workload),
    /// The candidate was created from an earlier spec.
    StaleCandidate(&'a Workload),
    /// The only workload was created from an earlier spec, or has a volume that is too small.
    Outdated(&'a Workload),
    /// The rollout must wait until Incus starts the workload. Incus is either finishing a create that an interrupted
    /// process requested, or moving an exclusive app's workload to another member.
    Pending,
    /// The old generation of an exclusive app runs next to the candidate, and must stop.
    OldStillRunning(&'a Workload),
    /// The rollout of the current revision has failed at this place, and is not retried.
    Failed {
        failure: &'a FailureRecord,
        /// The workload that served before the failure.
        serving: Option<&'a Workload>,
    },
    /// The workload may still be running on its offline member, so it can't be replaced.
    Unreachable(&'a Workload),
}

/// The state of a candidate's trial.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trial {
    /// The candidate has not been healthy for long enough yet.
    Running {
        /// The trial's deadline.
        healthy_by: Moment,
    },
    /// The candidate has been healthy for long enough, without a break.
    Passed,
    /// The candidate exited, could not be started, or missed its deadline.
    Failed(String),
}

/// Returns the slot of every declared place, in time linear in the number of workloads.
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
                Slot::Skipped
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
        let only = here.first().copied().filter(|_| here.len() == 1);
        let slot = self.classify(place, here);
        if let Some(first) = only
            .filter(|_| !is_moving)
            .and_then(|one| self.slot_of_disk(one, &slot))
        {
            return first;
        }
        match slot {
            slot @ (Slot::Converged | Slot::Skipped) => slot,
            slot if self.rollout_record.is_stopped => match slot {
                // An exclusive app needs a workload even while it is stopped, because the workload shows which member
                // has its data.
                Slot::Missing | Slot::Failed { serving: None, .. } if self.is_exclusive() => slot,
                Slot::Leftovers(_) | Slot::Pending | Slot::Unreachable(_) => slot,
                _ => Slot::Converged,
            },
            // Incus will start the workload after moving it. An exclusive app must not run a second workload.
            _ if is_moving && self.is_exclusive() => Slot::Pending,
            slot => slot,
        }
    }

    fn classify(&self, place: &Place, here: Vec<&'a Workload>) -> Slot<'a> {
        // A per-node place waits until its machine is online.
        if place
            .machine()
            .is_some_and(|machine| !self.is_open(machine))
        {
            return Slot::Skipped;
        }
        if self.is_pending(place, &here) {
            return Slot::Pending;
        }
        if let Some(slot) = self.reloading(&here) {
            return slot;
        }
        let unknown = here
            .iter()
            .find(|one| !one.status.is_reachable() && !self.is_lost(one));
        let unknown = unknown.copied();
        let lost = here.iter().find(|one| self.is_lost(one)).copied();
        let mut live = here;
        live.retain(|workload| workload.status.is_reachable());
        let pending_delete = self.take_pending_deletes(&mut live);
        if !pending_delete.is_empty() {
            return Slot::Leftovers(pending_delete);
        }
        let Some((newest, older)) = live.split_last() else {
            return self.classify_empty(place, unknown, lost);
        };
        let Some(serving) = self.serving(place, older) else {
            return self.classify_single(place, newest, unknown, lost);
        };
        if older.len() > 1 {
            let is_kept = |workload: &&&Workload| workload.name == serving.name;
            return Slot::Leftovers(older.iter().filter(|one| !is_kept(one)).copied().collect());
        }
        if self.is_up_to_date(newest) {
            return self.classify_up_to_date(newest, Some(serving));
        }
        // Restart `serving` if it matches the spec but is stopped, and the outdated `newest` was never healthy.
        if !self.is_exclusive()
            && self.is_up_to_date(serving)
            && self.should_restart(serving, newest)
        {
            return Slot::Stopped {
                workload: serving,
                served: true,
            };
        }
        if self.has_taken_over(place, newest, serving) {
            Slot::Leftovers(vec![serving])
        } else {
            Slot::StaleCandidate(newest)
        }
    }

    /// Takes the workloads that are marked for deletion out of `live`, and returns those that can be deleted now. A
    /// stateless app keeps a marked workload that still serves, until another workload has passed its trial.
    fn take_pending_deletes(&self, live: &mut Vec<&'a Workload>) -> Vec<&'a Workload> {
        // Fast path: hardly any place has a marked workload.
        if !live
            .iter()
            .any(|workload| self.rollout_record.is_pending_delete(workload))
        {
            return Vec::new();
        }
        let (mut pending_delete, rest): (Vec<_>, Vec<_>) = live
            .iter()
            .partition(|workload| self.rollout_record.is_pending_delete(workload));
        *live = rest;
        let serves = |workload: &Workload| is_running(workload) && workload.healthy_since.is_some();
        let proven = |workload: &&Workload| is_running(workload) && self.has_trial_time(workload);
        // A stateless app keeps its serving workload until a successor passes its trial. An exclusive app can't wait.
        if !self.is_exclusive() && !live.iter().any(proven) {
            pending_delete.retain(|workload| !serves(workload));
        }
        pending_delete
    }

    /// Whether Incus is still creating a recorded workload at this place. Incus lists the instance as stopped as soon
    /// as the member has the image, but refuses to start it until the image is unpacked.
    fn is_pending(&self, place: &Place, here: &[&Workload]) -> bool {
        let slot = self.rollout_record.slots.get(place);
        let mut stored = slot.into_iter().flat_map(|slot| &slot.workloads);
        stored.any(|stored| {
            let has_run = |one: &&Workload| one.name == stored.name && one.ever_started;
            self.observation.pending.contains(&stored.name) && !here.iter().any(has_run)
        })
    }

    /// Whether only one workload of a place may run at a time.
    pub(super) fn is_exclusive(&self) -> bool {
        self.spec.strategy() == Strategy::StopReplace
    }

    /// Classifies a place without a reachable workload. A workload on an Offline member is replaced, unless the app is
    /// exclusive (the workload may still be running) or its stack is still on that member.
    fn classify_empty(
        &self,
        place: &Place,
        unknown: Option<&'a Workload>,
        lost: Option<&'a Workload>,
    ) -> Slot<'a> {
        let failure = self.rollout_record.failed_at(place);
        match (unknown, lost, failure) {
            (Some(unknown), _, _) => Slot::Unknown(unknown),
            (None, Some(lost), _) if self.is_exclusive() || self.is_with_its_stack(lost) => {
                Slot::Unreachable(lost)
            }
            (None, _, Some(failure)) => Slot::Failed {
                failure,
                serving: None,
            },
            (None, _, None) => Slot::Missing,
        }
    }

    /// Classifies a place with exactly one reachable workload. If the place has another workload on a member that
    /// doesn't answer, an upgrade waits, because that other workload may already match the spec.
    fn classify_single(
        &self,
        place: &Place,
        workload: &'a Workload,
        unknown: Option<&'a Workload>,
        lost: Option<&'a Workload>,
    ) -> Slot<'a> {
        // An exclusive workload stays stopped while another generation may be running on an unreachable member.
        let may_run = !(self.is_exclusive() && is_down(workload) && (unknown.or(lost)).is_some());
        match (unknown, lost, self.rollout_record.failed_at(place)) {
            (.., Some(failure)) if self.failed_after_serving(workload) => Slot::Failed {
                failure,
                serving: Some(workload),
            },
            _ if self.is_up_to_date(workload) && may_run => {
                match self.classify_up_to_date(workload, None) {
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
            (None, Some(lost), _) if self.is_exclusive() => Slot::Unreachable(lost),
            (None, _, Some(failure)) => Slot::Failed {
                failure,
                serving: Some(workload),
            },
            (None, _, None) => Slot::Outdated(workload),
        }
    }

    /// Whether the workload served earlier, but has not become healthy again after a restart. The rollout reports the
    /// failure but keeps the workload, which may hold the only copy of some data.
    fn failed_after_serving(&self, workload: &Workload) -> bool {
        self.rollout_record.serves(workload)
            && self.is_up_to_date(workload)
            && !has_min_healthy_time(workload, self.spec, self.now)
    }

    /// Picks the serving workload among the `older` generations. Prefers, in this order: running, recorded as serving,
    /// stamped healthy, newest. For an exclusive app the record comes first, because the serving workload was stopped
    /// on purpose and is needed for a rollback.
    fn serving(&self, place: &Place, older: &[&'a Workload]) -> Option<&'a Workload> {
        let recorded = self.recorded_serving(place);
        older
            .iter()
            .max_by_key(|workload| {
                let named = recorded == Some(workload.generation);
                (
                    self.is_exclusive() && named,
                    is_running(workload),
                    named,
                    workload.healthy_since.is_some(),
                    workload.generation,
                )
            })
            .copied()
    }

    /// Whether to restart `stopped` instead of keeping a `candidate` that was never healthy. The rollout tries the
    /// restart only once, because `stopped` may crash again.
    fn should_restart(&self, stopped: &Workload, candidate: &Workload) -> bool {
        let tried = self.memory.steps.exited.contains(&stopped.name)
            || self.memory.steps.start_error(&stopped.name).is_some();
        stopped.status == Status::Stopped
            && is_running(candidate)
            && candidate.healthy_since.is_none()
            && !tried
    }

    /// Whether to keep the outdated `newest` instead of `serving`. `newest` must run, and one of these must hold:
    /// - The rollout record names `newest` as serving, so `serving` may already be stopping.
    /// - The record names no serving workload, `newest` was healthy for `min_healthy_time`, and `serving` is outdated.
    /// - `newest` has a health stamp and `serving` has none.
    /// - `serving` doesn't run, and the app is not exclusive. An exclusive app stops `serving` on purpose.
    fn has_taken_over(&self, place: &Place, newest: &Workload, serving: &Workload) -> bool {
        let promoted = match self.recorded_serving(place) {
            Some(recorded) => recorded == newest.generation,
            None => {
                has_min_healthy_time(newest, self.spec, self.now) && !self.is_up_to_date(serving)
            }
        };
        let healthier = serving.healthy_since.is_none() && newest.healthy_since.is_some();
        let down = !self.is_exclusive() && !is_running(serving);
        is_running(newest) && (promoted || healthier || down)
    }

    fn recorded_serving(&self, place: &Place) -> Option<u64> {
        self.rollout_record
            .slots
            .get(place)
            .and_then(|slot| slot.serving)
    }

    /// Classifies a place whose newest workload matches the spec.
    fn classify_up_to_date(
        &self,
        candidate: &'a Workload,
        serving: Option<&'a Workload>,
    ) -> Slot<'a> {
        let on_trial = |trial: Trial| Slot::OnTrial {
            candidate,
            serving,
            trial,
        };
        // Ignore start errors of a running workload. A start can fail with "already running" after a create.
        if candidate.status != Status::Running
            && let Some(error) = self.memory.steps.start_error(&candidate.name)
        {
            return on_trial(Trial::Failed(format!("it could not be started: {error}")));
        }
        if serving.is_some() && self.memory.steps.unreachable.contains(&candidate.name) {
            return on_trial(Trial::Failed(UNREACHABLE.to_owned()));
        }
        // A workload whose trial is open in the rollout record isn't proven: checks may have paused since its stamp.
        let alone_and_sustained = serving.is_none()
            && self.has_trial_time(candidate)
            && !self.rollout_record.is_on_trial(candidate)
            && !self.is_edited(candidate);
        if self.memory.steps.exited.contains(&candidate.name) {
            // A short trial is not enough here, or a program that exits after a second would be started for ever.
            let proven =
                alone_and_sustained && has_min_healthy_time(candidate, self.spec, self.now);
            return self.classify_exited(candidate, proven, on_trial);
        }
        if let Some(rival) = serving.filter(|one| self.is_exclusive() && !is_down(one)) {
            return Slot::OldStillRunning(rival);
        }
        match candidate.status {
            // A rollout detached its volumes or addresses, and a user then started it. A restart reattaches them.
            Status::Running if alone_and_sustained && candidate.released => Slot::Hung(candidate),
            Status::Running if self.observation.detached.contains(&candidate.name) => {
                Slot::Hung(candidate)
            }
            Status::Running | Status::Other if alone_and_sustained => Slot::Converged,
            Status::Failed if alone_and_sustained => Slot::Hung(candidate),
            Status::Evacuated | Status::Moving if alone_and_sustained => Slot::Skipped,
            // A candidate stays on trial while Incus moves it, so a slow move can miss the trial's deadline.
            Status::Running
            | Status::Failed
            | Status::Other
            | Status::Evacuated
            | Status::Moving => on_trial(self.trial_of(candidate)),
            Status::Stopped if self.may_be_starting(candidate) => Slot::Stopped {
                workload: candidate,
                served: candidate.healthy_since.is_some(),
            },
            Status::Stopped => on_trial(self.trial_after_exit(candidate)),
            Status::Unknown | Status::Lost => Slot::Unknown(candidate),
        }
    }

    /// Classifies a workload that this process started and later saw stopped.
    ///
    /// `proven` means that the workload has already passed its trial. An unproven workload fails, unless it is due
    /// for a restart. A proven workload that is stopped gets one more start. A proven workload that Incus
    /// lists as running must pass a health check, because it may still be shutting down.
    fn classify_exited(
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
            _ => on_trial(self.trial_after_exit(candidate)),
        }
    }

    fn trial_after_exit(&self, candidate: &Workload) -> Trial {
        match self.next_restart(candidate) {
            Some(_) => self.trial_of(candidate),
            None => Trial::Failed(self.memory.steps.with_exit_code(&candidate.name, ENDED)),
        }
    }

    /// Whether a stopped workload may yet start: it has never run, or another process may be starting it right now.
    fn may_be_starting(&self, workload: &Workload) -> bool {
        !workload.ever_started || self.was_found_stopped(workload)
    }
}

/// Whether the workload is known to be stopped. This is not the opposite of [`is_running`].
pub(super) fn is_down(workload: &Workload) -> bool {
    matches!(workload.status, Status::Stopped | Status::Evacuated)
}

pub(super) fn is_running(workload: &Workload) -> bool {
    workload.status == Status::Running
}

/// Whether the workload's health stamp is at least `min_healthy_time` old.
fn has_min_healthy_time(workload: &Workload, spec: &AppSpec, now: Moment) -> bool {
    workload
        .healthy_since
        .is_some_and(|since| now.since(since) >= spec.health.min_healthy_time)
}
