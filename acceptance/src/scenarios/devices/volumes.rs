//! Tests the volumes of an app: undeclared ones, their owners, the files in them, and renames.

use anyhow::Result;

use super::apps::{VOLUMES, app};
use super::fleet::{Fleet, PI};
use crate::lab::Kind;
use crate::scenario::Context;

pub(super) fn run(context: &Context) -> Result<()> {
    let fleet = Fleet::online(context, "dev-volumes")?;
    fleet
        .registry
        .push_kind("web", Kind::WithVolume("/www/data"), "v4")?;
    let (workspace, web) = (&fleet.workspace, |more: &str| {
        PI.to_owned() + &app("web", 8080, "v4", more)
    });
    workspace
        .deploy(&web(""))?
        .says("declares no volume for the data in \"/www/data\"")?;
    let volumes = fleet.device.shell(&format!(
        "podman exec web sh -c 'echo kept >/www/data/note; busybox chmod 2750 /www/data'; {VOLUMES}"
    ))?;
    workspace.main(&web(r#"workload = { entrypoint = ["/missing"] }"#))?;
    workspace.apply_fails_with("/missing")?;
    fleet.expect_output(VOLUMES, &volumes)?;

    // The image has files in /www.
    let declared = |secret: &str, version: u8| {
        web(&format!(
            r#"volumes = {{ data = {{ path = "/www/data", owner = "{version}:8" }}, www = {{ path = "/www", owner = "9" }} }}
      files = {{ "/www/data/deep/key" = {{ secret = "KEY" }}, "/www/key" = {{ secret = "KEY" }} }}
      secrets_wo = {{ KEY = "{secret}" }}
      secrets_wo_version = {version}"#
        ))
    };
    for (secret, version) in [("one", 1), ("two", 2)] {
        workspace.deploy(&declared(secret, version))?;
        for (path, expected) in [
            ("/data/note", "kept"),
            ("/data/deep/key", secret),
            ("/key", secret),
            ("/version", "v4"),
        ] {
            fleet.expect_answer(8080, path, expected)?;
        }
        fleet.expect_output(
            "podman exec web busybox stat -c '%u:%g %a' /www /www/data /www/data/note",
            &format!("9:0 755\n{version}:8 2750\n0:0 644"),
        )?;
    }
    fleet.expect_output(
        "podman exec web busybox stat -c %u:%g /www/data/deep",
        "1:8",
    )?;
    workspace.main(&declared("three", 2))?;
    workspace
        .expect_changes()?
        .says("other secrets than the configuration: KEY")?
        .says_not("declares no volume")?;
    workspace.apply_fails_with("other secrets than the configuration: KEY")?;
    for (from, to, consent) in [
        ("name = \"web\"", "name = \"site\"", r#"["data", "www"]"#),
        ("{ data =", "{ files =", r#"["data"]"#),
    ] {
        workspace.main(&declared("two", 2).replace(from, to))?;
        workspace.apply_fails_with(&format!("start_without = {consent}"))?;
        fleet.expect_answer(8080, "/data/note", "kept")?;
    }

    for (from, to) in [
        ("name = \"web\"", "name = \"site\""),
        ("\"web\"", "\"site\""),
        ("{ data =", "{ files ="),
        ("homelab_device.pi.name", "\"shed\""),
    ] {
        workspace.main(&declared("two", 2).replace(from, to))?;
        workspace
            .expect_changes()?
            .says("This change leaves the data of app web behind")?;
    }

    // The name of a container and a prune don't matter to a declared volume.
    fleet.device.shell("podman volume prune --force")?;
    let labelled = declared("two", 2)
        .replace("web = {", "front = {")
        .replace(
            "device = homelab_device.pi.name",
            r#"labels = { role = "web" }"#,
        )
        .replace(
            PI,
            r#"resource "homelab_device" "pi" {
  name   = "pi"
  labels = { role = "web", room = "shed" }
}"#,
        );
    workspace
        .deploy(&labelled)?
        .says_not("has left data behind")?;
    fleet.expect_answer(8080, "/data/note", "kept")?;
    for (from, to) in [
        (r#"role = "web","#, ""),
        (r#"role = "web" }"#, r#"role = "db" }"#),
    ] {
        workspace.main(&labelled.replace(from, to))?;
        workspace.expect_changes()?.says("The app leaves pi")?;
    }
    let without_volumes = web("").replace("web = {", "third = {");
    let consent = "start_without = [\"data\", \"www\"]\n  containers";
    workspace
        .deploy(&without_volumes.replace("containers", consent))?
        .says("App web has left data behind on device pi")?
        .says("homelab_web_web_")?;
    Ok(())
}
