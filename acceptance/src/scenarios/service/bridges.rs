//! Tests that the first apps with an address get bridges of their own, on plain Linux without `br_netfilter`.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::address::{DB, WEB, app};
use crate::lab::{Lab, NETWORK, VERSION_1};
use crate::process::wait_until;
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

/// The test acts as another apply, whose probe Incus has stored on `m2` but not checked yet.
pub(super) fn beside_another_probe(context: &Context) -> Result<()> {
    let lab = lab("other-probe")?;
    let observer = lab.observer();
    let forwards = format!("/1.0/networks/{NETWORK}/forwards");
    let probe = format!("{forwards}/192.0.0.8?target=m2");
    let body = json!({ "listen_address": "192.0.0.8" });
    observer.request("POST", &format!("{forwards}?target=m2"), Some(&body))?;
    for warning in observer.list("/1.0/warnings")? {
        observer.request("DELETE", warning.as_str().context("no URL")?, None)?;
    }

    let proxy = context.proxy("other-probe", &lab)?;
    let mut workspace = context.workspace_via(&proxy, "other-probe", "homelab")?;
    workspace.inside(lab.operator()?);
    workspace.main(&apps())?;
    let apply = workspace.start_apply()?;
    wait_until(
        "the apply meets the probe",
        Duration::from_secs(120),
        || {
            let mut seen = proxy.seen().into_iter();
            Ok(seen
                .any(|one| one.target.contains("/192.0.0.8") && one.target.contains("target=m2")))
        },
    )?;
    sleep(Duration::from_secs(1));
    ensure!(observer.exists(&probe)?, "the apply has deleted the probe");
    // A change makes Incus check the module. The probe then stays, as after a killed apply.
    observer.request("PUT", &probe, Some(&json!({ "description": "checked" })))?;
    apply.wait()?.succeeded()?;
    expect_own_bridges(&lab)?;
    ensure!(!observer.exists(&probe)?, "the probe stays");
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
