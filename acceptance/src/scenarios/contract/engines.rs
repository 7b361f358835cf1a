//! The two ways to run the project, from its first start to its stop.

use std::fs;
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::modules;
use super::project::Project;
use crate::lab::{Device, Lab};
use crate::process::{run, spawn_logged, wait_until};
use crate::scenario::Context;

const TIMEOUT: Duration = Duration::from_secs(600);

/// Podman leaves health checks to timers of systemd, which the device lacks.
const RUN_CHECKS: &str =
    "for id in $(podman ps --quiet --filter health=starting); do podman healthcheck run $id; done";

/// Docker Compose itself talks to Podman, so no code of ours interprets the file.
pub(super) fn podman(device: &Device, project: &Project) -> Result<()> {
    let host = format!("--host=unix://{}", device.socket().display());
    let log = project.folder.join("compose.log");
    project.exercise(|release| {
        let mut up = project.compose(&[&host, "up", "--detach"]);
        let mut up = spawn_logged(up.env("RELEASE", release), fs::File::create(&log)?)?;
        wait_until("`docker compose up` has ended", TIMEOUT, || {
            thread::sleep(Duration::from_secs(2));
            let has_ended = up.try_wait()?.is_some();
            device.shell(RUN_CHECKS)?;
            Ok(has_ended)
        })?;
        ensure!(
            up.wait()?.success(),
            "`docker compose up` failed: {}",
            fs::read_to_string(&log)?
        );
        Ok(())
    })?;
    run(&mut project.compose(&[&host, "stop"])).map(drop)
}

/// Returns what the converter and OpenTofu have printed.
pub(super) fn homelab(context: &Context, lab: &Lab, project: &Project) -> Result<String> {
    context.programs.agent()?;
    // Strict mode would refuse the service that shows the loss of an unmounted VOLUME.
    let provider = "provider \"homelab\" {\n  strict = false\n}\n".to_owned();
    let mut workspace = context.workspace("contract")?.with_provider_block(provider);
    workspace.enter(lab);
    workspace.set_timeout(TIMEOUT);
    let mut printed = modules::write(&workspace, &context.programs.homelabctl()?, project)?;
    workspace.set("TF_CLI_ARGS", "-parallelism=50");
    project.exercise(|release| {
        workspace.set("TF_VAR_release", release);
        printed += &workspace.apply()?.succeeded()?.output;
        Ok(())
    })?;
    workspace.destroy()?.succeeded()?;
    Ok(printed)
}
