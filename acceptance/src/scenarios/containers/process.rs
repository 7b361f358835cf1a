//! Tests how the program of an OCI container starts, exits and stops.

use anyhow::{Result, ensure};

use super::expect_output;
use crate::lab::{Incus, Lab, NETWORK, POOL, Registry};
use crate::scenario::Context;
use crate::scenarios::agent::site::Site;
use crate::scenarios::endpoint;

/// A program that needs three seconds to save its data. It logs its starts and stops in `/data/log`.
pub(super) const SLOW_SAVER: &str =
    "trap 'echo stop >>/data/log; sleep 3; echo saved >>/data/log; exit' TERM
if [ $$ = 1 ]; then echo first; else echo child; fi >>/data/log
while :; do sleep 1 & wait; done";

pub(super) const QUICK: &str = "health = { min_healthy_time = \"1s\" }";

/// Starts a lab whose registry has the image of [`app`].
pub(super) fn site(
    context: &Context,
    slug: &str,
    members: usize,
    incus: Incus,
) -> Result<(Registry, Site)> {
    let lab = Lab::up_with(slug, members, incus)?;
    lab.connect_default_profile()?;
    let registry = lab.registry()?;
    registry.push("tool", "v1", "v1", "started")?;
    Ok((registry, Site::empty(context, lab)?))
}

/// Returns the HCL of an exclusive app that runs a script.
pub(super) fn app(name: &str, script: &str, workload: &str, more: &str) -> String {
    format!(
        r#"
resource "homelab_app" "{name}" {{
  name     = "{name}"
  type     = "generic-exclusive"
  replicas = 1
  image    = {{ reference = "http://10.99.0.254:5000/tool:v1" }}
  workload = {{ entrypoint = ["/bin/sh", "/script"], {workload} }}
  files    = {{ "/script" = {{ content = {script:?} }} }}
  volumes  = {{ data = {{ path = "/data" }} }}
  {more}
}}
"#
    )
}

/// Returns the HCL of a job that runs a script in the image of [`app`].
pub(super) fn job(name: &str, script: &str, workload: &str, more: &str) -> String {
    format!(
        r#"
resource "homelab_job" "{name}" {{
  name     = "{name}"
  image    = {{ reference = "http://10.99.0.254:5000/tool:v1" }}
  workload = {{ entrypoint = ["/bin/sh", "-c", {script:?}], {workload} }}
  {more}
}}
"#
    )
}

pub(super) fn launcher(context: &Context) -> Result<()> {
    let (_registry, site) = site(context, "launcher", 1, Incus::V7)?;
    // The first line is how many images make a password. `cat` waits for ever at a terminal.
    let script = "while :; do echo secret; done | head -n 1 >/data/seen; cat
echo $$ $(id -G) $(printenv TERM || echo none) $(ls /.dockerenv) >>/data/seen; exec sleep 9999";
    let workload = r#"user = "1000:1001", groups = ["44"], stop_grace_period = "1s""#;
    let health = r#"health = { min_healthy_time = "1s", healthy_deadline = "60s",
        check = { exec = { command = ["sh", "-c", "grep -q docker /data/seen && id -G >/data/check"] } } }"#;
    let web = app("web", script, workload, health);
    site.deploy(&web)?;
    let expected = "secret\n1 1001 44 none /.dockerenv\n1001 44";
    expect_output(
        &site.observer,
        "web-g0",
        "cat /data/seen /data/check",
        expected,
    )?;

    let incus = endpoint(site.observer.socket());
    let printed = site.ctl(&format!("exec --endpoint {incus} web -- sh -c id"))?;
    ensure!(
        printed.contains("uid=1000") && printed.contains("44"),
        "{printed}"
    );

    let misspelled = job("typo", "", "", "").replace("/bin/sh", "ngnix");
    site.declare(&(web + &misspelled))?
        .apply_fails_with("The program \"ngnix\" can't be executed")?;
    Ok(())
}

pub(super) fn exits(context: &Context) -> Result<()> {
    let (_registry, site) = site(context, "exits", 1, Incus::V7)?;
    // `sleep` becomes process 1, and reaps no orphans. The first check of its run hangs.
    let script =
        "mkdir /data/once && exit 41; mkdir /data/twice && exit 42; mkdir /up; exec sleep 9999";
    let health = r#"health = { min_healthy_time = "4s", check = { exec = { timeout = "3s",
        command = ["sh", "-c", "mkdir /up/hung && tail -f /script; test -d /up"] } } }"#;
    let grace = "stop_grace_period = \"1s\"";
    site.deploy(&app("db", script, grace, health))?;
    expect_output(
        &site.observer,
        "db-g0",
        "pidof tail; cat /proc/[0-9]*/status | grep -c zombie",
        "0",
    )?;
    let (_, log) = site
        .observer
        .exchange("GET", "/1.0/instances/db-g0/logs/lxc.log", &[], &[])?;
    ensure!(
        !String::from_utf8_lossy(&log).contains("INFO     attach"),
        "each command grows the log of LXC"
    );

    // A daemon that the program leaves behind must not keep the workload alive.
    let broken = app("db", "httpd -p 81; sleep 1; exit 78", grace, health);
    site.declare(&broken)?
        .apply_fails_with("it ended by itself with exit code 78")?;
    let history = site.ctl("history")?;
    for code in [41, 42, 78] {
        ensure!(
            history.contains(&format!("with exit code {code}")),
            "{history}"
        );
    }
    Ok(())
}

pub(super) fn restricted(context: &Context) -> Result<()> {
    let (_registry, site) = site(context, "no-raw-lxc", 1, Incus::V7)?;
    site.incus("project create apps -c restricted=true -c restricted.cluster.target=allow")?;
    for device in [
        format!("root disk path=/ pool={POOL}"),
        format!("eth0 nic network={NETWORK}"),
    ] {
        site.incus(&format!(
            "profile device add default {device} --project apps"
        ))?;
    }
    let block = format!(
        "provider \"homelab\" {{\nendpoints = [{:?}]\nproject = \"apps\"\n}}\n",
        endpoint(site.observer.socket())
    );
    // The outer shell exits at once at the stop. Its child must still get its time.
    let wrapped = format!("({SLOW_SAVER}); exit");
    let deploy = |workload| {
        site.workspace
            .deploy(&(block.clone() + &app("db", &wrapped, workload, QUICK)))
    };
    deploy("")?.says("The program of app db can't be process 1")?;
    deploy("init = true")?.says_not("process 1")?;
    let log = site.incus("file pull db-g1/data/log - --project apps")?;
    ensure!(log.trim_end() == "child\nstop\nsaved\nchild", "{log}");
    Ok(())
}
