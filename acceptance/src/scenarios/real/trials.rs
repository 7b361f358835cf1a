//! Changes an app whose health wait has the default settings.

use std::time::Duration;

use anyhow::{Result, ensure};

use super::site::Site;
use crate::scenario::Context;

/// The program doesn't start in the mode `broken`. With the image 1.37, it crashes after 20 s.
const APP: &str = r#"
resource "homelab_app" "note" {
  name     = "note"
  type     = "generic-exclusive"
  replicas = 1
  image    = { reference = "busybox:1.36" }
  volumes  = { data = { path = "/data" } }
  health   = { check = { exec = { command = ["pidof", "sleep"] } } }
  workload = {
    environment = { MODE = "first" }
    command     = ["sh", "-c", "trap exit TERM; test $MODE != broken || exit 3; time=9999; ! grep -q 1.37 /etc/image-tag || time=20; sleep $time & wait"]
  }
}
"#;

/// How long a new image must stay healthy. No other change may wait that long.
const FULL_TRIAL: Duration = Duration::from_secs(30);

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::up(&context.programs, "trials", 1)?;
    let workspace = &site.workspace;
    workspace.deploy(APP)?;

    site.edit("\"first\"", "\"second\"")?;
    let took = workspace.apply()?.succeeded()?.took;
    ensure!(took < FULL_TRIAL, "a changed variable took {took:?}");
    let homelabctl = context.programs.homelabctl()?;
    let restart = workspace.start_program(&homelabctl, &["restart", "note"])?;
    let took = restart.wait()?.succeeded()?.took;
    ensure!(took < FULL_TRIAL, "a restart took {took:?}");

    let serving = site.lab.observer().only_workload("note")?.name;
    for (good, bad) in [("\"second\"", "\"broken\""), (":1.36", ":1.37")] {
        site.edit(good, bad)?;
        workspace.apply_fails_with("ended by itself")?;
        let left = site.lab.observer().only_workload("note")?;
        ensure!(left.name == serving && left.is_running(), "{left:?}");
        site.edit(bad, good)?;
    }
    Ok(())
}
