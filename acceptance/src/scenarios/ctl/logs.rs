//! Tests `homelabctl logs`: repeated calls, and following an app through a successful and a failed rollout.

use anyhow::{Result, ensure};

use super::{Background, Site};
use crate::lab::Lab;
use crate::scenario::Context;

/// Returns the HCL of an app whose workloads print their version when they start. `check` is the health check's
/// command.
fn app(replicas: u32, version: &str, check: &str) -> String {
    format!(
        r#"
resource "homelab_app" "talk" {{
  name     = "talk"
  type     = "generic-exclusive"
  replicas = {replicas}
  image    = {{ alias = "app/v1" }}
  workload = {{
    logs        = "console"
    environment = {{ LINE = "starting {version}" }}
    # LXC splits the command at each space.
    config = {{ "raw.lxc" = "lxc.init.cmd = /bin/sh -c echo$IFS$LINE;exec$IFS/sbin/init" }}
  }}
  health   = {{ check = {{ exec = {{ command = ["{check}"] }} }}, min_healthy_time = "1s", healthy_deadline = "{deadline}" }}
}}
"#,
        deadline = if check == "false" { "6s" } else { "60s" },
    )
}

fn say(site: &Site, replica: u32, line: &str) -> Result<()> {
    let said = site.run(&format!(
        "$CTL exec talk --replica {replica} -- sh -c 'echo {line} >/dev/console'"
    ))?;
    ensure!(said.0 == Some(0), "{said:?}");
    Ok(())
}

pub(super) fn follows(context: &Context) -> Result<()> {
    // `status` names the instances of other fleets, so it would keep changing on a shared lab.
    let lab = Lab::up("logs", 1)?;
    let site = Site::new(context, &lab, "validate-logs")?;
    site.declare(&app(2, "one", "echo"))?.apply()?.succeeded()?;
    let workloads = site.observer.workloads("talk")?;
    let (first, second) = (&workloads[0].name, &workloads[1].name);
    let (code, lines, _) = site.run("$CTL logs talk")?;
    let expected = format!("{first} | starting one\n{second} | starting one\n");
    ensure!(code == Some(0) && lines == expected, "{lines:?}");

    say(&site, 1, "later")?;
    let again = site.run("$CTL logs talk")?;
    ensure!(again.1 == format!("{second} | later\n"), "{again:?}");
    ensure!(
        again
            .2
            .contains(&format!("{first} has printed nothing since")),
        "{again:?}"
    );
    let wrong = site.run("$CTL logs talk --replica 2")?;
    ensure!(
        wrong.0 == Some(1) && wrong.2.contains("Its replicas are: 0, 1"),
        "{wrong:?}"
    );

    super::status::shows(&site, || site.observer.stop(second))?;
    for _ in 0..2 {
        let whole = site.run("$CTL logs talk --replica 1")?;
        ensure!(whole.1 == "starting one\nlater\n", "{whole:?}");
    }
    site.declare(&app(1, "one", "echo"))?.apply()?.succeeded()?;

    let mut follower = Background::start(&site, "followed", "$CTL logs talk -f")?;
    say(&site, 0, "followed")?;
    follower.wait_for("followed\n")?;
    site.declare(&app(1, "two", "echo"))?.apply()?.succeeded()?;
    follower.wait_for("starting two\n")?;
    let printed = follower.printed();
    ensure!(printed.matches("followed\n").count() == 1, "{printed}");

    // Reading a console empties it. If `logs -f` read the candidate's console, the apply's error would lack its output.
    let failed = site.declare(&app(1, "three", "false"))?.apply()?.failed()?;
    failed.says("its last output: starting three")?;
    site.workspace.destroy()?.succeeded()?;
    ensure!(follower.exit_code()? == Some(0), "{}", follower.printed());
    follower.wait_for("app talk was destroyed")
}
