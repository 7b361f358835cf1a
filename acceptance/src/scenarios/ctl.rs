//! Tests `homelabctl logs`, `exec` and `status` against a real Incus.

mod exec;
mod logs;
mod status;

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result};

use super::{endpoint, provider};
use crate::lab::Lab;
use crate::observer::Observer;
use crate::process::wait_until;
use crate::scenario::{Context, Need, Scenario, Tier};
use crate::workspace::Workspace;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "logs_follows_an_app_and_leaves_a_failed_rollout_its_output",
        proves: "`logs` prints each line once, for all replicas or one, and the whole log of a stopped workload. \
                 `logs -f` continues with the next generation. It skips a workload that a rollout is checking, so the \
                 rollout's error still has the last output. `status` has colours only on a terminal. `status --watch` \
                 prints each change once, and outlasts a cluster that doesn't answer.",
        group: "images",
        needs: &[],
        seconds: 35,
        tier: Tier::Test,
        run: logs::follows,
    },
    Scenario {
        name: "exec_runs_a_command_as_the_user_of_an_app",
        proves: "`exec` runs as the user of an OCI container in the chosen replica, also on another member. It passes \
                 stdin, stdout, stderr, Ctrl-C and the exit code. In a terminal, the command gets a terminal that \
                 follows its size.",
        group: "images",
        needs: &[Need::Incus7, Need::Registry],
        seconds: 20,
        tier: Tier::Test,
        run: exec::runs,
    },
];

/// The timeout for expected output.
const PATIENCE: Duration = Duration::from_secs(60);

/// The fixture: a workspace with its own fleet project, and `homelabctl`.
struct Site {
    observer: Observer,
    workspace: Workspace,
    fleet: &'static str,
    homelabctl: PathBuf,
}

impl Site {
    fn new(context: &Context, lab: &Lab, fleet: &'static str) -> Result<Site> {
        let mut workspace = context.workspace(fleet)?;
        workspace.inside(lab.first().namespace());
        Ok(Site {
            observer: lab.observer(),
            workspace,
            fleet,
            homelabctl: context.programs.homelabctl()?,
        })
    }

    fn declare(&self, apps: &str) -> Result<&Workspace> {
        let block = provider(&[endpoint(self.observer.socket())], self.fleet);
        self.workspace.main(&format!("{block}{apps}"))?;
        Ok(&self.workspace)
    }

    /// Returns a shell command in which `$CTL` runs `homelabctl` against this lab.
    fn shell(&self, line: &str) -> Command {
        let mut command = Command::new("sh");
        command
            .args(["-c", line])
            .current_dir(self.workspace.folder())
            .env("CTL", &self.homelabctl)
            .env("HOMELAB_ENDPOINTS", endpoint(self.observer.socket()))
            .env("HOMELAB_FLEET_PROJECT", self.fleet);
        command
    }

    /// Runs a shell line, and returns its exit code, stdout and stderr.
    fn run(&self, line: &str) -> Result<(Option<i32>, String, String)> {
        let output = self.shell(line).output()?;
        let (stdout, stderr) = (
            String::from_utf8(output.stdout)?,
            String::from_utf8(output.stderr)?,
        );
        Ok((output.status.code(), stdout, stderr))
    }
}

/// A background command. Dropping this kills it.
struct Background {
    child: Child,
    output: PathBuf,
}

impl Background {
    /// Starts a command line with the shell's `exec`. Redirects stdout and stderr to the file `name`.
    fn start(site: &Site, name: &str, line: &str) -> Result<Background> {
        let output = site.workspace.folder().join(name);
        let file = File::create(&output)?;
        let mut command = site.shell(&format!("exec {line}"));
        command
            .stdin(Stdio::piped())
            .stdout(file.try_clone()?)
            .stderr(file);
        let child = command.spawn()?;
        Ok(Background { child, output })
    }

    fn printed(&self) -> String {
        fs::read_to_string(&self.output).unwrap_or_default()
    }

    fn wait_for(&self, text: &str) -> Result<()> {
        let what = format!("the command prints {text:?}");
        wait_until(&what, PATIENCE, || Ok(self.printed().contains(text)))
            .with_context(|| self.printed())
    }

    fn exit_code(&mut self) -> Result<Option<i32>> {
        wait_until("the command exits", PATIENCE, || {
            Ok(self.child.try_wait()?.is_some())
        })
        .with_context(|| self.printed())?;
        Ok(self.child.wait()?.code())
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
