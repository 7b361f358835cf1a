//! Upgrades the device of the guide: to a good version, and to versions that it must refuse or take back.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};

use super::{Guide, TIMEOUT, packaging};
use crate::lab::{Machines, Registry};
use crate::process::{self, wait_until};

pub(super) fn run(guide: &Guide, machines: &Machines, program: &Path) -> Result<()> {
    let (registry, version) = (guide.site.lab.registry()?, env!("CARGO_PKG_VERSION"));
    let agent = || {
        machines.shell(
            1,
            "pid=$(systemctl show -P MainPID homelab-device); echo $pid; readlink /proc/$pid/exe",
        )
    };
    let app = machines.shell(1, "pidof caddy")?;
    let good = push(guide, &registry, "good", version, &fs::read(program)?)?;
    let digest = good.rsplit(':').next().unwrap_or_default();
    guide.upgrade(&good)?.succeeded()?;
    let running = agent()?;
    ensure!(running.contains(digest), "the agent is {running}");

    // These are the bytes of the ELF header that name the architecture.
    let mut foreign = fs::read("/bin/busybox")?;
    foreign[18..20].copy_from_slice(&183_u16.to_le_bytes());
    for (reference, error) in [
        (
            push(guide, &registry, "foreign", version, &foreign)?,
            "the program is for aarch64, and the device is x86_64",
        ),
        (
            good.replace(&format!(":{version}@"), ":99.0.0@"),
            "the tag promises \"homelab-device 99.0.0 x86_64\"",
        ),
    ] {
        guide.upgrade(&reference)?.failed()?.says(error)?;
        ensure!(
            agent()? == running,
            "the old agent was restarted for: {error}"
        );
    }

    let broken = "#!/bin/sh\n[ \"$1\" = probe ] && echo homelab-device 0.9.0 x86_64\n";
    let broken = push(guide, &registry, "broken", "0.9.0", broken.as_bytes())?;
    guide
        .upgrade(&broken)?
        .failed()?
        .says("the new agent has not reached NATS and Podman")?;
    ensure!(
        agent()?.contains(digest),
        "the device has not returned to its version: {}",
        agent()?
    );
    guide
        .site
        .workspace
        .expect_changes()?
        .says("The upgrade of device garage has failed")?;
    ensure!(
        machines.shell(1, "pidof caddy")? == app,
        "an upgrade has restarted the app"
    );

    // The next apply tries again, and the power fails while the broken version is active.
    let apply = guide.site.workspace.start_apply()?;
    wait_until("the updater has switched", TIMEOUT, || {
        Ok(machines
            .shell(1, "readlink /var/lib/homelab-device-updater/current; sync")?
            .contains("0.9.0"))
    })?;
    machines.control("cut 1")?;
    apply.interrupt()?;
    apply.wait()?.failed()?.says("has stopped waiting")?;
    machines.control("start 1")?;
    guide.wait_for_status("a restart has interrupted the upgrade")?;
    ensure!(
        agent()?.contains(digest),
        "the device has not returned to its version: {}",
        agent()?
    );
    guide.upgrade(&good)?.succeeded().map(drop)
}

fn push(
    guide: &Guide,
    registry: &Registry,
    name: &str,
    tag: &str,
    program: &[u8],
) -> Result<String> {
    let [file, archive] =
        ["program", "image.tar"].map(|name| guide.site.lab.directory().join(name));
    fs::write(&file, program)?;
    process::run(
        packaging("device-image")
            .arg(file)
            .arg("amd64")
            .arg(&archive),
    )?;
    registry.push_archive(&archive, name, tag)
}
