//! Tests the settings with which a rootful device can run a DNS server, such as Pi-hole.

use std::fs;

use anyhow::{Result, ensure};

use crate::lab::Lab;
use crate::scenario::Context;
use crate::tofu::repository;

pub(super) fn run(_: &Context) -> Result<()> {
    let lab = Lab::up_for_devices("dns-port")?;
    let device = lab.device(0)?;
    let root = device.folder().join("busybox");
    fs::create_dir(&root)?;
    fs::copy("/bin/busybox", root.join("busybox"))?;
    fs::copy(
        repository().join("packaging/containers.conf"),
        root.join("homelab-device.conf"),
    )?;
    let root = root.display();
    let start = format!(
        "podman run --replace --name dns --network app -p 53:53/udp --rootfs {root} /busybox nslookup -type=a dns.dns.podman"
    );

    device.shell("podman network create app")?;
    let refused = format!("{:?}", device.shell(&start));
    ensure!(refused.contains("failed to bind"), "{refused}");
    device.shell(&format!(
        "install -D -t /etc/containers/containers.conf.d {root}/homelab-device.conf"
    ))?;
    let answer = device.shell(&format!(
        "podman network create new && {}",
        start.replace("network app", "network new")
    ))?;
    ensure!(answer.contains("Name:"), "{answer}");
    Ok(())
}
