//! Tests the jobs that an apply or a person runs.

use anyhow::{Result, ensure};

use super::listed;
use crate::scenario::Context;
use crate::scenarios::agent::site::Site;
use crate::scenarios::protection::site::one_server;

/// Returns a stack with an app of this version, a job that runs `script` before it, and a command in the app.
fn hcl(tag: &str, script: &str) -> String {
    format!(
        r#"
locals {{
  image   = {{ reference = "ghcr.io/miniflux/miniflux:{tag}" }}
  volumes = {{ data = {{ from_stack = "data", path = "/data" }} }}
}}

resource "homelab_stack" "shop" {{
  name    = "shop"
  volumes = {{ data = {{ pool = "data", owner = "65534:65534" }} }}
}}

resource "homelab_job" "migrate" {{
  name       = "migrate"
  stack      = homelab_stack.shop.name
  image      = local.image
  volumes    = local.volumes
  secrets_wo = {{ PASSWORD = "correct-horse" }}
  workload   = {{ entrypoint = ["/bin/sh", "-c", "test $PASSWORD && echo {tag} >>/data/runs && {script}"] }}
}}

resource "homelab_app" "web" {{
  name       = "web"
  stack      = homelab_stack.shop.name
  image      = local.image
  volumes    = local.volumes
  health     = {{ min_healthy_time = "2s" }}
  workload   = {{ entrypoint = ["/bin/sh", "-c", "trap exit TERM; test -s /data/runs && while sleep 0.3; do :; done"] }}
  depends_on = [homelab_job.migrate]
}}

resource "homelab_job" "report" {{
  name = "report"
  exec = {{ app = homelab_app.web.name, command = ["sh", "-c", "echo $0 $(id -u) $(cat /data/runs); test ! -e /data/stop", "a b;"] }}
}}
"#
    )
}

pub(super) fn run(context: &Context) -> Result<()> {
    let (site, _mirror) = one_server(context, "jobs")?;
    site.declare(&hcl("2.2.9", "echo done"))?
        .apply_to_empty_plan()?;
    expect_runs(&site, "2.2.9")?;
    let old = site.observer.only_workload("web")?.name;

    site.declare(&hcl("2.2.10", "echo no such table >&2; exit 3"))?
        .apply()?
        .failed()?
        .says_all(&["exit code 3", "no such table"])?;
    let web = site.observer.only_workload("web")?;
    ensure!(web.name == old && web.is_running(), "web has changed");
    site.reports("migrate")?;
    ensure!(site.ctl("logs migrate")?.contains("no such table"));
    ensure!(listed(&site, "migrate")?["exit_code"] == 3);

    let waiting = "echo waiting; until test -e /data/go; do sleep 0.3; done";
    let apply = site.declare(&hcl("2.2.10", waiting))?.start_apply()?;
    site.until("the job runs", || {
        Ok(site.ctl("logs migrate")?.contains("waiting"))
    })?;
    apply.kill()?;
    let apply = site.workspace.start_apply()?;
    site.until("the second apply waits", || {
        Ok(apply.printed().contains("homelab_job.migrate: Modifying"))
    })?;
    site.incus(&format!("exec {old} -- touch /data/go"))?;
    apply.wait()?.succeeded()?;
    expect_runs(&site, "2.2.9 2.2.10 2.2.10")?;
    site.wait_until_settled()?;

    let web = site.observer.only_workload("web")?.name;
    site.incus(&format!("exec {web} -- touch /data/stop"))?;
    let (has_succeeded, printed) = site.try_ctl("run report")?;
    ensure!(
        !has_succeeded && printed.contains("exit code 1"),
        "{printed}"
    );
    site.incus(&format!("exec {web} -- rm /data/stop"))?;
    site.ctl("run report")?;
    expect_earlier_runs(&site)?;

    let state = site.workspace.state()?.to_string();
    ensure!(!state.contains("correct-horse"), "the state has a secret");
    site.workspace.destroy_after_empty_plan()?;
    let left = site.observer.instances("default")?;
    ensure!(left.is_empty(), "these instances are left: {left:?}");
    Ok(())
}

/// Checks that the failed run of `migrate` is still on record, with its own output.
fn expect_earlier_runs(site: &Site) -> Result<()> {
    let runs = site.ctl_json("history --runs migrate")?;
    let codes = runs.as_array().into_iter().flatten();
    ensure!(codes.map(|run| &run["exit_code"]).eq(&[0, 3, 0]), "{runs}");
    let id = runs[1]["id"].as_str().unwrap_or_default();
    let printed = site.ctl(&format!("logs migrate --run {id}"))?;
    ensure!(
        printed.contains("no such table") && !printed.contains("waiting"),
        "{printed}"
    );
    let table = site.ctl("history --runs")?;
    ensure!(
        table.contains("job report") && table.contains("it has failed with exit code 3"),
        "{table}"
    );
    Ok(())
}

/// Checks the tags that the runs of `migrate` have written. The command runs as the app's user, and gets its argument as it is.
fn expect_runs(site: &Site, tags: &str) -> Result<()> {
    let printed = site.ctl("run report")?;
    ensure!(
        printed.starts_with(&format!("a b; 65534 {tags}\n")),
        "the runs are not {tags}: {printed}"
    );
    Ok(())
}
