//! Tests a NATS server that is restored from an older backup.

use anyhow::{Result, ensure};

use super::apps::app;
use super::fleet::{Fleet, PI};
use crate::process::{self, tool};
use crate::scenario::Context;

impl Fleet {
    pub(super) fn back_up_server(&self) -> Result<()> {
        self.with_server_data("cp -a $0 $0.backup")
    }

    /// Restores the server while the device reboots, and waits until the device has refused the old `web`.
    pub(super) fn restore_server(&mut self) -> Result<()> {
        self.stop_nats();
        self.with_server_data("rm -r $0; cp -a $0.backup $0")?;
        self.reboot()?;
        self.start_nats()?;
        self.wait_for("the device refuses the old record", |status| {
            status["refused"]["apps"]["web"].is_object()
        })
        .map(drop)
    }

    fn with_server_data(&self, script: &str) -> Result<()> {
        process::run(tool("sh", &["-ec", script]).arg(self.lab.nats_data())).map(drop)
    }
}

pub(super) fn run(context: &Context) -> Result<()> {
    let mut fleet = Fleet::online(context, "dev-restore")?;
    fleet
        .workspace
        .deploy(&[PI, &app("web", 8080, "v1", ""), &app("old", 8081, "v1", "")].concat())?;
    fleet.back_up_server()?;
    fleet
        .workspace
        .deploy(&[PI, &app("web", 8080, "v2", ""), &app("new", 8081, "v3", "")].concat())?;
    fleet.recorder.take();

    fleet.restore_server()?;
    fleet.shell("homelabctl device status")?.says_all(&[
        "has older data than device pi",
        "app new, the destroyed app old, app web",
    ])?;
    // This publishes the old record of `web` in a new document.
    fleet
        .workspace
        .run_targeted("apply", "homelab_device.pi")?
        .succeeded()?;
    fleet.let_snapshots_pass()?;
    fleet.expect_answer(8080, "/version", "v2")?;

    fleet.restore_server()?;
    fleet
        .workspace
        .apply_succeeds_with("lacks the newest record of app web")?;
    fleet.workspace.expect_empty_plan()?;
    fleet
        .shell("homelabctl device status")?
        .succeeded()?
        .says("new serving, web serving.")?;
    let calls = fleet.recorder.take();
    ensure!(
        calls.iter().all(|call| *call == "start"),
        "the agent has called {calls:?}"
    );
    fleet.expect_output(
        "podman volume ls --quiet | cut -d _ -f 1 | sort | xargs",
        "homelab-checkpoint homelab-history",
    )
}
