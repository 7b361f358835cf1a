//! Tests `homelabctl exec` with pipes, and with a terminal that `script` provides.

use std::io::Write as _;

use anyhow::{Context as _, Result, ensure};
use rustix::process::Signal;

use super::{Background, Site};
use crate::lab::{Incus, Lab};
use crate::process::{self, tool};
use crate::scenario::Context;

pub(super) fn runs(context: &Context) -> Result<()> {
    let lab = Lab::up_with("ctl-exec", 2, Incus::V7)?;
    let registry = lab.registry()?;
    registry.push("app", "1", "v1", "app v1")?;
    let site = Site::new(context, &lab, "validate-exec")?;
    let app = format!(
        r#"
resource "homelab_app" "web" {{
  name     = "web"
  type     = "generic-stateless"
  replicas = 2
  image    = {{ server = "{}", protocol = "oci", alias = "app:1" }}
  workload = {{ user = "472:473", working_dir = "/www", entrypoint = ["sh", "-c", "echo up; exec sleep 3600"] }}
  health   = {{ min_healthy_time = "1s" }}
}}
"#,
        registry.server()
    );
    site.declare(&app)?.apply()?.succeeded()?;
    with_pipes(&site)?;
    with_terminal(&site)?;
    drop(registry);
    lab.down()
}

fn with_pipes(site: &Site) -> Result<()> {
    let workloads = site.observer.workloads("web")?;
    ensure!(
        workloads[0].location != workloads[1].location,
        "{workloads:#?}"
    );
    let ids = "sh -c 'echo $(busybox id -u) $(busybox id -g)'";
    let second = format!("{}\n", workloads[1].name);
    let no_program = format!(
        "homelabctl: {} has no program \"nope\"\n",
        workloads[0].name
    );
    let copy = |replica| {
        format!(
            "head -c 5000000 /dev/urandom >in; $CTL exec web --replica {replica} -- cat <in | cmp - in"
        )
    };
    for (line, code, stdout, stderr) in [
        (format!("$CTL exec web -- {ids}"), 0, "472 473\n", ""),
        (format!("$CTL exec web --user 0 -- {ids}"), 0, "0 0\n", ""),
        (
            "$CTL exec web --replica 1 -- busybox hostname".to_owned(),
            0,
            &second,
            "",
        ),
        (
            "echo in | $CTL exec web -- sh -c 'cat; echo err >&2; test -t 1 || exit 7'".to_owned(),
            7,
            "in\n",
            "err\n",
        ),
        ("$CTL exec web -- nope".to_owned(), 127, "", &no_program),
        (
            "$CTL exec web -- busybox yes | head -n 1".to_owned(),
            0,
            "y\n",
            "",
        ),
        ("$CTL exec web -- sh -c pwd".to_owned(), 0, "/www\n", ""),
        ("$CTL logs web --replica 1".to_owned(), 0, "up\n", ""),
        (copy(0), 0, "", ""),
        (copy(1), 0, "", ""),
    ] {
        let ran = site.run(&line)?;
        ensure!(
            ran == (Some(code), stdout.to_owned(), stderr.to_owned()),
            "{line}: {ran:?}"
        );
    }
    let full = site.run("$CTL exec web -- echo dump >/dev/full")?;
    ensure!(
        full.0 == Some(1) && full.2.contains("No space left"),
        "{full:?}"
    );

    let line =
        "$CTL exec web -- sh -c 'trap \"exit 9\" INT; echo ready; while sleep 0.1; do :; done'";
    let mut waiting = Background::start(site, "interrupted", line)?;
    waiting.wait_for("ready")?;
    process::signal(waiting.child.id(), Signal::INT);
    ensure!(waiting.exit_code()? == Some(9), "{}", waiting.printed());
    Ok(())
}

fn with_terminal(site: &Site) -> Result<()> {
    let inside = "until [ \"$(busybox stty size)\" = \"40 120\" ]; do busybox stty size; sleep 0.3; done; echo resized; read word; \
                  echo got $word; exit 5";
    let session = format!(
        "stty rows 40 cols 100; tty; $CTL exec web --replica 1 -- sh -c '{inside}'; code=$?; stty -a; exit $code"
    );
    site.workspace.write("session", &session)?;
    let mut script = Background::start(site, "terminal", "script -qec 'sh session' /dev/null")?;
    script.wait_for("40 100")?;
    let printed = script.printed();
    let terminal = printed.lines().next().context("no terminal")?.trim();
    process::run(&mut tool("stty", &["-F", terminal, "cols", "120"]))?;
    script.wait_for("resized")?;
    script
        .child
        .stdin
        .as_mut()
        .context("no input")?
        .write_all(b"hello\r")?;
    ensure!(script.exit_code()? == Some(5), "{}", script.printed());
    let printed = script.printed();
    let is_restored = printed.contains(" icanon");
    // Expect "hello" exactly twice. If the local terminal were not in raw mode, it would echo a third "hello".
    ensure!(
        printed.contains("got hello") && printed.matches("hello").count() == 2 && is_restored,
        "{printed}"
    );
    Ok(())
}
