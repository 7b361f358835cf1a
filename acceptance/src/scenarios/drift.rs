//! Tests drift: workloads that were stopped or deleted by hand, and workload names that other instances have taken.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::{App, expect_serving};
use crate::lab::{POOL, VERSION_1, VERSION_2};
use crate::observer::{APP_KEY, GENERATION_KEY};
use crate::scenario::{Context, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_workload_deleted_by_hand_comes_back",
        proves: "The plan shows a deleted workload, and the apply recreates it without touching the other replica.",
        group: "drift",
        needs: &[],
        seconds: 10,
        tier: Tier::Test,
        run: deleted,
    },
    Scenario {
        name: "a_workload_stopped_by_hand_is_started",
        proves: "The plan shows a stopped workload, and the apply starts it instead of recreating it.",
        group: "drift",
        needs: &[],
        seconds: 10,
        tier: Tier::Scenarios,
        run: stopped,
    },
    Scenario {
        name: "a_name_taken_by_something_else_is_left_alone",
        proves: "If another instance has the name of a new workload, the apply fails and leaves it unchanged. The \
                 error names the app that owns it, if any. The serving workload keeps running.",
        group: "drift",
        needs: &[],
        seconds: 9,
        tier: Tier::Test,
        run: name_taken,
    },
];

fn deleted(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "drift-deleted", "validate-lost")?;
    let app = App::new("lost", 2, VERSION_1);
    workspace.deploy(&app.hcl())?;
    let before = expect_serving(&observer, "lost", 2, VERSION_1)?;
    observer.delete(&before[1].name)?;
    workspace.apply_changes()?;
    let after = expect_serving(&observer, "lost", 2, VERSION_1)?;
    ensure!(
        after.contains(&before[0]),
        "the sibling was touched: {before:#?} {after:#?}"
    );
    workspace.expect_empty_plan()?;
    for workload in &after {
        observer.delete(&workload.name)?;
    }
    workspace.apply_changes()?;
    expect_serving(&observer, "lost", 2, VERSION_1)?;
    workspace.destroy()?.succeeded().map(drop)
}

fn stopped(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "drift-stopped", "validate-halted")?;
    let app = App::new("halted", 2, VERSION_1);
    workspace.deploy(&app.hcl())?;
    let before = expect_serving(&observer, "halted", 2, VERSION_1)?;
    observer.stop(&before[0].name)?;
    workspace.apply_changes()?;
    let after = expect_serving(&observer, "halted", 2, VERSION_1)?;
    let names = |workloads: &[crate::observer::Workload]| -> Vec<String> {
        workloads
            .iter()
            .map(|workload| workload.name.clone())
            .collect()
    };
    ensure!(
        names(&before) == names(&after),
        "the workload was recreated: {before:#?} {after:#?}"
    );
    workspace.destroy_after_empty_plan()
}

fn name_taken(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "drift-taken", "validate-taken")?;
    let hcl = |image| App::new("taken", 1, image).hcl();
    let squat = |name: &str, config: Value| {
        let squatter = json!({
            "name": name, "type": "container", "source": { "type": "none" }, "config": config,
            "devices": { "root": { "type": "disk", "path": "/", "pool": POOL } },
        });
        observer.post("/1.0/instances", &squatter)?;
        observer.instance(name)
    };
    let before = squat("taken-g0", json!({ "user.note": "somebody else's" }))?;
    workspace.main(&hcl(VERSION_1))?;
    workspace
        .apply_fails_with("taken-g0")?
        .says("was not made by this provider")?;
    ensure!(
        observer.get("/1.0/instances/taken-g0")? == before,
        "somebody else's instance was changed"
    );
    observer.delete("taken-g0")?;
    workspace.apply()?.succeeded()?;
    let serving = expect_serving(&observer, "taken", 1, VERSION_1)?;
    let before = squat("taken-g1", json!({ APP_KEY: "shop", GENERATION_KEY: "1" }))?;
    workspace.main(&hcl(VERSION_2))?;
    workspace
        .apply_fails_with("taken-g1")?
        .says("carries the keys of app \"shop\"")?;
    ensure!(
        observer.get("/1.0/instances/taken-g1")? == before,
        "another app's instance was changed"
    );
    ensure!(
        expect_serving(&observer, "taken", 1, VERSION_1)? == serving,
        "the serving workload was changed"
    );
    observer.delete("taken-g1")?;
    workspace.apply()?.succeeded()?;
    expect_serving(&observer, "taken", 1, VERSION_2)?;
    workspace.destroy()?.succeeded().map(drop)
}
