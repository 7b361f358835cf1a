//! Renders the status in the OpenMetrics text format.
//!
//! An agent with outdated data reports only its own metrics. So no query has to filter such agents out.

mod gauges;
mod jobs;
mod outcomes;
#[cfg(test)]
mod tests;
mod usage;

use std::collections::BTreeMap;
use std::fmt;

use jiff::Timestamp;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Registry;

use self::gauges::{Gauges, count};
use crate::model::{App, AppState, DataCopy, GitSync, Member, MemberState, RestoreTest, SyncState};
use crate::{AgentStatus, FleetStatus};

pub(crate) fn render(status: &AgentStatus, now: Timestamp) -> Result<String, fmt::Error> {
    let mut registry = Registry::with_prefix("homelab");
    let current = status.current_fleet(now);
    add_agent(&mut registry, status, current.is_some());
    outcomes::add(&mut registry, status.outcomes);
    if let Some(fleet) = current {
        add_fleet(&mut registry, fleet);
        add_members(&mut registry, &fleet.members);
        add_apps(&mut registry, &fleet.apps);
        jobs::add(registry.sub_registry_with_prefix("job"), &fleet.jobs);
        add_syncs(&mut registry, &fleet.syncs);
        let newer = status.newer_images.iter();
        registry.register(
            "app_has_newer_image",
            "1 for each app that has a newer image",
            Gauges::from_iter(newer.map(|one| ([("app", one.app.clone())], 1))),
        );
        usage::add(&mut registry, &status.usage);
        add_copies(
            registry.sub_registry_with_prefix("copy"),
            "standby copy",
            &fleet.copies,
        );
        add_copies(
            registry.sub_registry_with_prefix("backup"),
            "backup",
            &fleet.backups,
        );
        add_restore_tests(
            registry.sub_registry_with_prefix("restore_test"),
            &fleet.restore_tests,
        );
    }
    let mut text = String::new();
    encode(&mut text, &registry)?;
    Ok(text)
}

fn add_agent(registry: &mut Registry, status: &AgentStatus, is_current: bool) {
    let labels = [
        ("agent", status.agent.clone()),
        ("member", status.member.clone().unwrap_or_default()),
        ("version", status.version.clone()),
    ];
    registry.register("agent", "The agent that answers", Info::new(labels));
    registry.register(
        "agent_up_to_date",
        "Whether this agent has current data of the fleet",
        flag(is_current),
    );
    registry.register(
        "agent_acting",
        "Whether this agent changes apps",
        flag(is_current && status.is_acting),
    );
    registry.register(
        "agent_passes",
        "Complete passes of this agent",
        ConstCounter::new(status.passes),
    );
    registry.register(
        "agent_failed_passes",
        "Passes that could not read the cluster",
        ConstCounter::new(status.failed_passes),
    );
    if let Some(fleet) = &status.fleet {
        registry.register(
            "agent_last_read_timestamp_seconds",
            "The time of the last complete pass",
            ConstGauge::new(fleet.read_at.as_second()),
        );
    }
}

fn add_fleet(registry: &mut Registry, fleet: &FleetStatus) {
    registry.register(
        "fleet_has_acting_agent",
        "Whether any agent acts",
        flag(fleet.acting_agent.is_some()),
    );
    registry.register(
        "fleet_problems",
        "Problems in the status",
        ConstGauge::new(count(fleet.problems.len())),
    );
    registry.register(
        "fleet_changes",
        "Running rollouts, moves, restores and reboots",
        ConstGauge::new(count(fleet.changes.len())),
    );
    let joins = fleet.joins.iter().map(|join| {
        (
            [
                ("member", join.member.clone()),
                ("state", join.state.clone()),
            ],
            1,
        )
    });
    registry.register(
        "join_state",
        "The state of a machine that has not joined yet",
        Gauges::from_iter(joins),
    );
    let mut latest = BTreeMap::new();
    for event in &fleet.history {
        latest
            .entry(event.keyword())
            .or_insert(event.time.as_second());
    }
    let latest = latest
        .into_iter()
        .map(|(kind, time)| ([("kind", kind)], time));
    registry.register(
        "last_event_timestamp_seconds",
        "The time of the latest event of a kind in the history",
        Gauges::from_iter(latest),
    );
}

fn add_members(registry: &mut Registry, members: &[Member]) {
    let states = members.iter().flat_map(|member| {
        MemberState::ALL.map(|state| {
            (
                [
                    ("member", member.name.clone()),
                    ("state", state.keyword().to_owned()),
                ],
                i64::from(member.state == state),
            )
        })
    });
    registry.register(
        "member_state",
        "1 for the state of a member, and 0 for the others",
        Gauges::from_iter(states),
    );
    let each = |value: fn(&Member) -> i64| {
        Gauges::from_iter(
            members
                .iter()
                .map(|member| ([("member", member.name.clone())], value(member))),
        )
    };
    registry.register(
        "member_fenced",
        "Whether a failed member is known to be off",
        each(|member| member.fenced_by.is_some().into()),
    );
    registry.register(
        "member_waiting_apps",
        "Apps that restart elsewhere only once the member is fenced",
        each(|member| count(member.waiting_apps.len())),
    );
    registry.register(
        "member_workloads",
        "Workloads on a member, without agents",
        each(|member| count(member.workloads)),
    );
}

fn add_apps(registry: &mut Registry, apps: &[App]) {
    let states = apps.iter().flat_map(|app| {
        AppState::ALL.map(|state| {
            (
                [
                    ("app", app.name.clone()),
                    ("state", state.keyword().to_owned()),
                ],
                i64::from(app.state == state),
            )
        })
    });
    registry.register(
        "app_state",
        "1 for the state of an app, and 0 for the others",
        Gauges::from_iter(states),
    );
    let each = |value: fn(&App) -> usize| {
        Gauges::from_iter(
            apps.iter()
                .map(|app| ([("app", app.name.clone())], count(value(app)))),
        )
    };
    registry.register(
        "app_replicas",
        "Declared replicas",
        each(|app| app.replicas),
    );
    registry.register(
        "app_healthy_replicas",
        "Replicas that have a healthy workload",
        each(|app| app.healthy_replicas),
    );
}

fn add_syncs(registry: &mut Registry, syncs: &[GitSync]) {
    let states = syncs.iter().flat_map(|sync| {
        SyncState::ALL.map(|state| {
            let labels = [
                ("name", sync.name.clone()),
                ("state", state.keyword().to_owned()),
            ];
            (labels, i64::from(sync.state == state))
        })
    });
    registry.register(
        "sync_state",
        "1 for the state of a sync, and 0 for the others",
        Gauges::from_iter(states),
    );
}

fn add_copies(registry: &mut Registry, noun: &str, copies: &[DataCopy]) {
    let each = |value: fn(&DataCopy) -> Option<i64>| {
        Gauges::from_iter(
            copies
                .iter()
                .filter_map(|copy| Some(([("object", copy.object.clone())], value(copy)?))),
        )
    };
    registry.register(
        "last_success_timestamp_seconds",
        format!("The time that the last good {noun} shows"),
        each(|copy| copy.last.map(Timestamp::as_second)),
    );
    registry.register(
        "interval_seconds",
        format!("The declared time from one {noun} to the next"),
        each(|copy| copy.every_seconds.try_into().ok()),
    );
    registry.register(
        "overdue",
        format!("Whether the {noun} is overdue"),
        each(|copy| Some(copy.is_overdue.into())),
    );
    registry.register(
        "failed",
        format!("Whether the last {noun} has failed"),
        each(|copy| Some(copy.has_failed.into())),
    );
}

fn add_restore_tests(registry: &mut Registry, tests: &[RestoreTest]) {
    let each = |value: fn(&RestoreTest) -> Option<i64>| {
        Gauges::from_iter(
            tests
                .iter()
                .filter_map(|test| Some(([("object", test.object.clone())], value(test)?))),
        )
    };
    registry.register(
        "last_success_timestamp_seconds",
        "The time of the last restore test that has passed",
        each(|test| test.last_success.map(Timestamp::as_second)),
    );
    registry.register(
        "failed",
        "Whether the last restore test has failed",
        each(|test| Some(test.has_failed.into())),
    );
}

fn flag(value: bool) -> ConstGauge {
    ConstGauge::new(i64::from(value))
}
