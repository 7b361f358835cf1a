//! Restricts what a rollout may do. `tofu apply` is unrestricted. The agent acts without a person's approval, so the
//! agent leaves some replicas unchanged, and waits longer than an apply before replacing a workload.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::{Observation, Status, Workload};
use domain_fleet::store::rollout_record::{RolloutRecord, StopCause};
use domain_fleet::store::{AppRecord, Progress};
use domain_spec::app::AppSpec;
use domain_spec::app::place::Place;

use super::Inputs;

#[derive(Debug, Clone, Copy)]
pub enum Policy<'a> {
    Unrestricted,
    Agent { scope: Scope, limits: &'a Limits },
}

impl<'a> Policy<'a> {
    /// Whether the rollout must change nothing on this member.
    pub(super) fn is_closed(self, member: &str) -> bool {
        matches!(self, Self::Agent { limits, .. } if limits.closed.contains(member))
    }

    /// Returns the evidence that the member of a workload is off, as a sentence.
    pub(super) fn evidence(self, workload: &Workload) -> Option<&'a str> {
        match self {
            Self::Unrestricted => None,
            Self::Agent { limits, .. } => limits
                .fenced
                .get(workload.member.as_ref()?)
                .map(String::as_str),
        }
    }

    /// Whether the rollout may replace a workload whose member doesn't answer.
    pub(super) fn may_replace(self, workload: &Workload) -> bool {
        match self {
            Self::Unrestricted => true,
            Self::Agent { limits, .. } => is_on(workload, &limits.failed),
        }
    }
}

/// The kind of changes that a process may make to an app.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Scope {
    /// Rolls out the latest revision.
    #[default]
    Declared,
    /// Only starts stopped workloads and recreates lost ones, from the last spec that succeeded. Upgrades no workload.
    Repairs,
}

impl Scope {
    /// Returns the spec and the rollout record from which a process with this scope continues.
    pub fn of(self, record: &AppRecord) -> Option<(&AppSpec, RolloutRecord)> {
        let spec = match self {
            Scope::Declared => record.spec()?,
            Scope::Repairs => record.last_good()?,
        };
        let mut rollout_record = record.current_record();
        // If the last rollout has ended, this is a new attempt, so clear the failures. An interrupted rollout keeps its
        // failures, so that it finishes its rollback.
        if matches!(record.progress(), Progress::Done | Progress::Failed(_)) {
            rollout_record
                .slots
                .values_mut()
                .for_each(|slot| slot.failed = None);
        }
        Some((spec, rollout_record))
    }
}

/// The limits that the agent's last pass has set for one app.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Limits {
    /// The members that count as failed. The agent may replace their workloads.
    pub failed: BTreeSet<String>,
    /// The failed members that are known to be off, each with the evidence.
    pub fenced: BTreeMap<String, String>,
    /// The members on which the agent must change nothing.
    pub closed: BTreeSet<String>,
    /// The stopped workloads that the agent may start, as a map from name to `started_at`. An entry is valid only while
    /// the workload's `started_at` still has that value.
    pub may_start: BTreeMap<String, String>,
}

impl Limits {
    /// Starts a failover at once if the app has a `service.address` and no running replica, because clients get no
    /// answer. To do so, adds the offline members that host the app's workloads to `failed`.
    pub fn fail_over_if_unserved(&mut self, spec: &AppSpec, observation: &Observation) {
        let with = |status| {
            observation
                .workloads
                .iter()
                .filter(move |one| one.status == status)
        };
        if spec.address().is_some() && with(Status::Running).next().is_none() {
            self.failed
                .extend(with(Status::Lost).filter_map(|one| one.member.clone()));
        }
    }

    /// Whether a workload is stopped and the agent may not start it.
    fn must_stay_stopped(&self, workload: &Workload, inputs: &Inputs<'_>) -> bool {
        let rollout_record = inputs.rollout_record;
        // A recovered workload starts at once if it was running when its member failed.
        let is_recovered = inputs.memory.steps.migrated.contains(&workload.name)
            && inputs.observation.missed_autostart.contains(&workload.name);
        // A start that fails to mount a share still changes `started_at`. Let the rollout continue, so that it reports
        // the cause.
        let has_tried =
            inputs.spec.has_shares() && inputs.memory.steps.has_failed_start(&workload.name);
        !is_recovered
            && !has_tried
            && !rollout_record.is_stopped
            && inputs.was_found_stopped(workload)
            && workload.ever_started
            && !rollout_record.is_pending_delete(workload)
            && rollout_record
                .stop_of(workload)
                .is_none_or(|stop| stop.by != StopCause::Rollout)
            && self.may_start.get(&workload.name) != Some(&workload.started_at)
    }
}

/// Returns the places that the rollout must not change.
pub fn skipped_places(inputs: &Inputs<'_>) -> BTreeSet<Place> {
    let Policy::Agent { scope, limits } = inputs.policy else {
        return BTreeSet::new();
    };
    let (observation, rollout_record) = (inputs.observation, inputs.rollout_record);
    let mut live: BTreeMap<&Place, Vec<&Workload>> = BTreeMap::new();
    for workload in observation
        .workloads
        .iter()
        .filter(|one| one.status.is_reachable())
    {
        live.entry(&workload.place).or_default().push(workload);
    }
    let is_disputed = !observation.disputes.is_empty();
    let is_skipped = |place: &Place| match live.get(place).map_or(&[][..], Vec::as_slice) {
        [] => is_disputed,
        here @ [older @ .., newest] => {
            let is_unfinished = !older.is_empty()
                && !rollout_record.serves(newest)
                && !rollout_record.is_pending_delete(newest);
            let is_upgrade = older.iter().any(|one| one.spec != newest.spec);
            let is_down = here.iter().all(|one| one.status != Status::Running);
            let is_on_closed =
                |one: &&Workload| place.machine().is_none() && is_on(one, &limits.closed);
            here.iter().any(is_on_closed)
                || is_down && here.iter().any(|one| limits.must_stay_stopped(one, inputs))
                || scope == Scope::Repairs && is_unfinished && is_upgrade
                || scope == Scope::Declared && is_disputed && !inputs.is_up_to_date(newest)
        }
    };
    observation
        .places(inputs.spec.replicas)
        .filter(is_skipped)
        .collect()
}

fn is_on(workload: &Workload, members: &BTreeSet<String>) -> bool {
    workload
        .member
        .as_ref()
        .is_some_and(|member| members.contains(member))
}
