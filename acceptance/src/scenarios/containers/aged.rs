//! Tests a cluster on which Incus has expired all that it would in 90 days.

use std::thread;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::process::{QUICK, app, job};
use super::{expect_output, only_workload};
use crate::lab::{Incus, Kind, Lab, Member, VERSION_1};
use crate::process::{self, tool};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent};

/// Notes its first `HOME`, and then exits with the code that appears in `/code`.
const SCRIPT: &str = "trap exit TERM; test -e $HOME/note || echo $HOME $HOSTNAME >$HOME/note; \
                      until test -s /code; do sleep 1; done; read code </code; rm /code; exit $code";

fn hcl() -> String {
    let placement = "placement = { member = \"m3\" }";
    let standby = "standby = { every = \"1m\", member = \"m2\" }\ndepends_on = [homelab_app.agent]";
    let job_script = format!("test $HOME = /data || exit 9; {SCRIPT}");
    quick_agent()
        + &app(
            "db",
            SCRIPT,
            "",
            &format!("{QUICK}\n{placement}\n{standby}"),
        )
        + &app(
            "plain",
            SCRIPT,
            "logs = \"console\"",
            &format!("{QUICK}\n{placement}"),
        )
        + &job(
            "long",
            &job_script,
            "",
            &format!("{placement}\nschedule = \"0 0 29 2 *\"\ntimeout = \"15m\""),
        )
}

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = Lab::up_with("aged", 3, Incus::Os)?.through_first();
    lab.connect_default_profile()?;
    let mut registry = lab.registry()?;
    registry.push_kind("tool", Kind::WithHome("/data"), "v1")?;
    let site = Site::new(context, lab, &hcl())?;
    let home = site.lab.member("m3")?;
    site.until("db has a copy", || {
        Ok(site
            .ctl("what-if m3")?
            .contains("restarts on m2 from a copy"))
    })?;
    registry.stop()?;

    thread::scope(|scope| {
        let run = scope.spawn(|| site.ctl("run long"));
        site.until("the job runs", || Ok(site.observer.has_process("long-g1")))?;
        let ended = age(&site, home).and_then(|()| exit(&site, "long-g1", 0));
        if ended.is_err() {
            // The scope would wait for the job's timeout.
            site.observer.stop("long-g1").ok();
        }
        ended?;
        run.join().ok().context("the command panicked")?
    })?;
    for (app, code) in [("db", 41), ("plain", 42)] {
        exit(&site, &format!("{app}-g0"), code)?;
        site.until("the history has the exit code", || {
            Ok(site
                .ctl("history")?
                .contains(&format!("with exit code {code}")))
        })?;
    }
    site.wait_until_settled()?;
    let log = site.ctl("logs db")?;
    ensure!(log.contains("has ended with exit code 41"), "{log}");

    site.incus("delete --force plain-g0")?;
    site.until("plain is repaired", || {
        Ok(only_workload(&site.observer, "plain")? != "plain-g0")
    })?;
    site.wait_until_settled()?;
    expect_output(
        &site.observer,
        &only_workload(&site.observer, "plain")?,
        "cat $HOME/note",
        "/data plain-g0",
    )?;
    fail_over(&site, home)
}

/// Ages all images, and the logs of `member`. Then restarts its daemon, which expires them at its start.
fn age(site: &Site, member: &Member) -> Result<()> {
    // Incus expires only the images that it has cached. This one shows that it has done so.
    let alias = site
        .observer
        .get(&format!("/1.0/images/aliases/{VERSION_1}"))?;
    let witness = alias["target"].as_str().context("no image")?;
    let query = format!(
        "UPDATE images SET upload_date = datetime('now', '-90 days'), last_use_date = datetime('now', '-90 days'), \
         cached = cached OR fingerprint = '{witness}'"
    );
    site.observer.request(
        "POST",
        "/internal/sql",
        Some(&json!({ "database": "global", "query": query })),
    )?;
    let logs = member.directory().join("logs");
    process::run(tool("find", &["-H"]).arg(&logs).args([
        "-exec",
        "touch",
        "-c",
        "-d",
        "90 days ago",
        "{}",
        "+",
    ]))?;
    site.until("the agent keeps a log from expiring", || {
        let modified = logs.join("db-g0/lxc.log").metadata()?.modified()?;
        Ok(modified.elapsed()?.as_secs() < 3600)
    })?;
    member.stop()?;
    member.start()?;
    site.until("Incus has expired the logs and the image", || {
        let is_gone = |name: &str| {
            let log = std::fs::read_to_string(logs.join(name).join("lxc.log"));
            !log.unwrap_or_default().contains("NOTICE")
        };
        Ok(is_gone("plain-g0")
            && is_gone("long-g1")
            && !site.observer.exists(&format!("/1.0/images/{witness}"))?)
    })?;
    // Until its next heartbeat, Incus lists a restarted member as Online, but forwards no request to it.
    site.until("the member answers", || {
        site.observer.instance_state("long-g1").map(|_| true)
    })?;
    site.wait_until_settled()
}

fn exit(site: &Site, workload: &str, code: u8) -> Result<()> {
    let path = format!("/1.0/instances/{workload}/files?path=/code");
    let (status, answer) =
        site.observer
            .exchange("POST", &path, &[], format!("{code}\n").as_bytes())?;
    let answer = String::from_utf8_lossy(&answer);
    ensure!(status == 200, "{path} answers {status}: {answer}");
    Ok(())
}

fn fail_over(site: &Site, home: &Member) -> Result<()> {
    site.lab.cut_power(&[home])?;
    home.wait_listed(&site.observer, "Offline")?;
    site.ctl("fence-confirm m3 --yes")?;
    site.until("db runs on m2 with its data", || {
        let mut workloads = site.observer.workloads("db")?.into_iter();
        let new = workloads
            .find(|one| one.location == "m2")
            .context("no workload")?;
        expect_output(&site.observer, &new.name, "cat $HOME/note", "/data db-g0").map(|()| true)
    })
}
