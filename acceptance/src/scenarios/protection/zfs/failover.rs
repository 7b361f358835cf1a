//! Tests the failover of a stack on encrypted ZFS pools.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::site::{Site, TIMEOUT};
use crate::lab::{Incus, Lab, VERSION_1};
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::agent::site::agent;
use crate::scenarios::{App, endpoint, exec_in, provider};

const APPS: [&str; 2] = ["db", "web"];

const STACK: &str = r#"
resource "homelab_stack" "wiki" {
  name       = "wiki"
  member     = "m2"
  standby    = { every = "1m" }
  depends_on = [homelab_app.agent]
}
"#;

const IN_STACK: &str = r#"
  stack   = homelab_stack.wiki.name
  volumes = { data = { path = "/data", pool = "data", size = "40MiB" } }
"#;

pub(crate) fn run(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let lab = Lab::up_bare("zfs-stack", 1, Incus::V7)?;
    let _mirror = lab.mirror()?;
    let site = Site::up(context, &lab)?;
    site.log("the cluster is ready");
    let mut workspace = context.workspace("zfs-stack")?;
    workspace.enter(&lab);
    workspace.set_timeout(TIMEOUT);
    workspace.main(&hcl(&site))?;
    workspace.apply()?.succeeded()?;
    site.log("the stack runs");

    // The second copy is incremental.
    for round in [1, 2] {
        exec_in_each(&site, "m2", &format!("echo $app >/data/round{round}"))?;
        site.next_copy()?;
        site.log(&format!("copy {round} is good"));
    }

    site.machines.control("cut 2")?;
    retry(&site, "m2 is offline", || {
        let member = site.observer.get("/1.0/cluster/members/m2")?;
        ensure!(member["status"] == "Offline", "{member}");
        Ok(())
    })?;
    let said = site.ctl("fence-confirm m2 --yes")?;
    ensure!(said.contains("on m1 from a copy"), "{said}");
    retry(&site, "both apps run on m1", || {
        exec_in_each(&site, "m1", "true")
    })?;
    site.log("the stack has failed over");
    exec_in_each(
        &site,
        "m1",
        "grep -q ' /data zfs ' /proc/mounts && grep -x $app /data/round1 && grep -x $app /data/round2 && echo $app >/data/round3",
    )
}

fn hcl(site: &Site) -> String {
    let apps = APPS.map(|name| {
        let app = App {
            more: IN_STACK.to_owned(),
            ..App::new(name, 1, VERSION_1)
        };
        app.exclusive_hcl().replace("\"30s\"", "\"5m\"")
    });
    provider(&[endpoint(site.observer.socket())], "homelab")
        + &agent("health = { min_healthy_time = \"2s\", healthy_deadline = \"10m\" }\n")
        + STACK
        + &apps.concat()
}

/// Runs `script` in each app's workload on `member`, with the app's name in `$app`.
fn exec_in_each(site: &Site, member: &str, script: &str) -> Result<()> {
    for app in APPS {
        let workloads = site.observer.workloads(app)?;
        let workload = workloads
            .iter()
            .find(|one| one.location == member)
            .with_context(|| format!("{app} has no workload on {member}"))?;
        exec_in(
            &site.observer,
            &workload.name,
            &format!("app={app}; {script}"),
        )?;
    }
    Ok(())
}

/// Polls slowly, because each request costs the emulator time.
fn retry(site: &Site, what: &str, attempt: impl Fn() -> Result<()>) -> Result<()> {
    wait_until(what, TIMEOUT, || {
        sleep(Duration::from_secs(10));
        Ok(attempt().is_ok())
    })
    .with_context(|| format!("{:?}\n{:?}", attempt(), site.ctl("status")))
}
