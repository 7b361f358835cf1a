//! Tests that a fixed address moves to the next generation of an exclusive app, and back in a rollback.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::super::{App, expect_serving};
use crate::lab::{BROKEN, NETWORK, VERSION_1, VERSION_2};
use crate::observer::Observer;
use crate::scenario::Context;
use crate::workspace::Workspace;

const ADDRESS: &str = "10.77.0.77";

const HWADDR: &str = "10:66:6a:77:77:77";

pub(super) fn follow(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "exclusive-addresses", "validate-settled")?;
    let write = |image| {
        let nic = format!(
            "type = \"nic\", network = \"lab0\", name = \"eth0\", \"ipv4.address\" = \"{ADDRESS}\", hwaddr = \"{HWADDR}\""
        );
        let app = App {
            more: format!("  workload = {{ devices = {{ eth0 = {{ {nic} }} }} }}\n"),
            ..App::new("settled", 1, image)
        };
        workspace.main(&app.exclusive_hcl())
    };
    write(VERSION_1)?;
    workspace.apply()?.succeeded()?;
    expect_address(&observer, VERSION_1)?;

    copied(&observer, &workspace, || write(VERSION_2))?;
    workspace.expect_changes()?;
    let planned = workspace.planned_change("homelab_app.settled")?["after"]["rollout_steps"].take();
    let expected = json!([
        "replica 0: stop generation 0",
        "replica 0: release the addresses of generation 0",
        format!("replica 0: create generation 1 from {VERSION_2}"),
        "replica 0: promote generation 1, remove generation 0",
    ]);
    ensure!(planned == expected, "{planned}");
    workspace.apply()?.succeeded()?;
    expect_address(&observer, VERSION_2)?;
    workspace.expect_empty_plan()?;

    // A rollback must return the address to the old generation.
    write(BROKEN)?;
    workspace.apply_fails_with("cannot open /etc/app.conf")?;
    expect_address(&observer, VERSION_2)?;
    write(VERSION_2)?;
    workspace.apply_to_empty_plan()?;
    workspace.destroy()?.succeeded().map(drop)
}

/// Checks that an upgrade fails without stopping the workload if an `incus copy` of the workload exists. The copy has
/// the same IP and MAC addresses, so Incus would refuse to start both the new generation and the old one.
fn copied(
    observer: &Observer,
    workspace: &Workspace,
    upgrade: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let serving = expect_serving(observer, "settled", 1, VERSION_1)?;
    let copy = json!({ "name": "backup", "source": { "type": "copy", "source": serving[0].name } });
    observer.post("/1.0/instances", &copy)?;
    upgrade()?;
    workspace
        .apply_fails_with("backup (project default) has 10.77.0.77, too")?
        .says("backup (project default) has 10:66:6a:77:77:77, too")?;
    observer.delete("backup")?;
    let still = expect_serving(observer, "settled", 1, VERSION_1)?;
    ensure!(still == serving, "{still:#?}");
    Ok(())
}

/// Checks that the serving workload has the fixed IP and MAC addresses, and no key `user.homelab-ops.released`.
fn expect_address(observer: &Observer, image: &str) -> Result<()> {
    let serving = expect_serving(observer, "settled", 1, image)?;
    let serving = serving.first().context("a workload")?;
    let instance: Value = observer.instance(&serving.name)?;
    let eth0 = &instance["devices"]["eth0"];
    ensure!(
        eth0["ipv4.address"] == ADDRESS
            && eth0["hwaddr"] == HWADDR
            && instance["config"]["user.homelab-ops.released"].is_null(),
        "{instance:#}"
    );
    Ok(())
}

pub(super) fn without_dhcp(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let workspace = context.workspace_on(&lab, "exclusive-no-dhcp", "validate-no-dhcp")?;
    for image in [VERSION_1, VERSION_2] {
        let mut app = App::new("unleased", 1, image);
        // The test app runs its DHCP client only on eth0.
        app.more = format!(
            "  workload = {{ devices = {{ eth0 = {{ type = \"nic\", network = \"{NETWORK}\", name = \"lan\" }} }} }}\n"
        );
        workspace.deploy(&app.exclusive_hcl())?;
        expect_serving(&lab.observer(), "unleased", 1, image)?;
    }
    workspace.destroy_after_empty_plan()
}
