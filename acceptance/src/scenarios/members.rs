//! Tests apps while a member is dead. Each scenario starts its own cluster.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::{App, endpoint, expect_serving, provider};
use crate::lab::{Lab, VERSION_1, VERSION_2};
use crate::process::wait_until;
use crate::scenario::{Context, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_dead_member_is_a_warning_and_other_apps_go_on",
        proves: "With one of three members dead, a plan warns about it and other apps still roll out. Its stateless \
                 replica is recreated elsewhere, and the old one is deleted when the member returns.",
        group: "members",
        needs: &[],
        seconds: 70,
        tier: Tier::Scenarios,
        run: dead_member,
    },
    Scenario {
        name: "the_next_endpoint_serves_when_the_contacted_member_is_dead",
        proves: "With three endpoints and the first member dead, plans and applies go through another one.",
        group: "members",
        needs: &[],
        seconds: 60,
        tier: Tier::Scenarios,
        run: next_endpoint,
    },
];

fn dead_member(context: &Context) -> Result<()> {
    let lab = Lab::up("dead", 3)?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "members-dead", "homelab")?;
    let hcl = |image| {
        format!(
            "{}{}",
            App::new("wide", 3, VERSION_1).hcl(),
            App::new("other", 1, image).hcl()
        )
    };
    workspace.deploy(&hcl(VERSION_1))?;
    let before = expect_serving(&observer, "wide", 3, VERSION_1)?;
    let lost = before
        .iter()
        .find(|workload| workload.location == "m3")
        .context("m3 has no replica of the app")?;

    let dead = lab.member("m3")?;
    dead.power_off()?;
    let plan = workspace.plan()?.did_not_fail()?;
    plan.says("Warning")?.says("m3")?;

    dead.wait_listed(&observer, "Offline")?;
    workspace.main(&hcl(VERSION_2))?;
    workspace.expect_changes()?.says("m3")?;
    workspace.apply()?.succeeded()?;
    expect_serving(&observer, "other", 1, VERSION_2)?;
    let moved = expect_serving(&observer, "wide", 3, VERSION_1)?;
    ensure!(
        moved.iter().all(|workload| workload.location != "m3"),
        "{moved:#?}"
    );
    for kept in before.iter().filter(|workload| workload.location != "m3") {
        ensure!(
            moved.contains(kept),
            "a living replica was touched: {before:#?} {moved:#?}"
        );
    }

    dead.start()?;
    dead.wait_listed(&observer, "Online")?;
    // Incus lists a restarted member as Online before that member answers requests, so wait for an answer too.
    let answers = "the returned member answers for its workload";
    wait_until(answers, Duration::from_secs(90), || {
        let state = observer.instance_state(&lost.name);
        let mut workloads = observer.workloads("wide")?.into_iter();
        Ok(state.is_ok() && workloads.any(|workload| workload.name == lost.name))
    })?;
    workspace.apply()?.succeeded()?;
    let after = expect_serving(&observer, "wide", 3, VERSION_1)?;
    ensure!(
        after == moved,
        "the replacement should stay and the old one go: {after:#?}"
    );
    workspace.expect_empty_plan()?.says_not("m3")?;
    lab.down()
}

fn next_endpoint(context: &Context) -> Result<()> {
    let lab = Lab::up("next", 3)?;
    let workspace = context.workspace("members-next")?;
    let endpoints: Vec<String> = lab
        .members()
        .iter()
        .map(|member| endpoint(&member.socket()))
        .collect();
    let block = provider(&endpoints, "homelab");
    workspace.deploy(&format!("{block}{}", App::new("early", 3, VERSION_1).hcl()))?;

    lab.first().power_off()?;
    workspace.plan()?.did_not_fail()?;
    let through = lab.member("m2")?.observer();
    lab.first().wait_listed(&through, "Offline")?;
    // A new leader may list live members as Offline until their next heartbeat.
    for living in ["m2", "m3"] {
        lab.member(living)?.wait_listed(&through, "Online")?;
    }
    workspace.deploy(&format!(
        "{block}{}{}",
        App::new("early", 3, VERSION_1).hcl(),
        App::new("late", 1, VERSION_1).hcl()
    ))?;
    expect_serving(&through, "late", 1, VERSION_1)?;
    expect_serving(&through, "early", 3, VERSION_1)?;
    workspace.expect_empty_plan()?.says("m1")?;
    lab.down()
}
