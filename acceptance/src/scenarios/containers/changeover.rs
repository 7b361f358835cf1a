//! Tests adopted OCI containers. Like the workloads of release 0.2.0, they run under an init that kills the program one
//! second into a stop.

use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::json;

use super::process::{QUICK, SLOW_SAVER, app, site};
use super::{expect_output, only_workload};
use crate::lab::{Incus, POOL};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent};

/// Starts the container of an [`app`] without the provider, and returns its import block. A single server needs no `member`.
fn launch(site: &Site, app: &str, member: &str) -> Result<String> {
    let (name, volume) = (format!("{app}-g0"), format!("{app}-data"));
    let volumes = format!("/1.0/storage-pools/{POOL}/volumes/custom?target={member}");
    // An import adopts no volumes, so this one gets the keys that release 0.2.0 wrote.
    let keys = json!({ "user.homelab-ops.app": app, "user.homelab-ops.project": "default", "user.homelab-ops.volume": "data" });
    site.observer
        .post(&volumes, &json!({ "name": volume, "config": keys }))?;
    let container = json!({
        "name": name, "type": "container",
        "source": { "type": "image", "mode": "pull", "protocol": "oci", "server": "http://10.99.0.254:5000", "alias": "tool:v1" },
        "config": { "oci.entrypoint": "/bin/sh /script" },
        "devices": {
            "root": { "type": "disk", "path": "/", "pool": POOL },
            "data": { "type": "disk", "path": "/data", "pool": POOL, "source": volume },
        },
    });
    site.observer
        .post(&format!("/1.0/instances?target={member}"), &container)?;
    site.workspace.write("script", SLOW_SAVER)?;
    let script = site.workspace.folder().join("script");
    site.incus(&format!("file push {} {name}/script", script.display()))?;
    site.incus(&format!("start {name}"))?;
    Ok(format!(
        "import {{\n  to = homelab_app.{app}\n  id = \"{app}={name}\"\n}}\n"
    ))
}

fn expect_log(site: &Site, app: &str, expected: &str) -> Result<()> {
    let workload = only_workload(&site.observer, app)?;
    expect_output(&site.observer, &workload, "echo $(cat /data/log)", expected)
}

pub(super) fn in_a_rollout(context: &Context) -> Result<()> {
    let (_registry, site) = site(context, "changeover", 1, Incus::V7)?;
    let fleet = |change| app("db", SLOW_SAVER, change, QUICK) + &app("lost", SLOW_SAVER, "", QUICK);
    let imports = launch(&site, "db", "")? + &launch(&site, "lost", "")?;
    site.deploy(&(fleet("") + &imports))?;
    site.workspace
        .expect_empty_plan()?
        .says("App db may get only one second")?
        .says_not("process 1")?;

    site.incus("delete --force lost-g0")?;
    site.deploy(&fleet("environment = { RELEASE = 2 }"))?
        .says("This rollout makes the program of app db process 1")?
        .says_not("app lost process 1")?
        .says_not("was killed")?;
    expect_log(&site, "db", "child stop saved first")?;
    site.workspace
        .expect_empty_plan()?
        .says_not("only one second")?;

    // Incus itself stops them, as at a shutdown of the member.
    site.incus("stop db-g1 lost-g1")?;
    site.workspace.apply()?.succeeded()?;
    expect_log(&site, "db", "child stop saved first stop saved first")?;
    expect_log(&site, "lost", "child child stop saved child")
}

pub(super) fn in_a_move_and_a_reboot(context: &Context) -> Result<()> {
    let (_registry, site) = site(context, "old-init", 3, Incus::Os)?;
    let on = |name, member| {
        let more = format!("{QUICK}\nplacement = {{ member = {member:?}, allow_stop = true }}");
        app(name, SLOW_SAVER, "", &more)
    };
    let imports = launch(&site, "db", "m3")? + &launch(&site, "moved", "m3")?;
    site.deploy(&(on("db", "m3") + &on("moved", "m3") + &imports))?;
    site.deploy(&(on("db", "m3") + &on("moved", "m2") + &quick_agent()))?
        .says_not("process 1")?;
    expect_log(&site, "moved", "child stop saved child")?;

    site.wait_until_settled()?;
    let m3 = site.lab.member("m3")?;
    thread::scope(|scope| {
        let command = scope.spawn(|| site.ctl("reboot m3 --yes"));
        site.until("m3 is to reboot", || {
            Ok(m3.wants_reboot() || command.is_finished())
        })?;
        m3.reboot(Duration::from_secs(3))?;
        command.join().ok().context("the command panicked")?
    })?;
    // The first stop gives the workload its guard.
    expect_log(&site, "db", "child stop saved child stop saved child").with_context(|| site.logs())
}
