//! What a rollout of the agent must leave alone.
//!
//! The agent takes the same steps as an apply, but no person has asked for them. So it changes what the rollout sees: a place
//! that it must not touch looks finished, and a member is lost only after it has failed.

use std::collections::{BTreeMap, BTreeSet};

use crate::app::observation::{MemberStatus, Observation, Status, Workload};
use crate::app::spec::AppSpec;
use crate::app::spec::place::Place;
use crate::store::rollout_record::{RolloutRecord, StopCause};
use crate::store::{AppRecord, Progress};

/// How far a process goes with an app.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Scope {
    /// It makes the app as the highest revision declares.
    #[default]
    Declared,
    /// It starts stopped workloads and creates lost ones, from the last declaration that succeeded. It replaces none.
    Repairs,
}

impl Scope {
    /// The declaration and the record from which a process continues.
    pub fn of(self, record: &AppRecord) -> Option<(&AppSpec, RolloutRecord)> {
        let spec = match self {
            Scope::Declared => record.spec()?,
            Scope::Repairs => record.last_good()?,
        };
        let mut work = record.work.clone();
        work.revision = record.revision();
        // This is another attempt. An interrupted rollout keeps its failures, and goes back.
        if matches!(record.progress(), Progress::Done | Progress::Failed(_)) {
            work.slots.values_mut().for_each(|slot| slot.failed = None);
        }
        Some((spec, work))
    }
}

/// What the last pass allows for one app.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Limits {
    /// The members that have failed.
    pub failed: BTreeSet<String>,
    /// The members on which nothing is changed.
    pub closed: BTreeSet<String>,
    /// The stopped workloads that may start, each with the start that has ended.
    pub may_start: BTreeMap<String, String>,
}

impl Limits {
    /// Users wait if an app has an address and no running replica. Its Offline members then count as failed at once.
    pub(crate) fn hurry(&mut self, spec: &AppSpec, seen: &Observation) {
        let with = |status| {
            seen.workloads
                .iter()
                .filter(move |one| one.status == status)
        };
        if spec.address().is_some() && with(Status::Running).next().is_none() {
            self.failed
                .extend(with(Status::Lost).filter_map(|one| one.member.clone()));
        }
    }

    /// Changes what a rollout sees.
    pub fn apply(
        &self,
        scope: Scope,
        spec: &AppSpec,
        work: &RolloutRecord,
        seen: &mut Observation,
    ) {
        for member in seen
            .members
            .iter_mut()
            .filter(|member| self.closed.contains(&member.name))
        {
            if member.status == MemberStatus::Online {
                member.status = MemberStatus::Other;
            }
        }
        for workload in &mut seen.workloads {
            if workload.status == Status::Lost && !is_on(workload, &self.failed) {
                workload.status = Status::Unknown;
            }
        }
        let mut live: BTreeMap<&Place, Vec<&Workload>> = BTreeMap::new();
        for workload in seen.workloads.iter().filter(|one| one.status.is_live()) {
            live.entry(&workload.place).or_default().push(workload);
        }
        let is_disputed = !seen.disputes.is_empty();
        let is_left_alone = |place: &Place| match live.get(place).map_or(&[][..], Vec::as_slice) {
            [] => is_disputed,
            here @ [older @ .., newest] => {
                let is_unfinished =
                    !older.is_empty() && !work.serves(newest) && !work.is_pending_delete(newest);
                let is_replaced = older.iter().any(|one| one.spec != newest.spec);
                let is_down = here.iter().all(|one| one.status != Status::Running);
                let waits = |one: &&Workload| place.machine().is_none() && is_on(one, &self.closed);
                here.iter().any(waits)
                    || is_down && here.iter().any(|one| self.keeps_off(one, work, seen))
                    || scope == Scope::Repairs && is_unfinished && is_replaced
                    || scope == Scope::Declared && is_disputed && newest.spec != spec.hash()
            }
        };
        seen.left_alone = seen.places(spec.replicas).filter(is_left_alone).collect();
        if scope == Scope::Repairs {
            seen.only_repairs = true;
            let hash = spec.hash();
            seen.workloads
                .iter_mut()
                .for_each(|one| one.spec.clone_from(&hash));
        }
    }

    /// Whether a workload is stopped and the agent may not start it.
    fn keeps_off(&self, workload: &Workload, work: &RolloutRecord, seen: &Observation) -> bool {
        seen.unfinished.contains(&workload.name)
            && workload.ever_started
            && !work.is_pending_delete(workload)
            && work
                .stop_of(workload)
                .is_none_or(|stop| stop.by != StopCause::Rollout)
            && self.may_start.get(&workload.name) != Some(&workload.started_at)
    }
}

fn is_on(workload: &Workload, members: &BTreeSet<String>) -> bool {
    workload
        .member
        .as_ref()
        .is_some_and(|member| members.contains(member))
}
