//! Tests replicas on several members: sequential rollouts, cluster groups, and a member that dies during a rollout.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::json;

use super::{App, MIN_HEALTHY_TIME, expect_serving};
use crate::lab::{Incus, Lab, VERSION_1, VERSION_2};
use crate::process::wait_until;
use crate::scenario::{Context, Need, Scenario, Tier};
use crate::watch::watch;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "three_replicas_roll_one_at_a_time",
        proves: "A rollout of three replicas has one candidate at a time, and always three healthy workloads.",
        group: "rollout",
        needs: &[],
        seconds: 20,
        tier: Tier::Scenarios,
        run: one_at_a_time,
    },
    Scenario {
        name: "a_group_says_where_replicas_are",
        proves: "Replicas stay in their cluster group, even if other members are empty. Changing the group moves them \
                 in a rollout. An empty group is an error that names it and changes nothing.",
        group: "rollout",
        needs: &[Need::Incus7],
        seconds: 45,
        tier: Tier::Scenarios,
        run: group,
    },
    Scenario {
        name: "a_rollout_survives_the_death_of_a_member",
        proves: "A member dies during a rollout. At most one more apply finishes it on the other members, whose \
                 replicas serve throughout. The dead member's workloads are deleted when it returns.",
        group: "members",
        needs: &[Need::Incus7],
        seconds: 60,
        tier: Tier::Scenarios,
        run: killed,
    },
];

fn one_at_a_time(context: &Context) -> Result<()> {
    let lab = context.cluster()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "replicas-roll", "validate-trio")?;
    let hcl = |image| App::new("trio", 3, image).hcl();
    workspace.deploy(&hcl(VERSION_1))?;
    let old = expect_serving(&observer, "trio", 3, VERSION_1)?;
    workspace.main(&hcl(VERSION_2))?;
    let (apply, seen) = watch(&observer, "trio", || workspace.apply())?;
    apply.succeeded()?;
    ensure!(
        seen.looks() > 20,
        "the watcher took only {} samples",
        seen.looks()
    );
    seen.expect_served(3, MIN_HEALTHY_TIME)?;
    seen.expect_most(4)?;
    let new = expect_serving(&observer, "trio", 3, VERSION_2)?;
    let rolled = |old: &crate::observer::Workload| {
        let same = |new: &&crate::observer::Workload| new.ordinal == old.ordinal;
        new.iter()
            .find(same)
            .is_some_and(|new| new.generation == old.generation + 1)
    };
    ensure!(old.iter().all(rolled), "{old:#?}\n{new:#?}");
    workspace.destroy_after_empty_plan()
}

fn group(context: &Context) -> Result<()> {
    let lab = Lab::up_with("grouped", 3, Incus::V7)?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "replicas-group", "homelab")?;
    for (group, members) in [
        ("fast", vec!["m2", "m3"]),
        ("slow", vec!["m1"]),
        ("none", vec![]),
    ] {
        let body = json!({ "name": group, "members": members });
        observer.post("/1.0/cluster/groups", &body)?;
    }
    let hcl = |replicas, group: &str| {
        let app = App {
            more: format!("  placement = {{ group = \"{group}\" }}\n"),
            ..App::new("bound", replicas, VERSION_1)
        };
        app.hcl()
    };
    let on = |members: &[&str], replicas| -> Result<()> {
        let workloads = expect_serving(&observer, "bound", replicas, VERSION_1)?;
        let is_in = |one: &crate::observer::Workload| members.contains(&one.location.as_str());
        ensure!(
            workloads.iter().all(is_in),
            "not on {members:?}: {workloads:#?}"
        );
        Ok(())
    };
    workspace.deploy(&hcl(4, "fast"))?;
    on(&["m2", "m3"], 4)?;
    workspace.expect_empty_plan()?;
    workspace.main(&hcl(2, "slow"))?;
    workspace.apply_changes()?;
    on(&["m1"], 2)?;
    workspace.expect_empty_plan()?;
    let before = observer.workloads("bound")?;
    workspace.main(&hcl(2, "none"))?;
    workspace.apply_fails_with("in the cluster group none")?;
    ensure!(
        observer.workloads("bound")? == before,
        "a refused change touched something"
    );
    workspace.deploy(&hcl(2, "slow"))?;
    ensure!(
        observer.workloads("bound")? == before,
        "reverting the change replaced the serving workloads"
    );
    workspace.expect_empty_plan()?;
    lab.down()
}

fn killed(context: &Context) -> Result<()> {
    let lab = Lab::up_with("struck", 3, Incus::V7)?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "replicas-killed", "homelab")?;
    let hcl = |image| App::new("hardy", 3, image).hcl();
    workspace.deploy(&hcl(VERSION_1))?;
    expect_serving(&observer, "hardy", 3, VERSION_1)?;
    workspace.main(&hcl(VERSION_2))?;
    let dead = lab.member("m3")?;
    let strike = || {
        let apply = workspace.start_apply()?;
        wait_until("a candidate runs", Duration::from_secs(90), || {
            let workloads = observer.workloads("hardy")?;
            Ok(workloads
                .iter()
                .any(|one| one.image == VERSION_2 && one.is_running()))
        })?;
        dead.power_off()?;
        let apply = apply.wait()?;
        ensure!(apply.code.is_some(), "{}", apply.describe());
        dead.wait_listed(&observer, "Offline")?;
        if apply.code != Some(0) {
            workspace.apply()?.succeeded()?;
        }
        Ok(())
    };
    let ((), seen) = watch(&observer, "hardy", strike)?;
    seen.expect_served(2, MIN_HEALTHY_TIME)?;
    let moved = expect_serving(&observer, "hardy", 3, VERSION_2)?;
    ensure!(moved.iter().all(|one| one.location != "m3"), "{moved:#?}");
    workspace.expect_empty_plan()?;

    dead.start()?;
    dead.wait_listed(&observer, "Online")?;
    let answers = "the returned member answers for its workloads";
    wait_until(answers, Duration::from_secs(90), || {
        let left = observer.workloads("hardy")?;
        let on_it = left.iter().filter(|one| one.location == "m3");
        let state = |name: &str| observer.instance_state(name).is_ok();
        Ok(on_it.clone().count() > 0 && on_it.clone().all(|one| state(&one.name)))
    })?;
    workspace.apply_changes()?;
    let after = expect_serving(&observer, "hardy", 3, VERSION_2)?;
    ensure!(after == moved, "{moved:#?}\n{after:#?}");
    workspace.expect_empty_plan()?;
    lab.down()
}
