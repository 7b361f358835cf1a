//! Tests drift: workloads that were stopped or deleted by hand, and workload names that other instances have taken.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::{App, exec_in, expect_serving, provider_for};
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
    Scenario {
        name: "an_edit_in_incus_is_repaired_without_a_loss",
        proves: "A drift check of an untouched app, stack and job ends with 0. The plan shows an edited variable and a \
                 detached volume. The apply repairs both, and keeps what the app has written without its volume.",
        group: "drift",
        needs: &[],
        seconds: 10,
        tier: Tier::Test,
        run: edited,
    },
    Scenario {
        name: "a_file_that_the_app_edits_outlasts_a_change",
        proves: "The next generation gets the edited file. The apply refuses new content for it, until \
                 `start_without` has its path. A destroy keeps the edit.",
        group: "drift",
        needs: &[],
        seconds: 8,
        tier: Tier::Test,
        run: edited_file,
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

fn edited(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "drift-edited", "validate-edited")?;
    let app = App {
        min_healthy_time: "0s",
        more: r#"
  workload   = { environment = { TZ = "UTC" } }
  volumes    = { data = { path = "/data" } }
  on_destroy = { delete_volumes = true }
"#
        .to_owned(),
        ..App::new("edited", 1, VERSION_1)
    };
    let others = r#"
resource "homelab_stack" "shop" {
  name = "edited-shop"
}
resource "homelab_job" "check" {
  name = "edited-check"
  exec = { app = homelab_app.edited.name, command = ["true"] }
}
"#;
    workspace.deploy(&(app.exclusive_hcl() + others))?;
    workspace
        .run(&["plan", "-refresh-only", "-detailed-exitcode"])?
        .succeeded()?;

    observer.set_instance_keys("edited-g0", &json!({ "environment.TZ": "CET" }))?;
    workspace.expect_changes()?.says("environment.TZ")?;
    workspace.apply_to_empty_plan()?;
    exec_in(&observer, "edited-g1", "test $TZ = UTC")?;
    ensure!(
        !observer.exists("/1.0/instances/edited-g0")?,
        "a rescue without a reason"
    );

    let mut instance = observer.instance("edited-g1")?;
    let devices = instance["devices"].as_object_mut();
    devices.and_then(|devices| devices.remove("data"));
    observer.request_and_wait("PUT", "/1.0/instances/edited-g1", Some(&instance))?;
    exec_in(
        &observer,
        "edited-g1",
        "mkdir -p /data && echo paid >/data/order",
    )?;
    workspace.expect_changes()?.says("device data")?;
    workspace.apply_to_empty_plan()?;
    exec_in(&observer, "edited-g2", "grep -q ' /data ' /proc/mounts")?;
    let order = observer.read_file("edited-g1", "/data/order")?;
    ensure!(order == "paid\n", "the rescue has {order:?}");
    observer.delete("edited-g1")?;
    workspace.destroy_after_empty_plan()
}

fn edited_file(context: &Context) -> Result<()> {
    const PATH: &str = "/etc/settings";
    let lab = context.single()?;
    let observer = lab.observer();
    let block = provider_for(&lab, "validate-panel").replace(super::NOT_STRICT, "");
    let workspace = context.workspace("drift-file")?.with_provider_block(block);
    let hcl = |level: &str, theme: &str, consent: &str| {
        let more = format!(
            r#"
  workload      = {{ environment = {{ LEVEL = "{level}" }} }}
  files         = {{ "{PATH}" = {{ content = "{theme}" }} }}
  root_disk     = {{ keep = false }}
  start_without = [{consent}]
"#
        );
        let app = App::new("panel", 1, VERSION_1);
        App {
            min_healthy_time: "0s",
            more,
            ..app
        }
        .exclusive_hcl()
    };
    let expect = |theme: &str| {
        let found = observer.read_file(&observer.only_workload("panel")?.name, PATH)?;
        ensure!(found == theme, "the file has {found:?}, and not {theme:?}");
        Ok(())
    };
    workspace.deploy(&hcl("info", "light", ""))?;
    exec_in(&observer, "panel-g0", &format!("printf dark >{PATH}"))?;
    workspace.deploy(&hcl("debug", "light", ""))?;
    expect("dark")?;
    workspace.main(&hcl("debug", "blue", ""))?;
    workspace.apply_fails_with("loses its own edits")?;
    expect("dark")?;
    workspace.deploy(&hcl("debug", "blue", &format!("{PATH:?}")))?;
    expect("blue")?;
    let last = observer.only_workload("panel")?.name;
    exec_in(&observer, &last, &format!("printf green >{PATH}"))?;
    workspace.expect_empty_plan()?;
    workspace.destroy()?.succeeded()?;
    ensure!(
        observer.read_file(&last, PATH)? == "green",
        "the destroy has lost the edit"
    );
    observer.remove(&format!("/1.0/instances/{last}"))
}
