//! The OpenTofu working directory of one scenario, and the commands that run in it. Each has its own home, CLI
//! configuration and state.

mod mirror;
mod run;

use std::fs::{self, File};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal};
use serde_json::Value;

use crate::interrupt::Running;
use crate::process::{self, wait_until};
use crate::tofu::{Build, Programs};

pub use run::Run;

/// The timeout of a command. It is longer than any rollout with its health deadline.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(480);

/// The provider's log file. Its end is shown when a command times out.
const LOG: &str = "provider.log";

/// The number of log lines shown after a timeout.
const SHOWN_LINES: usize = 15;

/// The source address of the provider.
const HOMELAB: &str = "homelab-ops/homelab";

/// The source address of the toy provider. It includes the registry host, so that OpenTofu and Terraform resolve it
/// alike.
const TOY: &str = "registry.opentofu.org/example/toy";

/// An OpenTofu working directory.
#[derive(Debug)]
pub struct Workspace {
    tofu: PathBuf,
    folder: PathBuf,
    /// The run's folder. The path of `folder` may be too long for a socket.
    socket_folder: PathBuf,
    /// Name and source of the provider that `main.tf` requires.
    provider: (&'static str, &'static str),
    /// The provider block that [`Workspace::main`] writes. If empty, the caller supplies the block.
    provider_block: String,
    environment: Vec<(String, String)>,
    /// A program and its argument that wrap each command, to run it inside a lab.
    wrapper: Option<(&'static str, String)>,
    /// Whether `tofu init` can install the provider; see [`Workspace::with_mirror`].
    has_mirror: bool,
    timeout: Duration,
}

#[derive(Debug)]
pub struct RunningCommand {
    command_line: String,
    child: Child,
    output: PathBuf,
    since: Instant,
    timeout: Duration,
    _running: Running,
}

impl Workspace {
    /// Creates a working directory inside the run's temporary folder.
    pub fn new(programs: &Programs, name: &str) -> Result<Workspace> {
        let folder = programs.folder.path().join("scenarios").join(name);
        let making = || format!("creating {}", folder.display());
        fs::create_dir_all(folder.join("home")).with_context(making)?;
        let mut workspace = Workspace {
            tofu: programs.tofu.clone(),
            folder,
            socket_folder: programs.folder.path().to_owned(),
            provider: ("homelab", HOMELAB),
            provider_block: String::new(),
            environment: Vec::new(),
            wrapper: None,
            has_mirror: false,
            timeout: COMMAND_TIMEOUT,
        };
        workspace.use_provider_of(programs)?;
        // Apply these settings only to debug builds. Benchmarks use release builds, and need the defaults of a user.
        if programs.build == Build::Debug {
            let log = workspace.folder.join(LOG);
            // Make Go collect garbage less often. Otherwise OpenTofu spends a quarter of its run time on that.
            workspace.set("GOGC", "400");
            workspace.set("TF_LOG_PROVIDER", "INFO");
            workspace.set("TF_LOG_PATH", &log.display().to_string());
        }
        Ok(workspace)
    }

    pub fn with_toy(programs: &Programs, name: &str) -> Result<Workspace> {
        programs.toy()?;
        let workspace = Workspace::new(programs, name)?;
        Ok(Workspace {
            provider: ("toy", TOY),
            ..workspace
        })
    }

    /// Uses the provider of `programs` in all further commands.
    pub fn use_provider_of(&self, programs: &Programs) -> Result<()> {
        let provider = programs.folder.path().display();
        let settings = format!(
            "provider_installation {{\n  dev_overrides {{\n    \"{HOMELAB}\" = \"{provider}\"\n    \"{TOY}\" = \"{provider}\"\n  }}\n  \
             direct {{}}\n}}\n"
        );
        self.write("home/tofu.rc", &settings)
    }

    /// Makes [`Workspace::main`] write this provider block before its text.
    pub fn with_provider_block(mut self, block: String) -> Workspace {
        self.provider_block = block;
        self
    }

    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Runs all further commands inside a network namespace.
    pub fn inside(&mut self, namespace: &str) {
        self.wrapper = Some(("nsenter", format!("--net=/run/netns/{namespace}")));
    }

    /// Runs all further commands on the lab's network, with access to its Incus and its image mirror.
    pub fn enter(&mut self, lab: &crate::lab::Lab) {
        self.wrapper = Some(("sh", lab.enter_script().display().to_string()));
    }

    /// Sets the timeout of all further commands.
    pub fn set_timeout(&mut self, timeout: Duration) {
        self.timeout = timeout;
    }

    /// Sets an environment variable for all further commands.
    pub fn set(&mut self, name: &str, value: &str) {
        self.environment.push((name.to_owned(), value.to_owned()));
        // `TF_LOG_PROVIDER` is already set, and would override `TF_LOG`.
        if name == "TF_LOG" {
            self.set("TF_LOG_PROVIDER", value);
        }
    }

    /// Writes `main.tf` with the `required_providers` block, the provider block if one is set, and `text`.
    pub fn main(&self, text: &str) -> Result<()> {
        let (name, source) = self.provider;
        let requirement = format!(
            "terraform {{\n  required_providers {{\n    {name} = {{ source = \"{source}\" }}\n  }}\n}}\n"
        );
        let block = &self.provider_block;
        self.write("main.tf", &format!("{requirement}\n{block}{text}"))
    }

    pub fn write(&self, name: &str, text: &str) -> Result<()> {
        fs::write(self.folder.join(name), text).with_context(|| format!("writing {name}"))
    }

    /// Runs `tofu` and waits for it to exit.
    pub fn run(&self, arguments: &[&str]) -> Result<Run> {
        self.start(arguments)?.wait()
    }

    /// Starts `tofu` in the background.
    pub fn start(&self, arguments: &[&str]) -> Result<RunningCommand> {
        self.spawn(
            format!("tofu {}", arguments.join(" ")),
            &self.tofu,
            arguments,
        )
    }

    /// Runs shell commands as a user would type them, and stops at the first that fails. `tofu` asks no questions.
    pub fn shell(&self, script: &str) -> Result<Run> {
        // Without a mirror, `tofu init` would ask the registry for the provider, although the workspace overrides it.
        let init = if self.has_mirror {
            ""
        } else {
            "if [ $1 = init ]; then set -- get; fi;"
        };
        let tofu = format!(
            "tofu() {{ {init} TF_CLI_ARGS=-no-color TF_CLI_ARGS_apply=-auto-approve {} \"$@\"; }}",
            self.tofu.display()
        );
        self.spawn(
            script.to_owned(),
            Path::new("sh"),
            &["-ec", &format!("{tofu}\n{script}")],
        )?
        .wait()
    }

    /// Starts another program than `tofu` in the background.
    pub fn start_program(&self, program: &Path, arguments: &[&str]) -> Result<RunningCommand> {
        let typed = format!("{} {}", program.display(), arguments.join(" "));
        self.spawn(typed, program, arguments)
    }

    fn spawn(&self, typed: String, program: &Path, arguments: &[&str]) -> Result<RunningCommand> {
        let output = tempfile::Builder::new()
            .prefix("output-")
            .tempfile_in(&self.folder)?
            .into_temp_path()
            .keep()?;
        let file = File::create(&output).context("creating the output file")?;
        let mut command = match &self.wrapper {
            None => Command::new(program),
            Some((wrapper, argument)) => {
                let mut inside = Command::new(wrapper);
                inside.arg(argument).arg(program);
                inside
            }
        };
        command
            .args(arguments)
            .current_dir(&self.folder)
            .env_clear();
        command.env("PATH", std::env::var_os("PATH").unwrap_or_default());
        command
            .env("HOME", self.folder.join("home"))
            .env("TF_CLI_CONFIG_FILE", self.folder.join("home/tofu.rc"));
        command
            .env("CHECKPOINT_DISABLE", "1")
            .env("TF_IN_AUTOMATION", "1");
        // A killed provider leaves the folder of its socket behind. There it goes with the run's folder.
        command.env("PLUGIN_UNIX_SOCKET_DIR", &self.socket_folder);
        // Without `endpoints` the provider uses the local Incus socket. Keep it away from this machine's real Incus.
        command.env("INCUS_DIR", self.folder.join("home"));
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        command
            .stdin(Stdio::null())
            .stdout(file.try_clone()?)
            .stderr(file);
        // Start a new process group, so that a simulated Ctrl-C reaches OpenTofu and the provider but not the runner.
        let child = command
            .process_group(0)
            .spawn()
            .with_context(|| format!("starting {typed}"))?;
        Ok(RunningCommand {
            command_line: typed,
            _running: Running::register(child.id()),
            child,
            output,
            since: Instant::now(),
            timeout: self.timeout,
        })
    }

    pub fn validate(&self) -> Result<Run> {
        self.run(&["validate", "-no-color"])
    }

    /// Runs `tofu plan` and saves the plan. The exit code is 0 without changes and 2 with changes.
    pub fn plan(&self) -> Result<Run> {
        self.run(&[
            "plan",
            "-no-color",
            "-input=false",
            "-detailed-exitcode",
            "-out=plan",
        ])
    }

    pub fn apply(&self) -> Result<Run> {
        self.run(&["apply", "-no-color", "-input=false", "-auto-approve"])
    }

    pub fn start_apply(&self) -> Result<RunningCommand> {
        self.start(&["apply", "-no-color", "-input=false", "-auto-approve"])
    }

    pub fn destroy(&self) -> Result<Run> {
        self.run(&["destroy", "-no-color", "-input=false", "-auto-approve"])
    }

    pub fn import(&self, address: &str, id: &str) -> Result<Run> {
        self.run(&["import", "-no-color", "-input=false", address, id])
    }

    /// Removes a resource from the state, and leaves the real object alone.
    pub fn forget(&self, address: &str) -> Result<Run> {
        self.run(&["state", "rm", address])?.succeeded()
    }

    /// Returns the warnings in the provider's log.
    pub fn logged_warnings(&self) -> String {
        let log = fs::read_to_string(self.folder.join(LOG)).unwrap_or_default();
        Vec::from_iter(log.lines().filter(|line| line.contains("[WARN]"))).join("\n")
    }

    /// Writes `main.tf` and applies it. The apply must succeed.
    pub fn deploy(&self, text: &str) -> Result<Run> {
        self.main(text)?;
        self.apply()?.succeeded()
    }

    /// Checks that an apply succeeds, and that the next plan is empty. Returns that plan.
    pub fn apply_to_empty_plan(&self) -> Result<Run> {
        self.apply()?.succeeded()?;
        self.expect_empty_plan()
    }

    /// Checks that a plan has changes, and that an apply succeeds.
    pub fn apply_changes(&self) -> Result<Run> {
        self.expect_changes()?;
        self.apply()?.succeeded()
    }

    /// Checks that a plan is empty, and that a destroy succeeds. Most scenarios end with this.
    pub fn destroy_after_empty_plan(&self) -> Result<()> {
        self.expect_empty_plan()?;
        self.destroy()?.succeeded().map(drop)
    }

    /// Runs `apply` or `destroy` with `-target`, for only one resource.
    pub fn run_targeted(&self, command: &str, address: &str) -> Result<Run> {
        let target = format!("-target={address}");
        self.run(&[command, "-auto-approve", "-no-color", &target])
    }

    /// Checks that a plan fails and prints `text`.
    pub fn plan_fails_with(&self, text: &str) -> Result<Run> {
        self.plan()?.failed()?.says(text)
    }

    /// Checks that an apply succeeds and prints `text`.
    pub fn apply_succeeds_with(&self, text: &str) -> Result<Run> {
        self.apply()?.succeeded()?.says(text)
    }

    /// Checks that an apply fails and prints `text`.
    pub fn apply_fails_with(&self, text: &str) -> Result<Run> {
        self.apply()?.failed()?.says(text)
    }

    pub fn expect_empty_plan(&self) -> Result<Run> {
        let plan = self.plan()?;
        ensure!(
            plan.code == Some(0),
            "expected an empty plan: {}",
            plan.describe()
        );
        Ok(plan)
    }

    pub fn expect_changes(&self) -> Result<Run> {
        let plan = self.plan()?;
        ensure!(
            plan.code == Some(2),
            "expected a plan with changes: {}",
            plan.describe()
        );
        Ok(plan)
    }

    /// Returns the unzipped content of the last saved plan, so that it can be searched.
    pub fn plan_file(&self) -> Result<String> {
        let file = self.folder.join("plan");
        process::run(&mut process::tool(
            "busybox",
            &["unzip", "-p", &file.to_string_lossy()],
        ))
    }

    /// Returns the last saved plan as JSON.
    pub fn planned(&self) -> Result<Value> {
        self.show(&["show", "-json", "plan"])
    }

    /// Returns the change for a resource address in the last saved plan.
    pub fn planned_change(&self, address: &str) -> Result<Value> {
        let plan = self.planned()?;
        let changes = plan["resource_changes"]
            .as_array()
            .cloned()
            .unwrap_or_default();
        let change = changes
            .into_iter()
            .find(|change| change["address"] == address);
        Ok(change.with_context(|| format!("the plan has nothing for {address}"))?["change"].take())
    }

    /// Returns the state as JSON.
    pub fn state(&self) -> Result<Value> {
        self.show(&["show", "-json"])
    }

    /// Returns the provider's schemas as OpenTofu reports them.
    pub fn schemas(&self) -> Result<Value> {
        let mut schemas = self.show(&["providers", "schema", "-json"])?;
        let providers = schemas["provider_schemas"].as_object_mut();
        let provider = providers.and_then(|providers| providers.values_mut().next());
        Ok(provider.context("OpenTofu knows of no provider")?.take())
    }

    /// Returns the attributes of a resource in the state, or `None` if the state lacks it.
    pub fn state_of(&self, address: &str) -> Result<Option<Value>> {
        let state = self.state()?;
        let resources = state["values"]["root_module"]["resources"]
            .as_array()
            .cloned()
            .unwrap_or_default();
        let resource = resources
            .into_iter()
            .find(|resource| resource["address"] == address);
        Ok(resource.map(|mut resource| resource["values"].take()))
    }

    /// Returns the attributes of a resource that must be in the state.
    pub fn attributes(&self, address: &str) -> Result<Value> {
        self.state_of(address)?
            .with_context(|| format!("the state has no {address}"))
    }

    fn show(&self, arguments: &[&str]) -> Result<Value> {
        let run = self.run(arguments)?.succeeded()?;
        // Warnings may come first. The JSON document is a single line.
        let line = run
            .output
            .lines()
            .find(|line| line.starts_with('{'))
            .unwrap_or("{}");
        serde_json::from_str(line)
            .with_context(|| format!("parsing the output of {}", run.command_line))
    }
}

impl RunningCommand {
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    pub fn printed(&self) -> String {
        fs::read_to_string(&self.output).unwrap_or_default()
    }

    /// Returns the last lines of the provider's log, which all commands of the workspace share.
    fn log_tail(&self) -> String {
        let log = self.output.with_file_name(LOG);
        let log = fs::read_to_string(log).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(SHOWN_LINES)..].join("\n")
    }

    pub fn has_ended(&mut self) -> Result<bool> {
        Ok(self
            .child
            .try_wait()
            .context("checking whether the command has exited")?
            .is_some())
    }

    /// Simulates Ctrl-C by sending SIGINT to the process group.
    pub fn interrupt(&self) -> Result<()> {
        let group = i32::try_from(self.child.id())
            .ok()
            .and_then(Pid::from_raw)
            .context("a process id")?;
        rustix::process::kill_process_group(group, Signal::INT).context("pressing Ctrl-C")
    }

    /// Kills the command and its descendants.
    pub fn kill(self) -> Result<Run> {
        process::kill_and_wait(&process::with_descendants(&[self.child.id()]))?;
        self.wait()
    }

    /// Waits for the command to exit. After a timeout, kills it and fails.
    pub fn wait(mut self) -> Result<Run> {
        let mut code = None;
        let child = &mut self.child;
        let ended = wait_until(&format!("{} ends", self.command_line), self.timeout, || {
            let status = child.try_wait()?;
            code = status.and_then(|status| status.code());
            Ok(status.is_some())
        });
        if let Err(error) = ended {
            process::kill_and_wait(&process::with_descendants(&[self.child.id()]))?;
            self.child.wait()?;
            bail!(
                "{error:#}; it printed:\n{}\nthe provider logged:\n{}",
                self.printed(),
                self.log_tail()
            );
        }
        Ok(Run {
            output: self.printed(),
            took: self.since.elapsed(),
            command_line: self.command_line,
            code,
        })
    }
}
