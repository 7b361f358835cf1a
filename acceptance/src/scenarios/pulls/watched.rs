//! Watches a first apply in which the download of one image stalls.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::lists::serve;
use super::site::{FLEET, Site, app};
use crate::lab::{Archive, FileServer, Incus};
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::endpoint;
use crate::workspace::RunningCommand;

const PATIENCE: Duration = Duration::from_secs(120);

/// Keeps the small app back until the other download has begun.
const GATE: &str = r#"
resource "terraform_data" "gate" {
  provisioner "local-exec" { command = "until [ -e open ]; do sleep 1; done" }
}
"#;

/// A command that is killed when it is dropped.
struct Background(Option<RunningCommand>);

impl Background {
    fn printed(&self) -> String {
        self.0.iter().map(RunningCommand::printed).collect()
    }

    fn wait_for(&self, text: &str) -> Result<()> {
        wait_until(&format!("the command prints {text:?}"), PATIENCE, || {
            Ok(self.printed().contains(text))
        })
        .with_context(|| self.printed())
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        drop(self.0.take().map(RunningCommand::kill));
    }
}

pub(super) fn first_apply(context: &Context) -> Result<()> {
    let mut site = Site::up(context, "pulls-watched", Incus::V7)?;
    let registry = site.lab.registry()?;
    registry.push("small", "1", "v1", "small")?;
    let files = FileServer::beside(site.lab.first())?;
    let archive = Archive::build(&context.file("watched"), "v8")?;
    serve(&files, &[("20261101", &archive)]);
    files.stall_archives(true);
    let large = format!(
        r#"server = "{}", protocol = "simplestreams", alias = "app""#,
        files.server()
    );
    let small = format!(
        r#"server = "{}", protocol = "oci", alias = "small:1""#,
        registry.server()
    );
    site.declare(&[
        app("large", 1, &large).replace("\"1s\"", "\"8s\""),
        app("small", 1, &small).replace(
            "  replicas",
            "  depends_on = [terraform_data.gate]\n  replicas",
        ),
        GATE.to_owned(),
    ])?;

    let workspace = &mut site.workspace;
    workspace.set("CTL", &context.programs.homelabctl()?.to_string_lossy());
    workspace.set("HOMELAB_ENDPOINTS", &endpoint(site.observer.socket()));
    workspace.set("HOMELAB_FLEET_PROJECT", FLEET);
    let start = |line| {
        anyhow::Ok(Background(Some(
            workspace.start_program(Path::new("sh"), &["-c", line])?,
        )))
    };
    let pipe = start("$CTL status --watch --interval 1s | cat")?;
    let json = start("$CTL status large --watch --json")?;
    let screen =
        start("TERM=xterm script -qec 'stty rows 8 cols 100; $CTL status --watch' /dev/null")?;
    for watcher in [&pipe, &json, &screen] {
        watcher.wait_for("Waiting for an apply")?;
    }

    let apply = Background(Some(workspace.start_apply()?));
    for watcher in [&pipe, &screen] {
        watcher.wait_for("App large waits for the image app: ")?;
        watcher.wait_for("% (")?;
    }
    json.wait_for(r#""waits_for":"the image app","wait_detail":""#)?;
    workspace.write("open", "")?;
    apply.wait_for("homelab_app.small: Creation complete")?;
    ensure!(
        site.observer.workloads("large")?.is_empty(),
        "the download has not stalled"
    );

    files.stall_archives(false);
    for watcher in [&pipe, &screen] {
        watcher.wait_for("to stay healthy for 8s: ")?;
        watcher.wait_for("Everything is as declared.")?;
    }
    apply.wait_for("Apply complete!")?;
    ensure!(
        !pipe.printed().contains('\x1b') && screen.printed().contains("\x1b[2J"),
        "only a terminal is redrawn"
    );
    let note = format!("/1.0/profiles/pull.large?project={FLEET}");
    ensure!(
        !site.observer.exists(&note)?,
        "the note of the download has stayed"
    );
    drop((apply, pipe, json, screen));
    workspace.expect_empty_plan()?.says_not("with homelab_")?;
    drop(registry);
    site.lab.down()
}
