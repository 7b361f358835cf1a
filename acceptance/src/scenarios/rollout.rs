//! Tests image changes: blue-green rollouts, rollbacks of broken images, and Ctrl-C.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::{App, MIN_HEALTHY_TIME, expect_serving};
use crate::lab::{BROKEN, VERSION_1, VERSION_2};
use crate::observer::Workload;
use crate::process::wait_until;
use crate::scenario::{Context, Scenario, Tier};
use crate::watch::watch;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_new_image_goes_blue_green",
        proves: "During a rollout of two replicas, each old workload serves until its successor has been healthy for \
                 `min_healthy_time`.",
        group: "rollout",
        needs: &[],
        seconds: 15,
        tier: Tier::Test,
        run: blue_green,
    },
    Scenario {
        name: "a_broken_image_is_rolled_back_and_reported",
        proves: "With a broken image, the apply fails and quotes the candidate's last output, while the old \
                 generation keeps serving, and `ps` shows its image. The next plan is not empty, and restoring the old image converges.",
        group: "rollout",
        needs: &[],
        seconds: 20,
        tier: Tier::Smoke,
        run: broken_reverts,
    },
    Scenario {
        name: "a_broken_first_image_is_an_error_and_the_app_can_be_mended",
        proves: "If an app's first image is broken, the apply fails but keeps the app in the state. A working image \
                 then starts.",
        group: "rollout",
        needs: &[],
        seconds: 15,
        tier: Tier::Scenarios,
        run: broken_first,
    },
    Scenario {
        name: "ctrl_c_ends_at_a_safe_point",
        proves: "Ctrl-C during a rollout ends the apply within 20 s and leaves the old workload running. The next \
                 apply finishes the rollout.",
        group: "rollout",
        needs: &[],
        seconds: 20,
        tier: Tier::Scenarios,
        run: ctrl_c,
    },
    Scenario {
        name: "a_change_of_no_consequence_rolls_nothing",
        proves: "Respelling a duration gives an empty plan, and changing a timeout updates only the state.",
        group: "rollout",
        needs: &[],
        seconds: 8,
        tier: Tier::Test,
        run: no_consequence,
    },
];

fn blue_green(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "rollout-blue-green", "validate-roll")?;
    let hcl = |image, min_healthy_time| {
        let app = App {
            min_healthy_time,
            ..App::new("roll", 2, image)
        };
        app.hcl()
    };
    workspace.deploy(&hcl(VERSION_1, "0s"))?;
    let old = expect_serving(&observer, "roll", 2, VERSION_1)?;
    // A `min_healthy_time` of 6 s is much longer than polling, starting or stopping a workload, even under load.
    workspace.main(&hcl(VERSION_2, "6s"))?;
    workspace.expect_changes()?;
    let planned = workspace.planned_change("homelab_app.roll")?;
    ensure!(
        planned["actions"] == serde_json::json!(["update"]),
        "{}",
        planned["actions"]
    );
    ensure!(
        planned["after"]["rollout_steps"]
            .to_string()
            .contains(VERSION_2),
        "{}",
        planned["after"]["rollout_steps"]
    );
    let (apply, seen) = watch(&observer, "roll", || workspace.apply())?;
    apply.succeeded()?;
    ensure!(
        seen.looks() > 20,
        "the watcher took only {} samples",
        seen.looks()
    );
    seen.expect_served(2, Duration::from_secs(6))?;
    // Replicas roll one at a time, so only one candidate runs beside the two replicas.
    seen.expect_most(3)?;
    let new = expect_serving(&observer, "roll", 2, VERSION_2)?;
    let oldest =
        |workloads: &[Workload]| workloads.iter().map(|workload| workload.generation).max();
    ensure!(
        oldest(&new) > oldest(&old),
        "generations went down: {old:#?} {new:#?}"
    );
    workspace.destroy_after_empty_plan()
}

fn broken_reverts(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "rollout-broken", "validate-revert")?;
    let hcl = |image| App::new("revert", 2, image).hcl();
    workspace.deploy(&hcl(VERSION_1))?;
    let old = expect_serving(&observer, "revert", 2, VERSION_1)?;
    let state = workspace.attributes("homelab_app.revert")?;
    workspace.main(&hcl(BROKEN))?;
    let (apply, seen) = watch(&observer, "revert", || workspace.apply())?;
    apply
        .failed()?
        .says("cannot open /etc/app.conf")?
        .says("revert-")?;
    seen.expect_served(2, MIN_HEALTHY_TIME)?;
    let left = expect_serving(&observer, "revert", 2, VERSION_1)?;
    ensure!(
        left == old,
        "the old generation was touched: {old:#?} {left:#?}"
    );
    let after = workspace.attributes("homelab_app.revert")?;
    ensure!(
        after["image"] == state["image"],
        "the state has the failed image: {}",
        after["image"]
    );
    let (homelabctl, endpoint) = (
        context.programs.homelabctl()?,
        super::endpoint(observer.socket()),
    );
    let list = format!(
        "{} ps --endpoint {endpoint} --fleet-project validate-revert",
        homelabctl.display()
    );
    workspace.shell(&list)?.says(VERSION_1)?.says_not(BROKEN)?;
    workspace.expect_changes()?;
    workspace.deploy(&hcl(VERSION_1))?;
    let back = expect_serving(&observer, "revert", 2, VERSION_1)?;
    ensure!(
        back == old,
        "reverting the image replaced the serving workloads: {old:#?} {back:#?}"
    );
    workspace.expect_empty_plan()?;
    workspace.deploy(&hcl(VERSION_2))?;
    let next = expect_serving(&observer, "revert", 2, VERSION_2)?;
    ensure!(
        next.iter()
            .all(|workload| workload.generation > old[0].generation),
        "{next:#?}"
    );
    workspace.destroy()?.succeeded().map(drop)
}

fn broken_first(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let workspace = context.workspace_on(&lab, "rollout-first", "validate-first")?;
    let hcl = |image| App::new("first", 1, image).hcl();
    workspace.main(&hcl(BROKEN))?;
    workspace.apply_fails_with("cannot open /etc/app.conf")?;
    ensure!(
        workspace.state_of("homelab_app.first")?.is_some(),
        "the failed app is missing from the state, although its entry exists"
    );
    workspace.deploy(&hcl(VERSION_1))?;
    expect_serving(&lab.observer(), "first", 1, VERSION_1)?;
    workspace.destroy_after_empty_plan()
}

fn ctrl_c(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "rollout-ctrl-c", "validate-stop")?;
    let hcl = |image, time| {
        let app = App {
            min_healthy_time: time,
            ..App::new("stop", 1, image)
        };
        app.hcl().replace("\"30s\"", "\"5m\"")
    };
    workspace.deploy(&hcl(VERSION_1, "2s"))?;
    let old = expect_serving(&observer, "stop", 1, VERSION_1)?;
    workspace.main(&hcl(VERSION_2, "3m"))?;
    let apply = workspace.start_apply()?;
    wait_until("the candidate runs", Duration::from_secs(90), || {
        Ok(observer
            .workloads("stop")?
            .iter()
            .filter(|workload| workload.is_running())
            .count()
            == 2)
    })?;
    let interrupted = Instant::now();
    apply.interrupt()?;
    apply.wait()?.failed()?;
    let took = interrupted.elapsed();
    ensure!(
        took < Duration::from_secs(20),
        "the apply ran for {took:?} after Ctrl-C"
    );
    let workloads = observer.workloads("stop")?;
    ensure!(
        workloads.contains(&old[0]),
        "the old generation is gone or changed: {workloads:#?}"
    );
    workspace.expect_changes()?;
    workspace.deploy(&hcl(VERSION_2, "2s"))?;
    expect_serving(&observer, "stop", 1, VERSION_2)?;
    workspace.destroy_after_empty_plan()
}

fn no_consequence(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "rollout-none", "validate-calm")?;
    let mut app = App::new("calm", 1, VERSION_1);
    workspace.deploy(&app.hcl())?;
    let before = expect_serving(&observer, "calm", 1, VERSION_1)?;
    app.min_healthy_time = "2000ms";
    workspace.main(&app.hcl())?;
    workspace.expect_empty_plan()?;
    app.more = "  timeouts = { update = \"7m\" }\n".to_owned();
    workspace.deploy(&app.hcl())?;
    ensure!(
        expect_serving(&observer, "calm", 1, VERSION_1)? == before,
        "a timeout rolled the app"
    );
    let state = workspace.attributes(&app.address())?;
    ensure!(state["timeouts"]["update"] == "7m", "{}", state["timeouts"]);
    workspace.expect_empty_plan()?;
    workspace.destroy()?.succeeded().context("destroying")?;
    Ok(())
}
