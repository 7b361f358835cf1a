//! The fixture of the agent scenarios: a lab with an agent app, and helpers for the operator's commands.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::lab::{Lab, NETWORK};
use crate::observer::Observer;
use crate::process::{combined_output, in_network, run, tool, wait_until};
use crate::scenario::Context;
use crate::scenarios::{App, endpoint, provider};
use crate::workspace::{Run, Workspace};

/// The timeout for anything that the agent has to do.
pub(crate) const AGENT_TIMEOUT: Duration = Duration::from_secs(300);

/// Returns the HCL of the agent app, with further attributes.
pub(crate) fn agent(more: &str) -> String {
    format!(
        "resource \"homelab_app\" \"agent\" {{\n  name     = \"agent\"\n  type     = \"agent\"\n  replicas = \"per-node\"\n{more}}}\n"
    )
}

/// Returns the HCL of the agent app with a short health window.
pub(crate) fn quick_agent() -> String {
    agent("  health = { min_healthy_time = \"2s\" }\n")
}

/// Returns the HCL of the app `web`, which has a NIC and an HTTP health check.
pub(crate) fn web(replicas: u32, image: &'static str, more: &str) -> String {
    let app = App {
        more: format!(
            "  workload = {{ devices = {{ eth0 = {{ type = \"nic\", network = \"{NETWORK}\" }} }} }}\n{more}"
        ),
        check: r#"http = { port = 80, path = "/version" }"#,
        ..App::new("web", replicas, image)
    };
    app.hcl().replace("\"30s\"", "\"5m\"")
}

pub(crate) struct Site {
    pub(crate) lab: Lab,
    pub(crate) workspace: Workspace,
    /// The member to which the operator's commands connect.
    pub(crate) observer: Observer,
    homelabctl: PathBuf,
}

impl Site {
    /// Applies a configuration to a lab, and waits until the apps are as declared.
    pub(crate) fn new(context: &Context, lab: Lab, text: &str) -> Result<Site> {
        let site = Site::empty(context, lab)?;
        site.deploy(text).with_context(|| site.logs())?;
        site.wait_until_settled()?;
        Ok(site)
    }

    /// Prepares a workspace for a lab, and applies nothing.
    pub(crate) fn empty(context: &Context, lab: Lab) -> Result<Site> {
        context.programs.agent()?;
        // Number the workspaces, so that two labs with the same name don't share an OpenTofu state.
        static SITES: AtomicUsize = AtomicUsize::new(0);
        let number = SITES.fetch_add(1, Ordering::Relaxed);
        let mut workspace = context.workspace(&format!("{}-{number}", lab.id()))?;
        workspace.inside(lab.first().namespace());
        Ok(Site {
            observer: lab.gateway().observer(),
            homelabctl: context.programs.homelabctl()?,
            workspace,
            lab,
        })
    }

    /// Switches to a different homelab release: uses the provider and `homelabctl` binaries of `context` from now on.
    pub(crate) fn switch_to(&mut self, context: &Context) -> Result<()> {
        context.programs.agent()?;
        self.homelabctl = context.programs.homelabctl()?;
        self.workspace.use_provider_of(&context.programs)
    }

    pub(crate) fn block(&self) -> String {
        provider(&[endpoint(self.observer.socket())], "homelab")
    }

    pub(crate) fn declare(&self, text: &str) -> Result<&Workspace> {
        self.workspace.main(&format!("{}{text}", self.block()))?;
        Ok(&self.workspace)
    }

    /// Declares these resources and applies them. The apply must succeed.
    pub(crate) fn deploy(&self, text: &str) -> Result<Run> {
        self.declare(text)?.apply()?.succeeded()
    }

    /// Runs the `incus` client with these space-separated arguments.
    pub(crate) fn incus(&self, line: &str) -> Result<String> {
        let words: Vec<&str> = line.split(' ').collect();
        run(tool("incus", &words)
            .env("INCUS_SOCKET", self.observer.socket())
            .env("INCUS_CONF", self.workspace.folder().join("incus")))
    }

    /// Runs `work` on the lab's network, because commands connect to members and registries. A member's namespace
    /// doesn't suit, because its reboot ends all processes there.
    fn as_operator<T: Send>(&self, work: impl FnOnce() -> Result<T> + Send) -> Result<T> {
        in_network(&Path::new("/run/netns").join(self.lab.operator()?), work)
    }

    /// Runs `homelabctl`. Returns whether it succeeded, and its output.
    pub(crate) fn try_ctl(&self, line: &str) -> Result<(bool, String)> {
        let words: Vec<&str> = line.split(' ').collect();
        let mut command = tool(&self.homelabctl.to_string_lossy(), &words);
        command.args(["--endpoint", &endpoint(self.observer.socket())]);
        let output = self.as_operator(|| Ok(command.output()?))?;
        Ok((output.status.success(), combined_output(&output)))
    }

    pub(crate) fn ctl(&self, line: &str) -> Result<String> {
        let (has_succeeded, printed) = self.try_ctl(line)?;
        ensure!(has_succeeded, "homelabctl {line}: {printed}");
        Ok(printed)
    }

    /// Runs `homelabctl` with `--json`, and parses its stdout whatever the exit code is.
    pub(crate) fn ctl_json(&self, line: &str) -> Result<serde_json::Value> {
        let (_, printed) = self.try_ctl(&format!("{line} --json"))?;
        // The lines of stderr follow the document.
        let first = serde_json::Deserializer::from_str(&printed)
            .into_iter()
            .next();
        first
            .and_then(Result::ok)
            .with_context(|| format!("homelabctl {line} --json: {printed}"))
    }

    /// Runs `homelabctl` in a pseudo terminal, and returns all that it has drawn.
    pub(crate) fn ctl_in_terminal(&self, line: &str) -> Result<String> {
        let (program, endpoint) = (self.homelabctl.display(), endpoint(self.observer.socket()));
        let session =
            format!("stty rows 40 cols 100; exec '{program}' {line} --endpoint '{endpoint}'");
        self.as_operator(|| {
            run(tool("script", &["-qec", &session, "/dev/null"]).env("TERM", "xterm"))
        })
    }

    /// Polls `holds` every two seconds. Treats errors as false, because Incus may be unavailable meanwhile.
    pub(crate) fn until(&self, what: &str, mut holds: impl FnMut() -> Result<bool>) -> Result<()> {
        let look = || {
            std::thread::sleep(Duration::from_secs(2));
            Ok(holds().unwrap_or(false))
        };
        wait_until(what, AGENT_TIMEOUT, look).with_context(|| self.logs())
    }

    /// Waits until `homelabctl status` exits with 0.
    pub(crate) fn wait_until_settled(&self) -> Result<()> {
        self.until("everything is as declared", || {
            Ok(self.try_ctl("status")?.0)
        })
    }

    /// Waits until `homelabctl status` reports a problem with these words.
    pub(crate) fn reports(&self, text: &str) -> Result<()> {
        self.until(text, || {
            Ok(matches!(self.try_ctl("status")?, (false, printed) if printed.contains(text)))
        })
    }

    /// Returns the instance name of the acting agent. Fails if no agent acts.
    pub(crate) fn acting(&self) -> Result<String> {
        self.find_acting()?.context("no agent has the role")
    }

    /// Returns the instance name of the acting agent from the latest `lead.r<N>` profile, or `None` if there is none.
    pub(crate) fn find_acting(&self) -> Result<Option<String>> {
        let profiles = self
            .observer
            .list("/1.0/profiles?project=homelab&recursion=1")?;
        let number = |one: &&Value| {
            one["name"]
                .as_str()?
                .strip_prefix("lead.r")?
                .parse::<u64>()
                .ok()
        };
        let lead = profiles
            .iter()
            .max_by_key(number)
            .and_then(|one| one["config"]["user.homelab-ops.lead"].as_str());
        let Some(lead) = lead else {
            return Ok(None);
        };
        let lead: Value = serde_json::from_str(lead)?;
        let instance = lead["instance"].as_str();
        let instance = instance.context("the lead record names no instance")?;
        Ok(Some(instance.to_owned()))
    }

    pub(crate) fn log(&self, instance: &str) -> Result<String> {
        self.incus(&format!("console {instance} --show-log"))
    }

    /// Returns the logs of all agents and the output of `homelabctl status`, for error messages.
    pub(crate) fn logs(&self) -> String {
        let agents = self.observer.workloads("agent").unwrap_or_default();
        let logs = agents
            .iter()
            .map(|agent| self.log(&agent.name).unwrap_or_default());
        let status = self.try_ctl("status").unwrap_or_default().1;
        logs.chain([status]).collect::<Vec<_>>().join("\n")
    }
}
