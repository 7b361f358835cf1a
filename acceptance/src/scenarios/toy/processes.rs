//! Tests the provider process: unknown configuration, `--debug`, a panic, and a kill.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::process::{Child, ChildStdout, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use rustix::process::Signal;
use serde_json::{Value, json};

use super::ToyFixture;
use crate::interrupt::Running;
use crate::process::{self, tool, wait_until};
use crate::scenario::Context;

/// The timeout for steps that should be immediate.
const SOON: Duration = Duration::from_secs(10);

/// Tests a provider configuration that is unknown until the apply.
pub(super) fn configured_late(room: &ToyFixture) -> Result<()> {
    let folder = room.boxes.display();
    room.workspace.main(&format!(
        r#"
resource "terraform_data" "folder" {{ input = "{folder}" }}
provider "toy" {{ folder = terraform_data.folder.output }}
resource "toy_box" "a" {{ name = "a" }}
data "toy_count" "all" {{
  prefix     = ""
  depends_on = [toy_box.a]
}}
output "boxes" {{ value = data.toy_count.all.count_of_boxes }}
"#
    ))?;
    room.workspace.expect_changes()?;
    let change = room.workspace.planned_change("toy_box.a")?;
    ensure!(
        change["actions"] == json!(["create"]) && change["after"]["id"] == "box/a",
        "planned: {change}"
    );
    room.workspace.apply()?.succeeded()?;
    ensure!(room.names()?.contains("a"), "the box was not created");
    let boxes = room.workspace.state()?["values"]["outputs"]["boxes"]["value"].take();
    ensure!(boxes == 1, "the data source saw {boxes} boxes");
    room.workspace.expect_empty_plan()?;
    // If the provider's `folder` is still unknown when the plan reads a data source, the plan fails with a clear error.
    room.workspace.write(
        "now.tf",
        "resource \"terraform_data\" \"later\" {}\n\
         provider \"toy\" {\n  alias  = \"late\"\n  folder = terraform_data.later.id\n}\n\
         data \"toy_count\" \"now\" { provider = toy.late }\n",
    )?;
    room.workspace
        .plan_fails_with("The folder of the boxes is not known")
        .map(drop)
}

/// A toy provider started with `--debug`. Dropping this kills it.
struct DebugProvider {
    child: Child,
    output: BufReader<ChildStdout>,
    _running: Running,
}

impl DebugProvider {
    fn start(context: &Context, log: File) -> Result<DebugProvider> {
        let program = context.programs.toy()?;
        let mut command = tool(&program.to_string_lossy(), &["--debug"]);
        command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(log);
        let mut child = command.spawn().context("starting the toy")?;
        let running = Running::register(child.id());
        let output = child.stdout.take().context("its output")?;
        Ok(DebugProvider {
            child,
            output: BufReader::new(output),
            _running: running,
        })
    }

    /// Reads the value of `TF_REATTACH_PROVIDERS` that the provider prints.
    fn variable(&mut self) -> Result<String> {
        let mut line = String::new();
        self.output.read_line(&mut line).context("its first line")?;
        let value = line.trim_end().strip_prefix("TF_REATTACH_PROVIDERS='");
        let value = value.and_then(|rest| rest.strip_suffix('\''));
        Ok(value
            .with_context(|| format!("expected TF_REATTACH_PROVIDERS='…', got: {line}"))?
            .to_owned())
    }
}

impl Drop for DebugProvider {
    fn drop(&mut self) {
        let _ = process::kill_and_wait(&[self.child.id()]);
        let _ = self.child.wait();
    }
}

pub(super) fn reattached(mut room: ToyFixture, context: &Context) -> Result<()> {
    room.main("resource \"toy_box\" \"a\" { name = \"a\" }\n")?;
    // With an empty CLI configuration, OpenTofu can use only the running provider.
    room.workspace.write("home/tofu.rc", "")?;
    room.workspace.plan()?.failed()?;
    let log = room.workspace.folder().join("toy.log");
    let mut toy = DebugProvider::start(context, File::create(&log)?)?;
    let variable = toy.variable()?;
    let told: Value = serde_json::from_str(&variable).context("parsing TF_REATTACH_PROVIDERS")?;
    let socket = &told["registry.opentofu.org/example/toy"]["Addr"]["String"];
    let socket = socket.as_str().context("a socket")?.to_owned();
    room.workspace.set("TF_REATTACH_PROVIDERS", &variable);
    room.workspace.apply_changes()?;
    ensure!(room.names()?.contains("a"), "the box was not created");
    room.workspace.destroy_after_empty_plan()?;
    room.expect_boxes(&[])?;

    let pid = toy.child.id();
    ensure!(
        process::is_alive(pid),
        "the provider exited when a tofu command ended"
    );
    process::signal(pid, Signal::INT);
    let mut status = None;
    wait_until("the toy ends on Ctrl-C", SOON, || {
        status = toy.child.try_wait()?;
        Ok(status.is_some())
    })?;
    let log = fs::read_to_string(log)?;
    ensure!(
        status.is_some_and(|status| status.success()),
        "the provider exited with an error: {log}"
    );
    ensure!(!fs::exists(&socket)?, "the provider left its socket behind");
    // `TF_REATTACH_PROVIDERS` still points to the provider that has exited, so a plan fails.
    room.workspace.plan()?.failed().map(drop)
}

pub(super) fn broken(room: &ToyFixture) -> Result<()> {
    let boxes = |note: &str, work_time: &str| {
        format!(
            r#"
resource "toy_box" "well" {{
  count = 3
  name  = "well-${{count.index}}"
}}
resource "toy_box" "bad" {{
  name       = "bad"
  note       = "{note}"
  work_time  = "{work_time}"
  depends_on = [terraform_data.begin]
}}
resource "terraform_data" "begin" {{}}
resource "toy_box" "after" {{
  name       = "after"
  depends_on = [toy_box.bad]
}}
"#
        )
    };
    let has_well = || -> Result<()> {
        for index in 0..3 {
            room.workspace
                .attributes(&format!("toy_box.well[{index}]"))?;
        }
        Ok(())
    };
    room.main(&boxes("panic", "10ms"))?;
    let applied = room.workspace.apply()?.failed()?;
    // OpenTofu shows the panic as an error of the resource that caused it, and the provider process keeps running.
    applied
        .says("the box is cursed")?
        .says("with toy_box.bad")?
        .says_not("Plugin did not respond")?;
    has_well()?;
    ensure!(room.workspace.state_of("toy_box.after")?.is_none());
    room.apply(&boxes("fine", "10ms"))?;
    room.workspace.expect_empty_plan()?;

    // If the provider is killed, OpenTofu reports that and keeps the state that it has.
    room.main(&boxes("slow now", "1m"))?;
    let applying = room.workspace.start_apply()?;
    wait_until("the update has started", SOON, || {
        Ok(applying.printed().contains("toy_box.bad: Modifying..."))
    })?;
    let is_provider = |pid: &u32| {
        fs::read_link(format!("/proc/{pid}/exe"))
            .is_ok_and(|program| program.ends_with("terraform-provider-toy"))
    };
    let mut providers = process::with_descendants(&[applying.pid()]);
    providers.retain(is_provider);
    ensure!(!providers.is_empty(), "found no provider process to kill");
    process::kill_and_wait(&providers)?;
    applying.wait()?.failed()?.says("did not respond")?;
    has_well()?;
    let attributes = room.workspace.attributes("toy_box.bad")?;
    ensure!(attributes["note"] == "fine", "{attributes}");
    room.apply(&boxes("fine again", "10ms"))?;
    room.workspace.expect_empty_plan().map(drop)
}
