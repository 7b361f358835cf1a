//! Tests an exclusive app whose replica and volume are on a member that is powered off.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::super::expect_serving;
use super::{app, write_marker};
use crate::lab::{Lab, VERSION_1, VERSION_2};
use crate::process::wait_until;
use crate::scenario::Context;

pub(super) fn waits(context: &Context) -> Result<()> {
    let lab = Lab::up("away", 3)?.through_first();
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "exclusive-away", "homelab")?;
    let hcl = |image| app("sole", 3, image, "");
    workspace.deploy(&hcl(VERSION_1))?;
    let before = expect_serving(&observer, "sole", 3, VERSION_1)?;
    let there = before.iter().rfind(|workload| workload.location != "m1");
    let there = there.context("all replicas are on m1")?;
    let member = there.location.as_str();
    write_marker(&observer, &there.name, "kept")?;

    let away = lab.member(member)?;
    away.power_off()?;
    away.wait_listed(&observer, "Offline")?;
    workspace.expect_empty_plan()?.says(member)?;
    workspace.main(&hcl(VERSION_2))?;
    workspace
        .apply_fails_with("two copies must never run at once")?
        .says(member)?;
    // The failed apply must not replace the replica on the offline member, or stop any other replica.
    let meanwhile = observer.workloads("sole")?;
    for workload in before.iter().filter(|workload| workload.location != member) {
        ensure!(meanwhile.contains(workload), "{before:#?} {meanwhile:#?}");
    }
    let all = observer.instances("default")?;
    ensure!(all.len() == 3, "{all:#?}");

    away.start()?;
    away.wait_listed(&observer, "Online")?;
    wait_until(
        "the replica on the returned member serves",
        Duration::from_secs(60),
        || Ok(observer.http_get(&there.name, "/data/left").is_ok()),
    )?;
    workspace.apply()?.succeeded()?;
    let after = expect_serving(&observer, "sole", 3, VERSION_2)?;
    let back = after.iter().find(|workload| workload.location == member);
    let back = back.context("the returned member has no replica")?;
    ensure!(observer.http_get(&back.name, "/data/left")? == "kept");
    workspace.expect_empty_plan()?;
    lab.down()
}
