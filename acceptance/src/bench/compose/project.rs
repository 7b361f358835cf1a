//! A project of `homelabctl init` on one server, with default settings and a running agent.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::scenario::Context;
use crate::scenarios::real::site::Site;
use crate::workspace::{Run, Workspace};

pub(super) struct Project {
    pub(super) site: Site,
}

impl Project {
    pub(super) fn up(context: &Context) -> Result<Project> {
        context.programs.agent()?;
        let mut site = Site::up(&context.programs, "bench-compose", 1)?;
        let workspace = &mut site.workspace;
        workspace.set("CTL", &context.programs.homelabctl()?.to_string_lossy());
        // The first apply of 60 apps may outlast the usual limit.
        workspace.set_timeout(Duration::from_mins(30));
        init_and_unlock(workspace)?;
        let project = Project { site };
        project.run("tofu init; tofu apply")?;
        Ok(project)
    }

    /// Runs shell commands, which must succeed. `$CTL` is `homelabctl`.
    pub(super) fn run(&self, script: &str) -> Result<Run> {
        self.site.workspace.shell(script)?.succeeded()
    }

    /// Converts the Compose file of the project `name` to `NAME.tf`.
    pub(super) fn convert(&self, name: &str, compose: &str) -> Result<()> {
        let compose = compose.replace("name: bench", &format!("name: {name}"));
        let file = format!("{name}.yaml");
        self.site.workspace.write(&file, &compose)?;
        self.run(&format!("$CTL convert {file} --out .")).map(drop)
    }

    /// Gives the variable `ROUND` in `bench.tf` a new value, and returns the time of the apply.
    pub(super) fn change_variable(&self, round: usize) -> Result<Duration> {
        set_round(&self.site.workspace.folder().join("bench.tf"), round)?;
        let apply = self.run("tofu apply")?;
        Ok(apply.says("0 added, 1 changed, 0 destroyed")?.took)
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        // The next project gets the same folder, and `init` would keep these files.
        let _ = fs::remove_dir_all(self.site.workspace.folder());
    }
}

/// Runs `homelabctl init`, and sets `TF_VAR_state_key` as a user does once in each shell.
fn init_and_unlock(workspace: &mut Workspace) -> Result<()> {
    workspace.set("HOMELAB_PASSPHRASE", "correct horse battery staple");
    workspace.shell("$CTL init")?.succeeded()?;
    // `PROVIDER` may name an earlier release, whose projects take the passphrase itself.
    let print = "if [ -e state-key.age ]; then $CTL key; else echo $HOMELAB_PASSPHRASE; fi";
    let key = workspace.shell(print)?.succeeded()?.output;
    workspace.set("TF_VAR_state_key", key.trim());
    Ok(())
}

/// Advances the variable `ROUND` in a file from the round before to `round`.
pub(super) fn set_round(file: &Path, round: usize) -> Result<()> {
    let (text, old) = (fs::read_to_string(file)?, format!("round-{}", round - 1));
    ensure!(text.contains(&old), "{} has no {old}", file.display());
    Ok(fs::write(
        file,
        text.replace(&old, &format!("round-{round}")),
    )?)
}
