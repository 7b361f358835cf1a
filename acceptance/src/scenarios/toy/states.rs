//! Tests import, `moved` blocks and state upgrades.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::ToyFixture;
use crate::scenario::Context;
use crate::tofu;

/// Returns the HCL of a `toy_box` whose values must survive an import, a move or a state upgrade.
fn a_box(label: &str) -> String {
    format!(
        r#"
resource "toy_box" "{label}" {{
  name   = "kept"
  note   = "written long ago"
  weight = 12.5
  labels = {{ room = "attic" }}
}}
"#
    )
}

pub(super) fn imported_by_name(room: &ToyFixture) -> Result<()> {
    room.apply(&a_box("first"))?;
    let forgotten = ["state", "rm", "-no-color", "toy_box.first"];
    room.workspace.run(&forgotten)?.succeeded()?;
    room.main(&a_box("found"))?;
    room.workspace
        .import("toy_box.found", "kept")?
        .succeeded()?;
    kept(room, "found")?;
    room.workspace.expect_empty_plan()?;
    room.workspace
        .run(&["state", "rm", "-no-color", "toy_box.found"])?
        .succeeded()?;
    room.workspace
        .import("toy_box.found", "lost")?
        .failed()?
        .says("Cannot import non-existent remote object")
        .map(drop)
}

pub(super) fn imported_by_identity(context: &Context) -> Result<()> {
    let host = tofu::with_identities().context("a host that knows identities")?;
    let programs = context.programs.with_host(&host)?;
    let room = ToyFixture::under(&programs, "identity")?;
    room.apply(&a_box("first"))?;
    let forgotten = ["state", "rm", "-no-color", "toy_box.first"];
    room.workspace.run(&forgotten)?.succeeded()?;
    let import = "import {\n  to       = toy_box.found\n  identity = { name = \"kept\" }\n}\n";
    room.main(&format!("{import}{}", a_box("found")))?;
    room.plan()?;
    let change = room.workspace.planned_change("toy_box.found")?;
    ensure!(change["actions"] == json!(["no-op"]), "planned: {change}");
    ensure!(
        change["importing"]["identity"] == json!({ "name": "kept" }),
        "planned: {change}"
    );
    room.workspace.apply()?.succeeded()?;
    let stored = room.stored_object("toy_box", "found")?;
    ensure!(stored["identity"] == json!({ "name": "kept" }), "{stored}");
    ensure!(stored["attributes"]["weight"] == json!(12.5), "{stored}");
    room.workspace.expect_empty_plan()?;
    // If no box has the identity, the import must fail instead of planning a new box.
    room.main(&format!(
        "import {{\n  to       = toy_box.lost\n  identity = {{ name = \"lost\" }}\n}}\n{}resource \"toy_box\" \"lost\" {{ name = \"lost\" }}\n",
        a_box("found")
    ))?;
    room.workspace
        .plan_fails_with("Cannot import non-existent remote object")
        .map(drop)
}

pub(super) fn moved(room: &ToyFixture) -> Result<()> {
    room.apply(&a_box("first"))?;
    let moved = |from: &str, to: &str| {
        let moved = format!("moved {{\n  from = {from}\n  to   = toy_box.{to}\n}}\n");
        room.main(&format!("{moved}{}", a_box(to)))?;
        let address = format!("toy_box.{to}");
        // Plan without a refresh, which would restore any values that the move lost.
        room.plan_from_state()?;
        let change = room.workspace.planned_change(&address)?;
        ensure!(
            change["before"]["note"] == "written long ago" && change["before"] == change["after"],
            "planned: {change:#}"
        );
        room.plan()?;
        let plan = room.workspace.planned()?;
        let change = &plan["resource_changes"][0];
        ensure!(
            change["address"] == address
                && change["previous_address"] == from
                && change["change"]["actions"] == json!(["no-op"]),
            "planned: {change:#}"
        );
        room.workspace.apply_to_empty_plan()?;
        kept(room, to)
    };
    moved("toy_box.first", "second")?;
    // Rewrite the state to the old resource type `toy_crate`, which had an attribute `nails`.
    rewrite(room, |resource| {
        resource["type"] = json!("toy_crate");
        make_old(&mut resource["instances"][0]);
        resource["instances"][0]["attributes"]["nails"] = json!(24);
    })?;
    moved("toy_crate.second", "third")?;
    ensure!(
        room.names()?.len() == 1,
        "unexpected boxes: {:?}",
        room.names()?
    );
    Ok(())
}

pub(super) fn upgraded(room: &ToyFixture) -> Result<()> {
    room.apply(&a_box("first"))?;
    rewrite(room, |resource| make_old(&mut resource["instances"][0]))?;
    let stored = room.stored_object("toy_box", "first")?;
    ensure!(stored["attributes"]["note"].is_null(), "{stored}");
    let plan = room.plan_from_state()?;
    ensure!(plan.code == Some(0), "{}", plan.describe());
    // Add an output, so that OpenTofu rewrites the state.
    room.apply(&format!(
        "{}output \"anew\" {{ value = 1 }}\n",
        a_box("first")
    ))?;
    let stored = room.stored_object("toy_box", "first")?;
    ensure!(stored["schema_version"] == 1, "{stored}");
    kept(room, "first")?;
    room.workspace.expect_empty_plan()?;
    // A state with a newer schema version must be refused.
    rewrite(room, |resource| {
        resource["instances"][0]["schema_version"] = json!(7);
    })?;
    room.workspace.plan_fails_with("newer").map(drop)
}

/// Downgrades a stored object to schema version 0: renames `note` to `text`, and drops the identity and private state.
fn make_old(object: &mut Value) {
    object["schema_version"] = json!(0);
    let note = object["attributes"]["note"].take();
    object["attributes"]["text"] = note;
    if let Some(attributes) = object["attributes"].as_object_mut() {
        attributes.remove("note");
    }
    if let Some(object) = object.as_object_mut() {
        object.retain(|key, _| {
            !["private", "identity", "identity_schema_version"].contains(&key.as_str())
        });
    }
}

/// Edits the only resource of the state file.
fn rewrite(room: &ToyFixture, change: impl FnOnce(&mut Value)) -> Result<()> {
    let mut state = room.stored()?;
    let serial = state["serial"].as_u64().context("a serial")?;
    state["serial"] = json!(serial + 1);
    change(&mut state["resources"][0]);
    let file = room.workspace.folder().join("terraform.tfstate");
    fs::write(file, state.to_string()).context("writing the state")
}

fn kept(room: &ToyFixture, label: &str) -> Result<()> {
    let attributes = room.workspace.attributes(&format!("toy_box.{label}"))?;
    ensure!(
        attributes["note"] == "written long ago"
            && attributes["weight"] == json!(12.5)
            && attributes["labels"] == json!({ "room": "attic" })
            && attributes["revision"] == 1,
        "{attributes:#}"
    );
    Ok(())
}
