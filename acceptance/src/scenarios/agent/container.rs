//! Tests the agent's container: its resource limits, its sockets, and the removal of its member.

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::site::{Site, agent, quick_agent, web};
use crate::lab::{Incus, Lab, VERSION_1};
use crate::process::{read_number, run};
use crate::scenario::Context;
use crate::scenarios::expect_serving;

pub(super) fn limits(context: &Context) -> Result<()> {
    let app = web(1, VERSION_1, "");
    let site = Site::new(
        context,
        Lab::up("agent-limits", 1)?,
        &(quick_agent() + &app),
    )?;
    let first = site.acting()?;
    let process = format!("/proc/{}", site.observer.pid(&first)?);
    let written = || read_number(&format!("{process}/io"), "write_bytes:");
    let before = written()?;
    site.incus("delete --force web-g0")?;
    site.wait_until_settled()?;
    let status = |label| read_number(&format!("{process}/status"), label);
    let (memory, threads) = (status("VmHWM:")?, status("Threads:")?);
    ensure!(
        memory < 64 * 1024 && threads < 32,
        "the agent needs {memory} KiB and {threads} threads"
    );
    ensure!(written()? == before, "the agent has written to a disk");

    let mounts = fs::read_to_string(format!("{process}/mounts"))?;
    ensure!(
        !mounts.contains(" /homelab"),
        "a mount hides the sockets: {mounts}"
    );
    let deaf = agent(
        "  socket = \"/var/lib/incus/none\"\n  health = { min_healthy_time = \"2s\", healthy_deadline = \"10s\" }\n",
    );
    site.declare(&(deaf + &app))?
        .apply_fails_with("check `socket`")?
        .says("/homelab/var.sock")?;
    ensure!(site.acting()? == first, "{}", site.logs());
    Ok(())
}

/// Checks that the agent still repairs apps after a restart of Incus has lost the folders of instance devices. Incus
/// 7.0 keeps these folders on a tmpfs, which disappears because the lab restarts Incus in a new mount namespace.
pub(super) fn lost_devices(context: &Context) -> Result<()> {
    let lab = Lab::up_with("devices", 1, Incus::V7)?;
    let site = Site::new(context, lab, &(quick_agent() + &web(1, VERSION_1, "")))?;
    // A firewall makes the agent check through a proxy device, which needs such a folder.
    let firewall = "add table ip other; add chain ip other forward { type filter hook forward priority 0; policy drop; }";
    run(&mut site.lab.first().tool("nft", &[firewall])?)?;
    site.lab.first().kill_daemon()?;
    site.lab.first().start()?;
    site.incus("delete --force web-g0")?;
    site.wait_until_settled()?;
    let serving = expect_serving(&site.observer, "web", 1, VERSION_1)?;
    ensure!(serving[0].name == "web-g1", "{}", site.logs());
    Ok(())
}

pub(super) fn removed_member(context: &Context) -> Result<()> {
    let lab = Lab::up_with("agent-removed", 3, Incus::V6)?;
    let site = Site::new(context, lab, &(quick_agent() + &web(3, VERSION_1, "")))?;
    let (member, agent) = (site.lab.member("m3")?, "agent-m3-g0");
    let process = format!("/proc/{}", site.observer.pid(agent)?);
    site.lab.cut(member)?;
    member.wait_listed(&site.observer, "Offline")?;
    site.incus("cluster remove m3 --force --yes")?;
    site.lab.reconnect(member)?;
    site.wait_until_settled()?;
    let state = || Ok::<_, anyhow::Error>((site.acting()?, site.observer.workloads("web")?));
    let before = state()?;
    ensure!(before.0 != agent && before.1.len() == 3, "{before:#?}");
    sleep(Duration::from_secs(40));
    ensure!(
        fs::exists(process)?,
        "the agent of the removed member has ended"
    );
    ensure!(state()? == before, "{}", site.logs());
    Ok(())
}
