//! Tests that a reloaded file reaches every replica, and the workloads that the agent and a move create later.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::site::{QUICK, Site, WEB};
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::agent::site::quick_agent;
use crate::scenarios::exec_in;

/// The apps and their numbers of workloads. The provider has no route to them, and checks each in another way.
const APPS: [(&str, usize); 4] = [("each", 3), ("pair", 2), ("private", 1), ("single", 1)];

fn hcl(directive: &str) -> String {
    let agent = quick_agent();
    let caddy = format!(
        r#"image      = {{ reference = "caddy:2" }}
  health     = {{ check = {{ http = {{ port = 80 }} }}, {QUICK}, healthy_deadline = "1m" }}
  depends_on = [homelab_app.agent]
  files = {{
    "/etc/caddy/Caddyfile" = {{
      content = ":80 {{\n{directive}\n}}\n"
      reload  = {{ command = ["caddy", "reload", "--config", "/etc/caddy/Caddyfile"] }}
    }}
  }}"#
    );
    format!(
        r#"{agent}
resource "homelab_app" "each" {{
  name     = "each"
  type     = "generic-stateless"
  replicas = "per-node"
  {caddy}
}}

resource "homelab_app" "pair" {{
  name     = "pair"
  type     = "generic-stateless"
  replicas = 2
  service  = {{ ports = ["8080:80"] }}
  {caddy}
}}

resource "homelab_stack" "private" {{
  name       = "private"
  member     = "m1"
  isolated   = true
  depends_on = [homelab_app.agent]
}}

resource "homelab_app" "private" {{
  name  = "private"
  stack = homelab_stack.private.name
  {caddy}
}}

resource "homelab_app" "single" {{
  name      = "single"
  type      = "generic-exclusive"
  replicas  = 1
  service   = {{ ports = ["80"], address = "{WEB}" }}
  volumes   = {{ data = {{ path = "/data" }} }}
  placement = {{ allow_stop = true }}
  standby   = {{ every = "1m", failover = "auto" }}
  {caddy}
}}
"#
    )
}

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::three_members(context, "reload3")?;
    site.deploy(&hcl("respond one"))?;
    let before = runs(&site)?;

    site.declare(&hcl("respond two"))?.apply_to_empty_plan()?;
    for (app, count) in APPS {
        expect_answers(&site, app, count, "a reload")?;
    }
    ensure!(runs(&site)? == before, "a workload has restarted");

    let observer = site.observer();
    let is_on_m2 = observer.workloads("single")?[0].location == "m2";
    let target = if is_on_m2 { "m3" } else { "m2" };
    site.sh(&format!("$CTL move single {target} --yes"))?;
    expect_answers(&site, "single", 1, "a move")?;

    let before = runs(&site)?;
    for (directive, reason) in [
        ("nonsense", "unrecognized directive"),
        ("respond 500", "answered 500"),
    ] {
        let mut apply = site.declare(&hcl(directive))?.apply_fails_with(reason)?;
        for (app, count) in APPS {
            apply = apply.says(&format!("The reload of app {app} failed"))?;
            expect_answers(&site, app, count, directive)?;
        }
    }
    kill_an_apply(&site)?;
    ensure!(runs(&site)? == before, "a workload has restarted");

    // The last declaration is still the broken one.
    let (lost, _) = site.run_of("each")?;
    observer.delete(&lost)?;
    expect_answers(&site, "each", 3, "the loss of a replica")?;

    site.wait_for_status("would fail over automatically")?;
    site.lab.cut_power(&[site.lab.member(target)?])?;
    wait_until("the app fails over", Duration::from_secs(400), || {
        let answer = site.sh(&format!("curl -s -m 3 --noproxy '*' {WEB} || true"))?;
        ensure!(
            ["", "two"].contains(&answer.as_str()),
            "the app answers {answer:?} after a failover"
        );
        Ok(!answer.is_empty())
    })
}

/// Kills the apply while the apps serve a file that fails their check. The agent must put the old one back.
fn kill_an_apply(site: &Site) -> Result<()> {
    let apply = site.declare(&hcl("respond 503"))?.start_apply()?;
    let request = format!("curl -s -m 3 --noproxy '*' -o /dev/null -w '%{{http_code}}' {WEB}");
    wait_until("the new file serves", Duration::from_secs(120), || {
        Ok(site.workspace.shell(&request)?.output.trim() == "503")
    })?;
    apply.kill()?;
    for (app, count) in APPS {
        site.wait_for_status(&format!("The rollout of app {app} has failed"))?;
        expect_answers(site, app, count, "a killed apply")?;
    }
    Ok(())
}

/// Returns the name and the start time of each workload.
fn runs(site: &Site) -> Result<Vec<(String, String)>> {
    let observer = site.observer();
    let mut runs = Vec::new();
    for (app, _) in APPS {
        for workload in observer.workloads(app)? {
            let started_at = observer.instance(&workload.name)?["last_used_at"].to_string();
            runs.push((workload.name, started_at));
        }
    }
    runs.sort();
    Ok(runs)
}

/// Waits until `count` workloads of the app answer with the last good file.
fn expect_answers(site: &Site, app: &str, count: usize, event: &str) -> Result<()> {
    let observer = site.observer();
    let check = "wget -q -O - http://127.0.0.1 | grep -qx two";
    wait_until(&format!("{app} answers"), Duration::from_secs(180), || {
        let all = observer.workloads(app)?.into_iter();
        let good = all.filter(|one| exec_in(&observer, &one.name, check).is_ok());
        Ok(good.count() == count)
    })
    .with_context(|| format!("after {event}"))
}
