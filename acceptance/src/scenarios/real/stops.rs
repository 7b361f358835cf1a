//! Stops real programs while they have unsaved work, and asks them afterwards whether they have finished it.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::site::Site;
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::exec_in;

struct Program {
    name: &'static str,
    /// The image before and after the upgrade.
    images: [&'static str; 2],
    /// Further attributes, as HCL.
    settings: &'static str,
    /// A shell command that succeeds once the program serves.
    is_ready: &'static str,
    /// The shell commands before and after each stop. `$STOP` has its number.
    before: &'static str,
    after: &'static str,
}

/// The delay makes the save take some seconds on a fast machine, too.
const REDIS: Program = Program {
    name: "redis",
    images: ["redis:8.0.1", "redis:8.0.2"],
    settings: r#"volumes = { data = { path = "/data" } }
  workload = {
    command           = ["--save", "3600 1", "--enable-debug-command", "local", "--rdb-key-save-delay", "-40"]
    stop_grace_period = "2m"
  }"#,
    is_ready: "redis-cli ping | grep -q PONG",
    before: "redis-cli flushdb && redis-cli debug populate 1000000 $STOP",
    after: "test $(redis-cli dbsize) = 1000000 && test $(redis-cli exists $STOP:999999) = 1",
};

const MARIADB: Program = Program {
    name: "mariadb",
    images: ["mariadb:11.8.2", "mariadb:11.8.3"],
    settings: r#"volumes = { data = { path = "/var/lib/mysql" } }
  workload = {
    command           = ["--log-error=/var/lib/mysql/error.log"]
    environment       = { MARIADB_ALLOW_EMPTY_ROOT_PASSWORD = "1" }
    stop_grace_period = "2m"
  }"#,
    is_ready: "mariadb -e 'select 1'",
    before: r#"mariadb test -e "create table t$STOP select seq, md5(seq) from seq_1_to_300000""#,
    after: r#"cd /var/lib/mysql && ! grep -i 'crash recovery' error.log && test $(grep -c 'Shutdown complete$' error.log) = $STOP &&
        test $(mariadb test -Ne "select count(*) from t$STOP") = 300000"#,
};

const NGINX: Program = Program {
    name: "nginx",
    images: ["nginx:1.26.2", "nginx:1.26.3"],
    settings: r#"volumes = { html = { path = "/usr/share/nginx/html" } }"#,
    is_ready: "wget -qO- 127.0.0.1 | grep -q Welcome",
    before: "echo $STOP >/usr/share/nginx/html/stop",
    after: "test $(wget -qO- 127.0.0.1/stop) = $STOP",
};

const S6: Program = Program {
    name: "supervised",
    images: ["lab/s6:1", "lab/s6:2"],
    settings: r#"volumes = { config = { path = "/config" } }"#,
    is_ready: "nc 127.0.0.1 80 </dev/null",
    before: "grep -qx s6-svscan /proc/1/comm",
    after: "test $(wget -qO- 127.0.0.1/stops | wc -l) = $STOP",
};

pub(super) fn upgrade(context: &Context) -> Result<()> {
    let site = Site::up(&context.programs, "stops", 1)?;
    let programs = [REDIS, NGINX, S6];
    deploy(&site, &programs, 0, "null")?;
    check_stop(&site, &programs, 1, || deploy(&site, &programs, 1, "null"))
}

pub(super) fn upgrade_move_and_reboot(context: &Context) -> Result<()> {
    let mut site = Site::up(&context.programs, "all-stops", 3)?;
    site.workspace.set_timeout(Duration::from_secs(600));
    let programs = [REDIS, MARIADB, NGINX, S6];
    let deploy_on = |member: &str, release| {
        deploy(
            &site,
            &programs,
            release,
            &format!("{{ member = {member:?}, allow_stop = true }}"),
        )
    };
    deploy_on("m1", 0)?;
    check_stop(&site, &programs, 1, || deploy_on("m1", 1)).context("in the upgrade")?;
    check_stop(&site, &programs, 2, || deploy_on("m3", 1)).context("in the move")?;
    check_stop(&site, &programs, 3, || {
        site.lab.member("m3")?.reboot(Duration::ZERO)
    })
    .context("in the reboot")
}

fn deploy(site: &Site, programs: &[Program], release: usize, placement: &str) -> Result<()> {
    let apps = programs.iter().map(|Program { name, images, settings, is_ready, .. }| {
        format!(
            r#"
resource "homelab_app" "{name}" {{
  name      = "{name}"
  type      = "generic-exclusive"
  replicas  = 1
  image     = {{ reference = "{}" }}
  placement = {placement}
  health    = {{ check = {{ exec = {{ command = ["sh", "-c", {is_ready:?}] }} }}, min_healthy_time = "2s", healthy_deadline = "3m" }}
  {settings}
}}
"#,
            images[release]
        )
    });
    site.workspace.deploy(&String::from_iter(apps)).map(drop)
}

/// Gives each program unsaved work, runs `stop`, and checks that no work is lost.
fn check_stop(
    site: &Site,
    programs: &[Program],
    number: u32,
    stop: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let observer = site.lab.observer();
    let exec = |program: &Program, command: &str| {
        let workload = observer.only_workload(program.name)?.name;
        exec_in(&observer, &workload, &format!("STOP={number}; {command}"))
    };
    for program in programs {
        exec(program, program.before)?;
    }
    stop()?;
    let mut losses = Vec::new();
    for program in programs {
        wait_until(
            &format!("{} serves", program.name),
            Duration::from_secs(180),
            || Ok(exec(program, program.is_ready).is_ok()),
        )?;
        losses.extend(
            exec(program, program.after)
                .err()
                .map(|error| format!("{error:#}")),
        );
    }
    ensure!(losses.is_empty(), "{}", losses.join("\n"));
    Ok(())
}
