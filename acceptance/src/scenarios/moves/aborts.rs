//! Tests `homelabctl move --abort` after the commit of a move, on three members without an agent.

use anyhow::{Result, ensure};

use crate::lab::{Incus, Lab, VERSION_1};
use crate::process::tool;
use crate::proxy::{Fault, RequestFilter, Trap, TrapTiming};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent};
use crate::scenarios::exclusive::{app, write_marker};
use crate::scenarios::exec_in;

/// Kills a move when it is about to give its clone the live name.
pub(super) fn while_committed() -> Trap {
    let clone = "/1.0/storage-pools/local/volumes/custom/homelab.clone.";
    Trap::first_write(clone, TrapTiming::Before, Fault::KillClient)
}

/// Kills a move when it is about to create the new workload. Its first instance only unpacks the image.
pub(super) fn while_starting() -> Trap {
    let creates = RequestFilter::Below("/1.0/instances?");
    Trap::new(creates, 2, TrapTiming::Before, Fault::KillClient)
}

fn declared() -> String {
    app("db", 1, VERSION_1, "placement = { member = \"m1\" }\n")
}

/// Writes to `db` on m1, and leaves its move to m3 unfinished.
fn interrupted(context: &Context, slug: &str, trap: Trap) -> Result<Site> {
    let site = Site::empty(context, Lab::up_with(slug, 3, Incus::V7)?)?;
    site.deploy(&declared())?;
    write_marker(&site.observer, "db-g0", "precious")?;
    let proxy = context.proxy(slug, &site.lab)?;
    proxy.arm(trap);
    let homelabctl = context.programs.homelabctl()?;
    let words = [
        "move",
        "db",
        "m3",
        "--yes",
        "--allow-stop",
        "--endpoint",
        &proxy.endpoint(),
    ];
    let output = tool(&homelabctl.to_string_lossy(), &words).output()?;
    ensure!(
        proxy.disarm().is_some(),
        "the move was not killed: {output:?}"
    );
    Ok(site)
}

fn expect_back_on_m1(site: &Site) -> Result<()> {
    let workloads = site.observer.workloads("db")?;
    ensure!(workloads.len() == 1, "{workloads:#?}");
    exec_in(
        &site.observer,
        &workloads[0].name,
        "grep -q precious /www/data/left",
    )?;
    let (_, status) = site.try_ctl("status")?;
    ensure!(!status.contains("is being moved"), "{status}");
    site.workspace.expect_empty_plan()?.says_not("was moved")?;
    Ok(())
}

pub(super) fn lost_member(context: &Context, trap: Trap) -> Result<()> {
    let site = interrupted(context, "abort-lost", trap)?;
    let lost = site.lab.member("m3")?;
    lost.power_off()?;
    lost.wait_listed(&site.observer, "Offline")?;
    let (_, refusal) = site.try_ctl("move db --abort --yes")?;
    ensure!(refusal.contains("remove it from the cluster"), "{refusal}");
    site.incus("cluster remove m3 --force --yes")?;

    let (has_moved, printed) = site.try_ctl("move db m1 --yes --allow-stop")?;
    let workloads = site.observer.workloads("db")?;
    ensure!(
        !has_moved && workloads.is_empty(),
        "{printed}: {workloads:#?}"
    );
    site.reports("homelabctl move db --abort")?;
    let printed = site.ctl("move db --abort --yes")?;
    ensure!(printed.contains("starts on m1"), "{printed}");
    expect_back_on_m1(&site)
}

pub(super) fn fenced_member(context: &Context) -> Result<()> {
    let start = Trap::first_write(
        "/1.0/instances/db-g1/state",
        TrapTiming::After,
        Fault::KillClient,
    );
    let site = interrupted(context, "abort-fenced", start)?;
    site.until("the app runs on m3", || {
        write_marker(&site.observer, "db-g1", "later").map(|_| true)
    })?;
    let lost = site.lab.member("m3")?;
    lost.power_off()?;
    site.lab.cut(lost)?;
    lost.wait_listed(&site.observer, "Offline")?;
    // The command connects to the member, so it must run in the lab's network.
    site.ctl("fence-confirm m3 --yes")?;
    let printed = site.ctl("move db --abort --yes")?;
    ensure!(printed.contains("starts on m1"), "{printed}");

    site.lab.reconnect(lost)?;
    lost.start()?;
    lost.wait_listed(&site.observer, "Online")?;
    let read = || site.observer.get("/1.0/instances/db-g1");
    site.until("m3 answers", || read().map(|_| true))?;
    let left = read()?;
    ensure!(
        left["status"] == "Stopped" && left["config"]["boot.autostart"] == "false",
        "{left}"
    );
    site.deploy(&(declared() + &quick_agent()))?;
    site.reports("has a rescue volume")?;
    expect_back_on_m1(&site)
}

pub(super) fn live_member(context: &Context) -> Result<()> {
    let site = interrupted(context, "abort-live", while_starting())?;
    let (has_ended, printed) = site.try_ctl("move dbb --abort --yes")?;
    ensure!(!has_ended, "a misspelled name is accepted: {printed}");
    site.reports("If that process has ended, run `tofu apply`")?;
    let printed = site.ctl("move db --abort --yes")?;
    ensure!(printed.contains("That data stays there"), "{printed}");
    site.reports("has a rescue volume")?;
    expect_back_on_m1(&site)?;
    site.deploy(&(declared() + "data \"homelab_agents\" \"all\" {}\n"))?;
    let problems = &site.workspace.attributes("data.homelab_agents.all")?["problems"];
    ensure!(
        problems.to_string().contains("has a rescue volume"),
        "the data source lacks a problem of `status`: {problems}"
    );
    Ok(())
}
