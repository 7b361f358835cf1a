//! Interrupts the update of an exclusive app while no workload runs, with Ctrl-C or a restart of Incus.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::super::{App, expect_serving};
use crate::lab::{Lab, VERSION_1, VERSION_2};
use crate::process::wait_until;
use crate::proxy::{Fault, Trap, TrapTiming};
use crate::scenario::Context;

/// How long the proxy delays Incus's response to a stop request. The test sends Ctrl-C during this delay.
const STOPPING: Duration = Duration::from_secs(3);

/// The time for which the daemon stays down.
const AWAY: Duration = Duration::from_secs(3);

const MINUTE: Duration = Duration::from_secs(60);

pub(super) fn ctrl_c(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let proxy = context.proxy("exclusive-ctrl-c", &lab)?;
    let workspace = context.workspace_via(&proxy, "exclusive-ctrl-c", "validate-halt")?;
    let hcl = |image| App::new("halt", 1, image).exclusive_hcl();
    workspace.deploy(&hcl(VERSION_1))?;
    workspace.deploy(&hcl(VERSION_2))?;
    let old = expect_serving(&observer, "halt", 1, VERSION_2)?;

    workspace.main(&hcl(VERSION_1))?;
    let (stop, delay) = ("/1.0/instances/halt-g1/state", Fault::Delay(STOPPING));
    proxy.arm(Trap::first_write(stop, TrapTiming::After, delay));
    let apply = workspace.start_apply()?;
    wait_until("the provider stops the old workload", MINUTE, || {
        Ok(proxy.fired().is_some())
    })?;
    apply.interrupt()?;
    let apply = apply.wait()?.failed()?;
    ensure!(
        apply.took < MINUTE,
        "the interrupted apply ran for {:?}",
        apply.took
    );
    let left = expect_serving(&observer, "halt", 1, VERSION_2)?;
    ensure!(left[0].name == old[0].name, "{old:#?} {left:#?}");
    proxy.clear();
    workspace.apply_changes()?;
    expect_serving(&observer, "halt", 1, VERSION_1)?;
    workspace.destroy_after_empty_plan()
}

pub(super) fn restarted(context: &Context) -> Result<()> {
    let lab = Lab::up("restart", 1)?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "exclusive-restart", "homelab")?;
    let hcl = |image, check| {
        let app = App {
            check,
            min_healthy_time: "10s",
            ..App::new("brief", 1, image)
        };
        app.exclusive_hcl()
    };
    // Runs an apply, and restarts the daemon as soon as a workload of this image runs.
    let apply = |image: &str| {
        let apply = workspace.start_apply()?;
        wait_until("the candidate runs", MINUTE, || {
            let mut workloads = observer.workloads("brief")?.into_iter();
            Ok(workloads.any(|one| one.is_running() && one.image.contains(image)))
        })?;
        lab.first().kill_daemon()?;
        sleep(AWAY);
        lab.first().start()?;
        apply.wait()
    };
    workspace.main(&hcl(VERSION_1, "running = {}"))?;
    apply(VERSION_1)?.succeeded()?;
    let old = expect_serving(&observer, "brief", 1, VERSION_1)?;
    workspace.expect_empty_plan()?;

    workspace.main(&hcl(VERSION_2, "exec = { command = [\"false\"] }"))?;
    apply(VERSION_2)?.failed()?.says("was not healthy")?;
    let back = expect_serving(&observer, "brief", 1, VERSION_1)?;
    ensure!(back[0].name == old[0].name, "{old:#?} {back:#?}");
    workspace.destroy()?.succeeded()?;
    lab.down()
}
