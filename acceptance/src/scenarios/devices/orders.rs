//! Tests that an apply succeeds only if the device runs the app. This includes new labels and replaced resources.

use anyhow::Result;

use super::apps::app;
use super::fleet::{Fleet, PI};
use crate::scenario::Context;

pub(super) fn run(context: &Context) -> Result<()> {
    let fleet = Fleet::online(context, "dev-orders")?;
    let (workspace, web) = (
        &fleet.workspace,
        PI.to_owned() + &app("web", 8080, "v1", ""),
    );
    workspace.deploy(&web)?;
    let moved = web
        .replace("\"web\" {", "\"moved\" {")
        .replace(":v1", ":v2");
    workspace.deploy(&moved)?;
    fleet.expect_answer(8080, "/version", "v2")?;

    workspace.deploy(&moved.replace(
        "containers =",
        "lifecycle { create_before_destroy = true }\ncontainers =",
    ))?;
    fleet.recorder.take();
    for address in ["homelab_device_app.moved", "homelab_device.pi"] {
        workspace
            .run(&["apply", "-auto-approve", "-replace", address])?
            .succeeded()?;
        workspace.expect_empty_plan()?;
    }
    fleet.expect_calls(&[])?;

    let frame = app(
        "frame",
        8081,
        "v1",
        r#"mounts = { photos = { source = "/run/photos", path = "/photos" } }"#,
    );
    let frame = frame.replace(
        "device = homelab_device.pi.name",
        r#"labels = { room = "hall" }"#,
    );
    workspace.deploy(&[&*moved, &frame].concat())?;
    workspace.main(&(moved.replace("garage", "hall") + &frame))?;
    workspace.apply_fails_with("app frame: the mount /run/photos")?;
    workspace.apply_fails_with("The change of app frame has failed")?;
    fleet.device.shell("mkdir /run/photos")?;
    workspace.apply_to_empty_plan()?;
    fleet.expect_answer(8081, "/version", "v1")
}
