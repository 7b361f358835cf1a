//! Tests the moves of a stack, and what `homelabctl` and `homelab_recovery` say when its member fails.

use anyhow::{Result, ensure};

use crate::lab::{Incus, Lab, VERSION_1};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent};
use crate::scenarios::{App, exec_in};

fn fleet(member: &str) -> String {
    let app = |name: &str, volumes: &str| App {
        more: format!("stack = homelab_stack.wiki.name\nvolumes = {{ {volumes} }}\n"),
        ..App::new(name, 1, VERSION_1)
    };
    let stack = format!(
        "resource \"homelab_stack\" \"wiki\" {{\nname = \"wiki\"\nmember = {member:?}\nallow_stop = true\nvolumes = {{ files = {{}} }}\n}}\n"
    );
    let db = app(
        "db",
        r#"data = { path = "/data" }, files = { from_stack = "files", path = "/files" }"#,
    );
    let web = app(
        "web",
        r#"files = { from_stack = "files", path = "/files", read_only = true }"#,
    );
    quick_agent() + &stack + &db.exclusive_hcl() + &web.hcl()
}

/// Checks that both apps run on one member with their data, and returns that member.
fn home(site: &Site) -> Result<String> {
    site.wait_until_settled()?;
    let (db, web) = (
        site.observer.only_workload("db")?,
        site.observer.only_workload("web")?,
    );
    exec_in(&site.observer, &db.name, "grep -q row /data/table")?;
    exec_in(&site.observer, &web.name, "grep -q text /files/page")?;
    ensure!(
        db.location == web.location,
        "the stack is split: {db:?} {web:?}"
    );
    Ok(db.location)
}

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = Lab::up_with("moves-stack", 4, Incus::V6)?;
    lab.connect_default_profile()?;
    let site = Site::new(context, lab, &fleet("m1"))?;
    exec_in(
        &site.observer,
        "db-g0",
        "echo row >/data/table && echo text >/files/page",
    )?;

    site.deploy(&fleet("m2"))?;
    ensure!(home(&site)? == "m2", "the apply has not moved the stack");
    site.workspace.expect_empty_plan()?;
    site.ctl("move --stack wiki m4 --yes")?;
    site.workspace
        .expect_empty_plan()?
        .says("member = \"m4\"")?;
    ensure!(home(&site)? == "m4", "homelabctl has not moved the stack");

    // No member is a resource yet.
    site.ctl("evacuate m4 --yes")?;
    ensure!(home(&site)? != "m4", "the evacuation has left the stack");
    let said = site.ctl("evacuate m4 --end --yes")?;
    ensure!(said.contains("m4 can take back stack wiki"), "{said}");
    site.wait_until_settled()?;
    site.ctl("move --home --yes")?;
    ensure!(home(&site)? == "m4", "the stack has not moved home");

    let address = site.lab.member("m4")?.address();
    let member = format!(
        "resource \"homelab_cluster_member\" \"m4\" {{\nname = \"m4\"\naddress = {address:?}\non_destroy = {{ evacuate = true }}\n}}\n"
    );
    site.deploy(&(fleet("m2") + &member))?;
    site.deploy(&fleet("m2"))?;
    ensure!(
        home(&site)? != "m4" && !site.observer.exists("/1.0/cluster/members/m4")?,
        "m4 has not left"
    );

    site.ctl("move --stack wiki m3 --yes")?;
    fence(&site, "m3")
}

fn fence(site: &Site, name: &str) -> Result<()> {
    let member = site.lab.member(name)?;
    let confirm = || site.try_ctl(&format!("fence-confirm {name} --yes"));
    member.kill_daemon()?;
    site.reports(&format!("Member {name} is not online"))?;
    let (is_fenced, said) = confirm()?;
    ensure!(!is_fenced && said.contains("still answers"), "{said}");

    member.power_off()?;
    site.lab.cut(member)?;
    let (is_fenced, said) = confirm()?;
    ensure!(
        is_fenced && said.contains(&format!("waits: its stack is on {name}")),
        "{said}"
    );
    site.workspace
        .write("recovery.tf", "data \"homelab_recovery\" \"now\" {}\n")?;
    site.workspace
        .run_targeted("apply", "data.homelab_recovery.now")?
        .succeeded()?;
    let shown = site
        .workspace
        .attributes("data.homelab_recovery.now")?
        .to_string();
    ensure!(
        shown.contains("has confirmed that the member is off")
            && shown.contains("waits: its stack is on"),
        "{shown}"
    );
    Ok(())
}
