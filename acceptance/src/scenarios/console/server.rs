//! Tests the console of one server with curl.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::client::{CURL, Console, agent_with_console, expect_bounded_commands};
use crate::lab::{Incus, Lab, VERSION_1};
use crate::process::{self, read_number};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, web};
use crate::scenarios::exec_in;

pub(super) fn run(context: &Context) -> Result<()> {
    let app = web(
        1,
        VERSION_1,
        "  secrets_wo = { PASSWORD = \"correct-horse\" }\n",
    );
    let app = app.replace("workload = {", "workload = { logs = \"kept\",");
    let lab = Lab::up_with("console", 1, Incus::Os)?;
    let site = Site::new(
        context,
        lab,
        &(agent_with_console("exec = true", "") + &app),
    )?;
    let console = Console::new(context, &site.lab)?;
    let admin = console.key("admin", "operate,exec")?;
    let phone = sign_in(&console)?;
    expect_a_front_without_rights(&site)?;

    let metrics = format!("{CURL} {}/metrics", console.url);
    let (status, text) = console.send(&format!("{metrics} --oauth2-bearer {phone}"))?;
    ensure!(
        status == 200 && text.contains("homelab_app_replicas{app=\"web\"} 1"),
        "{text}"
    );
    ensure!(console.send(&metrics)?.0 == 401);
    let (status, text) = console.send(&metrics.replace("https://", "http://"))?;
    ensure!(status == 400 && text.contains("https://"), "{text}");

    let restart = json!({ "restart": { "app": "web" } });
    ensure!(
        console
            .post(&phone, &json!({ "run": { "action": restart } }))?
            .0
            == 403
    );
    console.expect_audited("phone", "restart web", "refused")?;
    expect_one_of_two_restarts(&console, &admin, &restart)?;
    let workload = site.observer.only_workload("web")?.name;
    ensure!(workload == "web-g1" && site.ctl("history web")?.contains("by admin@"));

    let processes = || site.incus(&format!("exec {workload} -- busybox ps"));
    expect_bounded_commands(&console, &admin, ("exec", "web"), processes)?;
    let in_agent = json!({ "exec": { "target": "agent", "line": "id", "timeout_seconds": 5 } });
    ensure!(
        console
            .post(&admin, &json!({ "run": { "action": in_agent } }))?
            .0
            == 400
    );
    let audit = json!({ "view": "audit" });
    let sees_commands =
        |key| Ok::<_, anyhow::Error>(console.post(key, &audit)?.1.contains("sleep 777"));
    ensure!(sees_commands(&admin)? && !sees_commands(&phone)?);

    let follow = console.follow(&admin, "web", "log")?;
    let _following = console
        .workspace
        .start_program(Path::new("sh"), &["-c", &follow])?;
    exec_in(
        &site.observer,
        &workload,
        r"printf 'it is \033[31m%s\n' $PASSWORD >/dev/console",
    )?;
    site.until("the log has the line", || {
        Ok(console.read("log").contains("it is "))
    })?;
    console.ctl("console revoke admin")?;
    ensure!(
        console
            .post(&admin, &json!({ "run": { "action": restart } }))?
            .0
            == 401
    );
    site.until("the log has ended", || {
        Ok(console.read("log").ends_with("ended\n"))
    })?;
    let log = console.read("log");
    ensure!(
        !log.contains("correct-horse") && !log.contains("[31m"),
        "{log}"
    );
    ensure!(
        console
            .audit()?
            .iter()
            .any(|one| one["action"] == "console revoke admin")
    );
    site.workspace.expect_empty_plan().map(drop)
}

fn expect_one_of_two_restarts(console: &Console, key: &str, restart: &Value) -> Result<()> {
    let body = json!({ "run": { "action": restart } });
    let command = console.command(&format!("{}/api", console.url), key, &body)?;
    let both = format!("{command} & {command}; wait");
    let text = console.workspace.shell(&both)?.succeeded()?.output;
    ensure!(
        text.contains("already running") && text.contains("{\"exit\":0}"),
        "{text}"
    );
    console.expect_audited("admin", "restart web", "succeeded")
}

/// Spends a link, and returns its key.
fn sign_in(console: &Console) -> Result<String> {
    let link = console.link("phone")?;
    let (url, code) = link.split_once("/#invite=").context(link.clone())?;
    let command = console.command(&format!("{url}/sign-in"), "", &json!(code))?;
    let ((first, key), (second, _)) = (console.send(&command)?, console.send(&command)?);
    ensure!(
        (first, second) == (200, 403),
        "the link gets {first}, and then {second}"
    );
    ensure!(
        console.post(code, &json!("json"))?.0 == 401,
        "the code works as a key"
    );
    Ok(key)
}

fn expect_a_front_without_rights(site: &Site) -> Result<()> {
    let agent = site.observer.pid(&site.acting()?)?;
    let is_front = |pid: &u32| {
        std::fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|line| line == b"console-front\0")
    };
    let front = process::with_descendants(&[agent])
        .into_iter()
        .find(is_front)
        .context("no front")?;
    let user = |pid: u32| read_number(&format!("/proc/{pid}/status"), "Uid:");
    ensure!(
        user(front)? != user(agent)?,
        "the front has the agent's user"
    );
    ensure!(std::fs::read(format!("/proc/{front}/environ"))?.is_empty());
    Ok(())
}
