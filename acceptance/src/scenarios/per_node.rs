//! Tests per-node apps while members join, are evacuated, and leave.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::joins::{MemberConfig, Site};
use super::{App, expect_serving};
use crate::lab::{Incus, Lab, VERSION_1, VERSION_2};
use crate::observer::{Observer, Workload};
use crate::process::wait_until;
use crate::scenario::{Context, Need, Scenario, Tier};
use crate::watch::watch;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_new_member_gets_the_per_node_apps",
        proves: "A joining member gets its per-node workloads before its create returns, even if the app changes in \
                 the same apply. They are deleted when it leaves. A workload that can't be created causes a warning.",
        group: "per-node",
        needs: &[Need::Incus7],
        seconds: 55,
        tier: Tier::Scenarios,
        run: joins,
    },
    Scenario {
        name: "machines_roll_side_by_side",
        proves: "A new image rolls out on all machines in parallel, and every machine always has a running workload. \
                 The plan names the machines. A taken name on one machine fails the apply before it creates anything.",
        group: "per-node",
        needs: &[],
        seconds: 30,
        tier: Tier::Test,
        run: side_by_side,
    },
    Scenario {
        name: "per_node_workloads_wait_for_an_evacuated_member",
        proves: "An evacuation stops the member's per-node workload without moving it, and the plan stays empty. An \
                 update skips that member, and reaches it after the restore.",
        group: "per-node",
        needs: &[Need::Incus7],
        seconds: 50,
        tier: Tier::Scenarios,
        run: evacuated,
    },
];

/// Checks that exactly these machines each run one workload, which serves `image`.
fn expect_on(
    observer: &Observer,
    app: &str,
    machines: &[&str],
    image: &str,
) -> Result<Vec<Workload>> {
    let workloads = observer.workloads(app)?;
    let on: Vec<&str> = workloads.iter().map(|one| one.location.as_str()).collect();
    ensure!(
        on == machines,
        "{app} is not on {machines:?}: {workloads:#?}"
    );
    let version = image.rsplit('/').next().unwrap_or(image);
    for workload in &workloads {
        ensure!(
            workload.is_running() && workload.machine == workload.location,
            "{} should run on its machine: {workload:#?}",
            workload.name
        );
        let name = format!("{app}-{}-g{}", workload.machine, workload.generation);
        ensure!(workload.name == name, "{} is not {name}", workload.name);
        let answer = observer.http_get(&workload.name, "/version")?;
        ensure!(answer == version, "{} answers {answer}", workload.name);
    }
    Ok(workloads)
}

fn joins(context: &Context) -> Result<()> {
    let site = Site::with_spare_machine(context, "arrives", 3, Incus::V7)?;
    let observer = site.observer();
    let (three, four) = (["m1", "m2", "m3"], ["m1", "m2", "m3", "m4"]);
    let app = |image| App::per_node("every", image);
    let declare =
        |members: &[MemberConfig], image| site.declare_beside(&three, members, &app(image).hcl());
    let fourth = || [MemberConfig::join("m4")];
    declare(&[], VERSION_1)?;
    site.workspace.expect_changes()?;
    let planned = site.workspace.planned_change("homelab_app.every")?;
    ensure!(
        planned["after_unknown"]["rollout_steps"] == true,
        "the steps should be unknown until the provider has read the members: {planned}"
    );
    site.workspace.apply()?.succeeded()?;
    let first = expect_on(&observer, "every", &three, VERSION_1)?;
    site.workspace.expect_empty_plan()?;

    declare(&fourth(), VERSION_1)?;
    site.workspace
        .expect_changes()?
        .says("1 to add, 0 to change, 0 to destroy")?;
    site.workspace
        .apply()?
        .succeeded()?
        .says_not("is not on member")?;
    let all = expect_on(&observer, "every", &four, VERSION_1)?;
    ensure!(
        all[..3] == first[..],
        "the workloads of other members changed: {all:#?}"
    );
    site.workspace.expect_empty_plan()?;

    // The member's per-node workload doesn't block its removal.
    declare(&[], VERSION_1)?;
    site.workspace.apply()?.succeeded()?;
    site.expect_members(site.lab.first(), &three)?;
    ensure!(
        expect_on(&observer, "every", &three, VERSION_1)? == first,
        "the workloads of other members changed"
    );
    site.workspace.expect_empty_plan()?;

    // If a joining member's workload can't be created, the apply only warns. The next plan shows the app as changed.
    let open = || {
        let left = site.lab.member("m4")?;
        // Incus restarts on a member that was removed, so wait until it answers.
        let alone = || {
            let cluster = left.observer().get("/1.0/cluster");
            Ok(cluster.is_ok_and(|cluster| cluster["enabled"] == false))
        };
        wait_until("m4 is a standalone server", Duration::from_secs(90), alone)?;
        left.open_to(&site.operator)
    };
    observer.create_empty("every-m4-g1", "")?;
    open()?;
    declare(&fourth(), VERSION_1)?;
    site.workspace
        .apply_succeeds_with("App every is not on member m4 yet")?
        .says("every-m4-g1")?;
    site.workspace.expect_changes()?;
    observer.delete("every-m4-g1")?;
    site.workspace.apply()?.succeeded()?;
    expect_on(&observer, "every", &four, VERSION_1)?;
    site.workspace.expect_empty_plan()?;
    declare(&[], VERSION_1)?;
    site.workspace.apply()?.succeeded()?;

    // The member rejoins in the same apply that updates the app.
    open()?;
    declare(&fourth(), VERSION_2)?;
    site.workspace
        .apply()?
        .succeeded()?
        .says_not("is not on member")?;
    let new = expect_on(&observer, "every", &four, VERSION_2)?;
    ensure!(
        new.iter().all(|workload| workload.generation > 0),
        "a generation went down: {new:#?}"
    );
    site.workspace.expect_empty_plan()?;
    leaves_evacuated(&site)?;
    site.down()
}

/// Checks that removing a member moves its ordinary replicas and deletes its per-node workload.
fn leaves_evacuated(site: &Site) -> Result<()> {
    let (three, observer) = (["m1", "m2", "m3"], site.observer());
    let apps = [
        App::per_node("every", VERSION_2).hcl(),
        App::new("roam", 4, VERSION_2).hcl(),
    ];
    let apps = apps.concat();
    let fourth = MemberConfig::join("m4").with("on_destroy = { evacuate = true }");
    site.declare_beside(&three, &[fourth], &apps)?;
    site.workspace.apply()?.succeeded()?;
    let roams = || expect_serving(&observer, "roam", 4, VERSION_2);
    ensure!(
        roams()?.iter().any(|one| one.location == "m4"),
        "m4 has no replica of roam"
    );
    site.declare_beside(&three, &[], &apps)?;
    site.workspace.apply()?.succeeded()?;
    site.expect_members(site.lab.first(), &three)?;
    roams()?;
    expect_on(&observer, "every", &three, VERSION_2)?;
    site.workspace.expect_empty_plan().map(drop)
}

fn side_by_side(context: &Context) -> Result<()> {
    let lab = context.cluster()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "per-node-roll", "validate-each")?;
    let all = ["m1", "m2", "m3"];
    let hcl = |image| {
        let app = App {
            min_healthy_time: "6s",
            ..App::per_node("each", image)
        };
        app.hcl()
    };
    observer.create_empty("each-m2-g0", "")?;
    workspace.main(&hcl(VERSION_1))?;
    workspace
        .apply_fails_with("each-m2-g0")?
        .says("was not made by this provider")?;
    let made = observer.workloads("each")?;
    ensure!(made.is_empty(), "a refused app has workloads: {made:#?}");
    observer.delete("each-m2-g0")?;
    workspace.apply()?.succeeded()?;
    expect_on(&observer, "each", &all, VERSION_1)?;
    workspace.expect_empty_plan()?;

    workspace.main(&hcl(VERSION_2))?;
    workspace.expect_changes()?;
    let planned = workspace.planned_change("homelab_app.each")?["after"]["rollout_steps"].take();
    let steps: Vec<&str> = planned
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|step| step.as_str())
        .collect();
    for machine in all {
        let step = format!("machine {machine}: create generation 1 from {VERSION_2}");
        ensure!(steps.contains(&step.as_str()), "no {step:?} in {steps:#?}");
    }
    let (apply, seen) = watch(&observer, "each", || workspace.apply())?;
    apply.succeeded()?;
    seen.expect_served(3, Duration::from_secs(6))?;
    // Three old and three new workloads at once prove a parallel upgrade. A serial upgrade would peak at four.
    seen.expect_most(6)?;
    expect_on(&observer, "each", &all, VERSION_2)?;
    workspace.destroy_after_empty_plan()?;
    ensure!(observer.workloads("each")?.is_empty(), "workloads remain");
    Ok(())
}

fn evacuated(context: &Context) -> Result<()> {
    let lab = Lab::up_with("evacuated", 3, Incus::V7)?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "per-node-evacuated", "homelab")?;
    let hcl = |image| App::per_node("stay", image).hcl();
    let tell = |action: &str| {
        let path = "/1.0/cluster/members/m3/state";
        observer.request_and_wait("POST", path, Some(&json!({ "action": action })))
    };
    workspace.deploy(&hcl(VERSION_1))?;
    let before = expect_on(&observer, "stay", &["m1", "m2", "m3"], VERSION_1)?;
    tell("evacuate")?;
    let stays = || -> Result<Vec<Workload>> {
        let workloads = observer.workloads("stay")?;
        let on_m3: Vec<&Workload> = workloads.iter().filter(|one| one.machine == "m3").collect();
        ensure!(
            matches!(on_m3.as_slice(), [one] if one.location == "m3" && one.status == "Stopped" && one.generation == 0),
            "expected one stopped workload of generation 0 on m3: {on_m3:#?}"
        );
        Ok(workloads)
    };
    stays()?;
    workspace.expect_empty_plan()?;
    workspace.apply()?.succeeded()?;
    stays()?;

    workspace.deploy(&hcl(VERSION_2))?;
    let rolled = stays()?;
    let others = rolled.iter().filter(|one| one.machine != "m3");
    ensure!(
        rolled.len() == 3
            && others.clone().count() == 2
            && others
                .clone()
                .all(|one| one.image == VERSION_2 && one.is_running()),
        "{rolled:#?}"
    );
    workspace.expect_empty_plan()?;

    tell("restore")?;
    let back = || Ok(observer.workloads("stay")?.iter().all(Workload::is_running));
    wait_until("everything runs again", Duration::from_secs(90), back)?;
    let restored = observer.workloads("stay")?;
    let same = restored.iter().find(|one| one.machine == "m3");
    let same = same.context("m3 has no workload")?;
    ensure!(same.name == before[2].name, "{same:#?}");
    // The workload on `m3` missed the upgrade while `m3` was evacuated, so this apply upgrades it.
    workspace.apply_changes()?;
    expect_on(&observer, "stay", &["m1", "m2", "m3"], VERSION_2)?;
    workspace.expect_empty_plan()?;
    lab.down()
}
