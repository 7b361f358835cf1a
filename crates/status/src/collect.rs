//! Builds the status from one read of the cluster.

mod app;
mod runs;
mod sync;

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::data::Activity;
use domain_fleet::observation::{self, MemberStatus};
use domain_fleet::report::Report;
use domain_fleet::report::object::Object;
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_protection::readiness::Readiness;
use domain_protection::recovery;
use domain_protection::report::{last_backup, last_copy, overdue_since, surviving_copy};
use domain_spec::value::moment::Moment;
use jiff::Timestamp;

use crate::model::{
    Change, DataCopy, Event, Failover, Finding, FleetStatus, Job, Join, Member, MemberState,
    RestoreTest,
};

impl FleetStatus {
    /// `summary` is the first sentence of `report`. With `only`, lists only these apps and their data.
    pub fn new(
        view: &FleetView<'_>,
        report: &Report,
        summary: String,
        only: Option<&[&str]>,
    ) -> Self {
        let fleet = view.fleet;
        let is_wanted = |app: &str| only.is_none_or(|only| only.contains(&app));
        let has_wanted =
            |unit: &Unit| only.is_none() || unit.apps(fleet).iter().any(|app| is_wanted(app));
        let with_problems: BTreeSet<&str> = report
            .problems
            .iter()
            .filter_map(|problem| match &problem.object {
                Object::App(name) => Some(name.as_str()),
                _ => None,
            })
            .collect();
        let apps = Vec::from_iter(
            view.apps
                .keys()
                .filter(|name| is_wanted(name))
                .filter_map(|name| app::App::find(view, name)),
        );
        let moves =
            fleet
                .moves
                .iter()
                .filter(|(unit, _)| has_wanted(unit))
                .map(|(unit, (_, record))| Change {
                    object: unit.to_string(),
                    activity: record.activity(),
                    by: record.by.clone(),
                    since: Some(time(record.since)),
                    ..Change::default()
                });
        let reboot = fleet
            .reboot
            .iter()
            .filter(|(_, record)| domain_automation::reboot::is_running(record, view))
            .map(|(_, record)| Change {
                object: Object::Fleet.to_string(),
                activity: domain_automation::reboot::note(record, view).summary,
                by: record.by.clone(),
                since: Some(time(record.since)),
                ..Change::default()
            });
        let units = Vec::from_iter(fleet.protected_units().into_iter().filter(has_wanted));
        let transfers = units.iter().flat_map(|unit| {
            domain_protection::report::activity::transfers(view, unit)
                .into_iter()
                .map(|activity| Change {
                    object: unit.to_string(),
                    activity,
                    by: "the agent".to_owned(),
                    since: None,
                    ..Change::default()
                })
        });
        let mut load: BTreeMap<&str, usize> = BTreeMap::new();
        let agent = fleet.agent().map(|(name, _)| name);
        let workloads = view
            .apps
            .iter()
            .filter(|(name, _)| Some(**name) != agent)
            .flat_map(|(_, observation)| &observation.workloads);
        for member in workloads.filter_map(|one| one.member.as_deref()) {
            *load.entry(member).or_default() += 1;
        }
        let of_stacks = apps
            .iter()
            .filter_map(|app| app.spec.stack.clone())
            .map(Unit::Stack);
        let subjects: BTreeSet<String> = apps
            .iter()
            .map(|app| Unit::App(app.spec.name.clone()))
            .chain(of_stacks)
            .map(|unit| unit.to_string())
            .collect();
        let events = fleet
            .events(None)
            .into_iter()
            .rev()
            .filter(|event| only.is_none() || subjects.contains(&event.subject));
        Self {
            summary,
            restore_tests: units
                .iter()
                .filter_map(|unit| restore_test(view, unit))
                .collect(),
            read_at: time(view.now),
            acting_agent: report.acting.clone(),
            problems: report.problems.iter().map(Finding::from).collect(),
            notes: report.notes.iter().map(Finding::from).collect(),
            members: view
                .members
                .iter()
                .map(|one| member(view, one, load.get(one.name.as_str()).copied().unwrap_or(0)))
                .collect(),
            joins: fleet
                .pending_members()
                .map(|(name, entry)| Join {
                    member: name.clone(),
                    state: entry
                        .current(fleet.joins.get(name))
                        .map_or("pending", |record| &record.state)
                        .to_owned(),
                })
                .collect(),
            apps: apps
                .iter()
                .map(|app| app.status(with_problems.contains(app.spec.name.as_str())))
                .collect(),
            jobs: Job::list(view, only),
            changes: apps
                .iter()
                .filter_map(app::App::rollout)
                .chain(moves)
                .chain(reboot)
                .chain(transfers)
                .collect(),
            copies: units
                .iter()
                .filter_map(|unit| data_copy(view, unit, Activity::Copy))
                .collect(),
            backups: units
                .iter()
                .filter_map(|unit| data_copy(view, unit, Activity::Backup))
                .collect(),
            syncs: fleet
                .syncs
                .iter()
                .filter(|_| only.is_none())
                .map(|(name, record)| sync::status(name, record, view.now))
                .collect(),
            devices: Vec::new(),
            history: events.map(Event::from).collect(),
        }
    }
}

pub(crate) fn time(moment: Moment) -> Timestamp {
    Timestamp::from_millisecond(moment.0).unwrap_or_default()
}

impl From<&domain_fleet::report::Finding> for Finding {
    fn from(finding: &domain_fleet::report::Finding) -> Self {
        Self {
            object: finding.object.to_string(),
            summary: finding.summary.clone(),
            reason: finding.reason.clone(),
            since: finding.since.map(time),
            next_attempt: finding.next_attempt.map(time),
            help: finding.help.clone(),
            is_change: finding.is_change,
        }
    }
}

impl From<&domain_fleet::store::history::Event> for Event {
    fn from(event: &domain_fleet::store::history::Event) -> Self {
        Self {
            time: time(event.at),
            kind: event.kind,
            subject: event.subject.clone(),
            text: event.text.clone(),
            reason: event.reason.clone(),
            by: event.by.clone(),
        }
    }
}

fn member(view: &FleetView<'_>, member: &observation::Member, workloads: usize) -> Member {
    let name = &member.name;
    let state = match member.status {
        MemberStatus::Online => MemberState::Online,
        MemberStatus::Offline if view.fleet.rebooting() == Some(name) => MemberState::Rebooting,
        MemberStatus::Offline => MemberState::Offline,
        MemberStatus::Evacuated => MemberState::Evacuated,
        MemberStatus::Other => MemberState::Unknown,
    };
    Member {
        name: name.clone(),
        state,
        offline_since: view
            .outages
            .get(name)
            .and_then(|heartbeat| heartbeat.parse().ok()),
        fenced_by: recovery::fence(view, name).map(|fence| fence.by.clone()),
        waiting_apps: if state == MemberState::Offline {
            recovery::waiting_apps(view, name)
        } else {
            Vec::new()
        },
        workloads,
    }
}

fn data_copy(view: &FleetView<'_>, unit: &Unit, activity: Activity) -> Option<DataCopy> {
    let fleet = view.fleet;
    let (every, last) = match activity {
        Activity::Copy => (fleet.standby(unit)?.every(), last_copy(fleet, unit)),
        _ => (fleet.backup(unit)?.every(), last_backup(fleet, unit)),
    };
    let shown = match activity {
        Activity::Copy => surviving_copy(fleet, unit),
        _ => last,
    };
    Some(DataCopy {
        object: unit.to_string(),
        every_seconds: every.as_secs(),
        last: shown.map(|point| time(point.at)),
        member: shown
            .map(|point| point.member.clone())
            .filter(|member| !member.is_empty()),
        is_overdue: overdue_since(view, unit, last, every).is_some(),
        has_failed: fleet
            .data_of(unit)
            .is_some_and(|record| record.failures.contains_key(&activity)),
        runs: (fleet.data_of(unit).iter())
            .filter(|_| activity == Activity::Backup)
            .flat_map(|record| record.backup_runs.iter().rev().map(Into::into))
            .collect(),
        failover: (activity == Activity::Copy).then(|| failover(view, unit)),
    })
}

fn failover(view: &FleetView<'_>, unit: &Unit) -> Failover {
    let readiness = Readiness::of(view, unit);
    let standby = view
        .fleet
        .standby(unit)
        .filter(|_| readiness != Readiness::Manual);
    Failover {
        is_automatic: readiness == Readiness::Automatic,
        max_loss_seconds: standby.map(|standby| standby.max_loss().as_secs()),
        obstacle: match readiness {
            Readiness::Blocked(reason) => Some(reason),
            Readiness::Manual | Readiness::Automatic => None,
        },
    }
}

fn restore_test(view: &FleetView<'_>, unit: &Unit) -> Option<RestoreTest> {
    let last = view
        .fleet
        .backup(unit)
        .and(view.fleet.restore_tests.get(unit))?;
    Some(RestoreTest {
        object: unit.to_string(),
        backup: last.backup.clone(),
        at: time(last.at),
        has_failed: last.error.is_some(),
        last_success: last.passed_at.map(time),
    })
}
