//! The two ways to run the project, from its first start to its stop.

use std::time::Duration;

use anyhow::Result;

use super::modules;
use super::project::Project;
use crate::lab::{Docker, Lab};
use crate::process::run;
use crate::scenario::Context;

const TIMEOUT: Duration = Duration::from_secs(600);

pub(super) fn docker(docker: &Docker, project: &Project) -> Result<()> {
    let host = format!("--host={}", docker.host());
    project.exercise(|release| {
        let mut up = project.compose(&[&host, "up", "--detach"]);
        run(up.env("RELEASE", release)).map(drop)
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
