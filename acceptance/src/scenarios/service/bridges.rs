//! Tests that the first apps with an address get bridges of their own, on plain Linux without `br_netfilter`.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::address::{DB, WEB, app};
use crate::lab::{Lab, NETWORK, VERSION_1};
use crate::proxy::{Fault, Trap, TrapTiming};
use crate::scenario::Context;
use crate::scenarios::{endpoint, exec_in, provider};

/// Starts two members, of which `m2` lacks the module.
fn lab(slug: &str) -> Result<Lab> {
    let lab = Lab::up(slug, 2)?;
    lab.member("m2")?.disable_bridge_netfilter()?;
    Ok(lab)
}

fn apps() -> String {
    let apps = app("web", 1, VERSION_1, WEB) + &app("db", 1, VERSION_1, DB);
    apps.replace("service =", "placement = { member = \"m2\" }\n  service =")
}

fn expect_own_bridges(lab: &Lab) -> Result<()> {
    let observer = lab.observer();
    for (client, server) in [("web-g0", DB), ("db-g0", WEB)] {
        let fetch = format!("timeout 10 wget -q -O /dev/null http://{server}/version");
        exec_in(&observer, client, &fetch)?;
    }
    let left = observer.list(&super::site::forwards())?;
    ensure!(left.is_empty(), "the shared bridge has forwards: {left:?}");
    Ok(())
}

/// The cluster has never had a forward, so Incus has not warned about the module.
pub(super) fn first_two(context: &Context) -> Result<()> {
    let lab = lab("first-two")?;
    let proxy = context.proxy("first-two", &lab)?;
    let mut workspace = context.workspace_via(&proxy, "first-two", "homelab")?;
    workspace.inside(lab.operator()?);
    let create = "/1.0/networks?";
    proxy.arm(Trap::first_write(create, TrapTiming::Before, Fault::Drop));
    workspace.deploy(&apps())?;
    ensure!(proxy.disarm().is_some(), "no app has asked for a bridge");
    expect_own_bridges(&lab).with_context(|| workspace.logged_warnings())?;
    workspace.expect_empty_plan()?;
    lab.down()
}

pub(super) fn briefly_offline(context: &Context) -> Result<()> {
    let lab = lab("late-member")?;
    let mut workspace = context.workspace_on(&lab, "late-member", "homelab")?;
    workspace.inside(lab.operator()?);
    let member = lab.member("m2")?;
    member.stop()?;
    member.wait_listed(&lab.observer(), "Offline")?;
    workspace.main(&apps())?;
    let apply = workspace.start_apply()?;
    sleep(Duration::from_secs(5));
    member.start()?;
    apply.wait()?.succeeded()?;
    expect_own_bridges(&lab)?;
    lab.down()
}

pub(super) fn through_two_members(context: &Context) -> Result<()> {
    let lab = lab("two-creates")?;
    let mut workspaces = Vec::new();
    for (member, hosts) in lab.members().iter().zip([220..223, 223..226]) {
        let mut workspace = context.workspace(&format!("two-creates-{}", member.name()))?;
        workspace.inside(lab.operator()?);
        let mut text = provider(&[endpoint(&member.socket())], "homelab");
        text.extend(hosts.map(|host| {
            app(
                &format!("web{host}"),
                1,
                VERSION_1,
                &format!("10.99.0.{host}"),
            )
        }));
        workspace.main(&text)?;
        workspaces.push(workspace);
    }
    let applies = Vec::from_iter(workspaces.iter().map(|one| one.start_apply()));
    for apply in applies {
        apply?.wait()?.succeeded()?;
    }
    let mut bridges = lab.observer().list("/1.0/networks?recursion=1")?;
    bridges.retain(|one| one["status"] == "Created" && one["name"] != NETWORK);
    ensure!(
        bridges.len() == 6,
        "six apps have {} bridges",
        bridges.len()
    );
    lab.down()
}
