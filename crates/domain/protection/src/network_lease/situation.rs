//! Extracts from one read of the cluster what a member's agent needs to hold the network lease of each unit (an app or
//! a stack). The *hook* is a start hook that makes the member drop a workload's packets unless it has a lease.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::job::record::Stage;
use domain_fleet::moves::Phase;
use domain_fleet::observation::{Observation, Status, Workload};
use domain_fleet::store::network_lease::{
    BootId, Cards, HolderRecord, LeaseId, LeaseMember, Voters,
};
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;

use super::{Hearing, Node, outlook};
use crate::{duty, failover};

/// The lease-related state of one unit, from one member's point of view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Situation {
    pub unit: Unit,
    pub member: String,
    /// The revision number of `record`; 0 without one.
    pub epoch: u64,
    pub record: Option<HolderRecord>,
    /// Whether the member has the unit's live data, and no failover is taking it away.
    pub may_claim: bool,
    /// Whether a failover has left workloads of the unit on this member.
    pub is_abandoned: bool,
    /// Whether the workloads should have the hook.
    pub needs_guard: bool,
    /// The workloads on this member that have the hook.
    pub guarded: Cards,
    /// The workloads on this member that lack the hook, and can get it now.
    pub unguarded: BTreeSet<String>,
    /// The voters to list in the holder record, which allows an automatic failover. Empty while no failover is
    /// possible.
    pub voters: Voters,
}

impl Situation {
    pub(super) fn record(&self, id: LeaseId, boot: BootId, voters: Voters) -> HolderRecord {
        HolderRecord {
            id,
            member: self.member.clone(),
            boot,
            voters,
            fenced: false,
            workloads: self.guarded.clone(),
            unknown: self
                .record
                .iter()
                .flat_map(|last| last.unknown.clone())
                .collect(),
        }
    }
}

/// The state that an agent knows without asking Incus.
#[derive(Debug, Clone, Copy)]
pub struct LocalState<'a> {
    pub member: &'a str,
    pub boot: BootId,
    pub hearing: &'a Hearing,
    /// Whether the kernel has the nftables table that enforces the leases.
    pub has_table: bool,
    /// Whether the agent has given up on the table for now.
    pub has_problem: bool,
    pub unguardable: &'a BTreeMap<String, String>,
}

impl LocalState<'_> {
    /// Returns what the member's agent publishes.
    pub fn state(&self, view: &FleetView<'_>, node: &Node, problem: Option<String>) -> LeaseMember {
        let voters = outlook::voters(view).0;
        let is_heard = |name: &String| {
            name == self.member
                || voters
                    .get(name)
                    .is_some_and(|boot| self.hearing.mutual.contains(boot))
        };
        let members = view.members.iter().map(|member| member.name.clone());
        LeaseMember {
            boot: Some(self.boot),
            problem,
            is_guarding: node.is_guarding(),
            closed: node.closed(),
            unguardable: self.unguardable.clone(),
            unheard: members.filter(|name| !is_heard(name)).collect(),
        }
    }
}

/// Returns the situation of each unit that has a record, or needs one.
pub fn situations(view: &FleetView<'_>, local: &LocalState<'_>) -> Vec<Situation> {
    let mut units = view.fleet.protected_units();
    units.retain(|unit| view.fleet.needs_network_lease(unit));
    units.extend(view.fleet.holders.keys().cloned());
    units.retain(|unit| duty::is_own(view, unit) && view.fleet.unreadable_of(unit).is_none());
    let situation = |unit| situation(view, local, unit);
    units.into_iter().map(situation).collect()
}

/// Returns the workloads of `unit` on `member`, each with its app.
pub(super) fn workloads_on<'a>(
    view: &'a FleetView<'_>,
    unit: &Unit,
    member: &str,
) -> Vec<(&'a str, &'a Observation, &'a Workload)> {
    let mut found = Vec::new();
    for app in unit.apps(view.fleet) {
        // Skip an app that has joined a stack. It still has records from when it was a unit of its own.
        if view.fleet.unit_of(&app) == *unit
            && let Some((app, observation)) = view.apps.get_key_value(app.as_str())
        {
            let here = observation.workloads.iter();
            let here = here.filter(|one| one.member.as_deref() == Some(member));
            found.extend(here.map(|one| (*app, observation, one)));
        }
    }
    found
}

fn situation(view: &FleetView<'_>, local: &LocalState<'_>, unit: Unit) -> Situation {
    let (fleet, member) = (view.fleet, local.member);
    let (epoch, record) = fleet.holders.get(&unit).cloned().unzip();
    let (mut guarded, mut unguarded, mut is_covered) = (Cards::new(), BTreeSet::new(), true);
    for (app, seen, workload) in workloads_on(view, &unit, member) {
        let (name, hooked) = (&workload.name, seen.guarded.get(&workload.name));
        guarded.extend(hooked.map(|macs| (name.clone(), macs.clone())));
        is_covered &= !local.unguardable.contains_key(name);
        // Don't add the hook to a stopped workload during a rollout, because the rollout changes its devices.
        let is_settled = workload.status == Status::Running
            || workload.status == Status::Stopped && !fleet.is_changing(app);
        let cards = seen.nics.get(name).map(|nics| nics.hwaddrs());
        if hooked != cards && workload.ever_started && is_settled && local.has_table {
            unguarded.insert(name.clone());
        }
    }
    for (job, run) in fleet.job_containers(&unit) {
        let found = view.jobs.get(job).zip(run.workload(view, job));
        let Some((seen, workload)) = found.filter(|(_, one)| one.member.as_deref() == Some(member))
        else {
            continue;
        };
        let (name, hooked) = (&workload.name, seen.guarded.get(&workload.name));
        guarded.extend(hooked.map(|macs| (name.clone(), macs.clone())));
        // A job's container gets its guard before it starts, but only after it is fully created.
        if matches!(run.stage, Stage::Guarding | Stage::Running)
            && hooked.is_none()
            && local.has_table
        {
            unguarded.insert(name.clone());
        }
    }
    let is_abandoned = fleet
        .data_of(&unit)
        .is_some_and(|data| data.stale.iter().any(|stale| stale.member == member));
    let is_failing_over = fleet.moves.get(&unit).is_some_and(|(_, moving)| {
        moving.abandons()
            && moving.copy.from == member
            && !matches!(moving.phase, Phase::RollingBack | Phase::CleaningUp)
    });
    let is_home = failover::home(view, &unit) == Some(member) && !is_abandoned;
    let needs_guard = fleet.needs_network_lease(&unit) && !local.has_problem;
    let is_needed =
        needs_guard || !guarded.is_empty() || record.as_ref().is_some_and(HolderRecord::is_armed);
    let voters = outlook::voters(view);
    let is_other = |boot: &BootId| *boot != local.boot && local.hearing.mutual.contains(boot);
    let may_arm = needs_guard
        && is_home
        && is_covered
        && !guarded.is_empty()
        && voters.0.get(member) == Some(&local.boot)
        && voters.has_majority(is_other)
        && outlook::check_possible(view, &unit, member).is_ok();
    Situation {
        member: member.to_owned(),
        epoch: epoch.unwrap_or_default(),
        record,
        may_claim: is_home && is_needed && !is_failing_over,
        is_abandoned,
        needs_guard,
        guarded,
        unguarded,
        voters: if may_arm { voters } else { Voters::default() },
        unit,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_record_of_a_holder_keeps_unknown_fields() {
        let mut situation = Situation {
            unit: Unit::App("db".to_owned()),
            member: "m1".to_owned(),
            epoch: 0,
            record: None,
            may_claim: true,
            is_abandoned: false,
            needs_guard: true,
            guarded: Cards::new(),
            unguarded: BTreeSet::new(),
            voters: Voters::default(),
        };
        let next = |now: &Situation| now.record(LeaseId(1), BootId(2), Voters::default());
        let mut first = next(&situation);
        first.unknown.insert("later".to_owned(), 1.into());
        situation.record = Some(first.clone());
        assert_eq!(next(&situation), first);
    }
}
