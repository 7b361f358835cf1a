//! Tests `homelabctl doctor --try`: on sound clusters, with faults, and with interruptions.

use std::collections::BTreeSet;
use std::fs;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use crate::lab::{Incus, Lab, Member, NETWORK, POOL};
use crate::process::{run, wait_until};
use crate::scenario::Context;
use crate::scenarios::agent::site::quick_agent;
use crate::scenarios::networks::site::Site;

const CHECKS: usize = 11;

const WEB: &str = r#"
resource "homelab_app" "web" {
  name     = "web"
  replicas = 1
  image    = { reference = "busybox:1.36" }
  workload = { command = ["httpd", "-f", "-h", "/etc"] }
  service  = { ports = ["8080:80"] }
  health   = { min_healthy_time = "0s" }
}

# No instance protects this image from the clean-up of unused ones.
resource "homelab_job" "nightly" {
  name       = "nightly"
  image      = { reference = "caddy:2" }
  schedule   = "0 3 29 2 *"
  depends_on = [homelab_app.agent]
}

output "web" { value = homelab_app.web.endpoints[0] }
"#;

const BLOCK: &str = "table inet blocked { chain input { type filter hook input priority 0; udp dport 8473 drop; }; }";

pub(super) fn beside_apps(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let site = Site::on(context, "try", Lab::up_with("try", 3, Incus::Os)?)?;
    site.workspace.deploy(&(quick_agent() + WEB))?;
    let (before, history) = (objects(&site)?, site.sh("$CTL history --json")?.output);
    site.workspace
        .shell("echo no | $CTL doctor --try")?
        .failed()?
        .says("nothing was changed")?;
    expect_objects(&site, &before)?;

    let report = site.sh("echo try | $CTL doctor --try 2>/dev/null")?;
    ensure!(
        report.output.matches(" ok").count() == 3 * CHECKS,
        "{}",
        report.output
    );
    report.says_all(&["no problem", "Never tried"])?;
    expect_objects(&site, &before)?;
    ensure!(
        site.sh("$CTL history --json")?.output == history,
        "the user's history has changed"
    );
    site.sh("curl --fail $(tofu output -raw web | tail -n 1)/passwd; tofu plan -detailed-exitcode")
        .map(drop)
}

pub(super) fn kinds(context: &Context) -> Result<()> {
    let site = Site::on(context, "try-6", Lab::up_with("try-6", 1, Incus::V6)?)?;
    site.sh("$CTL doctor --try")?
        .says_all(&["Could try nothing", "can't run OCI images"])?;
    drop(site);

    let site = Site::on(context, "try-7", Lab::up_with("try-7", 1, Incus::V7)?)?;
    let report = try_members(&site, "", 0)?;
    ensure!(
        with_state(&report, "not_tried")
            == ["copy", "move"].map(|check| format!("{} {check}", name(&report, 0))),
        "{report:#}"
    );
    let report = try_members(&site, "--image busybox:missing", 2)?;
    expect_problem(&report, "start", "busybox:missing")?;
    site.observer
        .post("/1.0/projects", &json!({ "name": "homelab-try" }))?;
    for flags in ["--try --yes", "--clean-up"] {
        site.workspace
            .shell(&format!("$CTL doctor {flags}"))?
            .failed()?
            .says("one of your projects")?;
    }
    ensure!(
        site.observer.exists("/1.0/projects/homelab-try")?,
        "the user's project is gone"
    );
    drop(site);

    let (lab, _disks) = Lab::up_on_btrfs("try-btrfs")?;
    lab.set_offline_threshold(11)?;
    let site = Site::on(context, "try-btrfs", lab)?;
    let report = try_members(&site, "", 0)?;
    ensure!(
        with_state(&report, "passed").len() == 3 * CHECKS,
        "{report:#}"
    );
    let dead = site.lab.member("m2")?;
    dead.power_off()?;
    dead.wait_listed(&site.observer, "Offline")?;
    site.workspace
        .shell("$CTL doctor --try --yes")?
        .failed()?
        .says("m2 is offline")?;
    ensure!(
        !site.observer.exists("/1.0/projects/homelab-try")?,
        "a refused run has left its project"
    );
    Ok(())
}

pub(super) fn causes(context: &Context) -> Result<()> {
    let site = Site::on(
        context,
        "try-causes",
        Lab::up_with("try-causes", 3, Incus::V7)?,
    )?;
    let member = site.lab.member("m2")?;
    let sh = |script: &str| run(&mut member.tool("sh", &["-ec", script])?);

    sh(&format!("nft '{BLOCK}'"))?;
    let report = try_members(&site, "", 2)?;
    expect_problem(
        &report,
        "private network",
        "no packet arrives at UDP port 8473 of m2",
    )?;
    ensure!(
        with_state(&report, "failed") == ["m1 private_network", "m2 private_network"],
        "{report:#}"
    );
    sh("nft delete table inet blocked")?;

    // Only this member's daemon sees these mounts.
    sh("mount --bind /dev/null $(command -v nft)")?;
    let report = try_members(&site, "", 2)?;
    expect_problem(&report, "on m2: hooks", "`nft` is missing")?;
    ensure!(with_state(&report, "failed") == ["m2 hooks"], "{report:#}");
    sh("umount /usr/sbin/nft")?;

    fill_pool(&site, member)?;
    let report = try_members(&site, "", 2)?;
    expect_problem(
        &report,
        "on m2: free space",
        &format!("the pool {POOL} is full"),
    )?;
    ensure!(
        with_state(&report, "passed").len() == 2 * (CHECKS - 2),
        "{report:#}"
    );
    Ok(())
}

fn fill_pool(site: &Site, member: &Member) -> Result<()> {
    let pool = site.observer.get(&format!(
        "/1.0/storage-pools/{POOL}?target={}",
        member.name()
    ))?;
    let folder = pool["config"]["source"]
        .as_str()
        .context("the pool has no source")?;
    run(&mut member.tool("mount", &["-t", "tmpfs", "-o", "size=1m", "tmpfs", folder])?)?;
    let pid = member.observer().get("/1.0")?["environment"]["server_pid"].to_string();
    Ok(fs::write(
        format!("/proc/{pid}/root{folder}/filler"),
        vec![1; 1 << 20],
    )?)
}

pub(super) fn interruptions(context: &Context) -> Result<()> {
    let site = Site::on(context, "try-kill", Lab::up_with("try-kill", 3, Incus::V7)?)?;
    let (before, program) = (objects(&site)?, context.programs.homelabctl()?);
    let start_until = |line: &str, more: u64| -> Result<_> {
        let command = site
            .workspace
            .start_program(&program, &["doctor", "--try", "--yes"])?;
        wait_until(line, Duration::from_secs(600), || {
            Ok(command.printed().contains(line))
        })?;
        sleep(Duration::from_millis(more));
        Ok(command)
    };
    let command = start_until("Tried service", 1000)?;
    command.interrupt()?;
    command.wait()?.failed()?.says("has removed all")?;
    expect_objects(&site, &before)?;

    // The next run cleans up after the first kill.
    start_until("Tried hooks", 500)?.kill()?;
    for (line, more) in [
        ("Tried isolation", 1500),
        ("Tried copy", 3000),
        ("Removing the", 1000),
    ] {
        start_until(line, more)?.kill()?;
        site.workspace
            .shell("$CTL doctor")?
            .says("homelabctl doctor --clean-up")?;
        site.sh("$CTL doctor --clean-up")?;
        expect_objects(&site, &before).with_context(|| format!("after a kill at {line:?}"))?;
    }
    Ok(())
}

/// Returns the report. The command must end with `code`, and leave nothing.
fn try_members(site: &Site, flags: &str, code: i32) -> Result<Value> {
    let before = objects(site)?;
    let run = site.workspace.shell(&format!(
        "$CTL doctor --try --yes --json {flags} >report.json"
    ))?;
    let report = fs::read_to_string(site.workspace.folder().join("report.json"))?;
    ensure!(run.code == Some(code), "{}\n{report}", run.describe());
    expect_objects(site, &before)?;
    Ok(serde_json::from_str(&report)?)
}

fn name(report: &Value, member: usize) -> &str {
    report["members"][member]["name"]
        .as_str()
        .unwrap_or_default()
}

/// Returns "MEMBER CHECK" for each check in this state.
fn with_state(report: &Value, state: &str) -> Vec<String> {
    let members = report["members"]
        .as_array()
        .into_iter()
        .flatten()
        .enumerate();
    let of_member = members.flat_map(|(index, member)| {
        let checks = member["checks"].as_object().into_iter().flatten();
        checks
            .filter(|(_, value)| *value == state)
            .map(move |(check, _)| format!("{} {check}", name(report, index)))
    });
    of_member.collect()
}

fn expect_problem(report: &Value, summary: &str, reason: &str) -> Result<()> {
    let first = &report["problems"][0];
    let has = |key: &str, part: &str| first[key].as_str().is_some_and(|text| text.contains(part));
    ensure!(
        has("summary", summary) && has("reason", reason),
        "{report:#}"
    );
    Ok(())
}

/// Lists the objects of Incus without the agents' records, the ports of the forwards, and the members' bridges and tunnels.
fn objects(site: &Site) -> Result<BTreeSet<String>> {
    let mut all = BTreeSet::new();
    for kind in [
        "projects",
        "networks",
        "profiles",
        "images?all-projects=true",
        "instances?all-projects=true",
        &format!("storage-pools/{POOL}/volumes/custom?all-projects=true"),
    ] {
        let listed = site.observer.get(&format!("/1.0/{kind}"))?;
        all.extend(
            listed
                .as_array()
                .into_iter()
                .flatten()
                .map(Value::to_string),
        );
    }
    all.retain(|url| !url.contains("/networks/veth"));
    for forward in site
        .observer
        .list(&format!("/1.0/networks/{NETWORK}/forwards"))?
    {
        all.insert(format!(
            "{} {}",
            forward["listen_address"], forward["ports"]
        ));
    }
    for member in site.lab.members() {
        let links = member.run(&["ip", "-brief", "link"], "")?;
        let names = links
            .lines()
            .filter_map(|line| line.split([' ', '@']).next());
        all.extend(
            names
                .filter(|name| name.starts_with('h'))
                .map(|name| format!("{name} on {}", member.name())),
        );
    }
    Ok(all)
}

fn expect_objects(site: &Site, expected: &BTreeSet<String>) -> Result<()> {
    let difference = &objects(site)? ^ expected;
    ensure!(
        difference.is_empty(),
        "these were added or removed: {difference:#?}"
    );
    Ok(())
}
