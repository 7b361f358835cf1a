//! Cuts the power during the upgrade of exclusive apps whose old workloads Incus would start at a boot.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::json;

use super::super::App;
use crate::lab::{BROKEN, Incus, Lab, VERSION_1, VERSION_2};
use crate::observer::Observer;
use crate::process::wait_until;
use crate::scenario::Context;

const APPS: [&str; 2] = ["always", "missed"];
const VOLUME: &str = "  volumes = { data = { path = \"/www/data\" } }\n";
const AUTOSTART: &str = "  workload = { config = { \"boot.autostart\" = \"true\" } }\n";

fn declare(image: &'static str, min_healthy_time: &'static str) -> String {
    let hcl = |name, more: &str| {
        let app = App {
            min_healthy_time,
            more: format!("{VOLUME}{more}"),
            ..App::new(name, 1, image)
        };
        app.exclusive_hcl()
    };
    hcl("always", AUTOSTART) + &hcl("missed", "")
}

fn wait_for_new_workloads(observer: &Observer) -> Result<()> {
    APPS.into_iter().try_for_each(|app| {
        let what = format!("the new workload of {app} runs");
        wait_until(&what, Duration::from_secs(60), || {
            let mut workloads = observer.workloads(app)?.into_iter();
            Ok(workloads.any(|one| one.is_running() && one.image.contains(VERSION_2)))
        })
    })
}

pub(super) fn starts_one_generation(context: &Context) -> Result<()> {
    let lab = Lab::up_with("boot", 1, Incus::V7)?;
    let observer = lab.observer();
    // A restricted project refuses changes of most volatile keys.
    let mut project = observer.get("/1.0/projects/default")?;
    project["config"]["restricted"] = json!("true");
    project["config"]["restricted.snapshots"] = json!("allow");
    observer.request("PUT", "/1.0/projects/default", Some(&project))?;
    let workspace = context.workspace_on(&lab, "exclusive-boot", "homelab")?;
    workspace.deploy(&declare(VERSION_1, "2s"))?;

    workspace.main(&declare(BROKEN, "2s"))?;
    workspace.apply_fails_with("cannot open /etc/app.conf")?;
    let config = observer.instance("always-g0")?["config"].take();
    ensure!(config["boot.autostart"] == "true", "{config:#}");

    // Incus leaves this key on a workload that has not run since a power cut.
    observer.stop("missed-g0")?;
    let was_running = json!({ "volatile.last_state.power": "RUNNING" });
    observer.set_instance_keys("missed-g0", &was_running)?;

    workspace.main(&declare(VERSION_2, "25s"))?;
    let apply = workspace.start_apply()?;
    wait_for_new_workloads(&observer)?;
    apply.kill()?;
    lab.first().power_off()?;
    lab.first().start()?;
    wait_for_new_workloads(&observer)?;
    for app in APPS {
        let workloads = observer.workloads(app)?;
        let running = workloads.iter().filter(|one| one.is_running()).count();
        ensure!((workloads.len(), running) == (2, 1), "{workloads:#?}");
    }
    lab.down()
}
