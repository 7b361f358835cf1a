//! Tests Ctrl-C during a slow create and a slow update.

use std::time::Duration;

use anyhow::{Result, ensure};

use super::ToyFixture;
use crate::process::wait_until;

/// How long the test waits for the toy provider to begin its work, or to react to Ctrl-C.
const SOON: Duration = Duration::from_secs(10);

fn a_box(work_time: &str) -> String {
    format!(
        "resource \"toy_box\" \"a\" {{\n  name      = \"a\"\n  work_time = \"{work_time}\"\n}}\n"
    )
}

pub(super) fn interrupted(room: &ToyFixture) -> Result<()> {
    room.main(&a_box("2m"))?;
    let applying = room.workspace.start_apply()?;
    wait_until("the box is being worked on", SOON, || {
        Ok(room.names()?.contains("a"))
    })?;
    applying.interrupt()?;
    let applied = applying.wait()?.failed()?;
    ensure!(applied.took < 2 * SOON, "{}", applied.describe());
    applied.says("The work on the box was stopped")?;
    // The box exists but is incomplete, so OpenTofu taints it and replaces it in the next apply.
    let stored = room.stored_object("toy_box", "a")?;
    ensure!(
        stored["status"] == "tainted" && stored["attributes"]["id"] == "box/a",
        "{stored}"
    );
    room.apply(&a_box("10ms"))?;
    let stored = room.stored_object("toy_box", "a")?;
    ensure!(stored["status"].is_null(), "{stored}");
    room.workspace.expect_empty_plan()?;

    // An interrupted update leaves the old object unchanged.
    room.main(&a_box("1m"))?;
    let applying = room.workspace.start_apply()?;
    wait_until("the update has begun", SOON, || {
        Ok(room.names()?.contains(".a-is-changed"))
    })?;
    applying.interrupt()?;
    applying.wait()?.failed()?.says("was stopped")?;
    let attributes = room.workspace.attributes("toy_box.a")?;
    ensure!(attributes["work_time"] == "10ms", "{attributes}");
    room.main(&a_box("10ms"))?;
    room.workspace.expect_empty_plan().map(drop)
}
