//! Starts labs whose members run virtual machines as workloads. `acceptance/vms/build` describes the images.

use std::fs::{self, File};
use std::process::Child;

use anyhow::{Context as _, Result, bail};
use serde_json::json;

use super::image::BUSYBOX;
use super::network::ip;
use super::{Incus, Lab, Member, POOL, give_image};
use crate::process::{run, spawn_logged, tool};
use crate::tofu::repository;

/// Incus gives its check of QEMU five seconds, which a busy machine can miss.
const STARTS: usize = 5;

/// Dropping this stops the server.
pub(crate) struct DhcpServer(Child);

impl Drop for DhcpServer {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Lab {
    pub(crate) const LAN_BRIDGE: &str = "br-lan";

    /// The address of the one guest on [`Lab::LAN_BRIDGE`].
    pub(crate) const LAN_GUEST: &str = "10.99.0.150";

    /// Starts a lab that runs virtual machines, and has the images `guests` under their names.
    pub fn up_with_guests(slug: &str, members: usize, guests: &[&str]) -> Result<Lab> {
        build(&[])?;
        let lab = Lab::up_with(slug, members, Incus::Vms)?;
        lab.members().iter().try_for_each(start_with_qemu)?;
        // Without this, each root disk has 10 GiB.
        let small = json!({ "config": { "volume.size": "256MiB" } });
        let (observer, pool) = (lab.observer(), format!("/1.0/storage-pools/{POOL}"));
        observer.request("PATCH", &pool, Some(&small))?;
        lab.give_guests(guests)?;
        Ok(lab)
    }

    /// Imports the images `guests` under their names.
    pub(crate) fn give_guests(&self, guests: &[&str]) -> Result<()> {
        build(guests)?;
        let observer = self.observer();
        let tree = Incus::Vms.rootfs().context("no root file system")?;
        for guest in guests {
            give_image(&observer, guest, &tree.join(format!("guests/{guest}.tar")))?;
        }
        Ok(())
    }

    /// Gives each member a bridge to the LAN that Incus doesn't manage, and starts a DHCP server for one guest.
    pub(crate) fn bridge_to_lan(&self) -> Result<DhcpServer> {
        let (hub, bridge, guest) = (&self.record.hub, Self::LAN_BRIDGE, Self::LAN_GUEST);
        for member in self.members() {
            let (namespace, cable) = (member.namespace(), format!("{}-lan", member.name()));
            for line in [
                format!("-n {namespace} link add {bridge} up arp off type bridge"),
                format!("-n {namespace} link add uplink type veth peer name {cable} netns {hub}"),
                format!("-n {namespace} link set uplink master {bridge} up"),
                format!("-n {hub} link set {cable} master hub up"),
            ] {
                ip(&Vec::from_iter(line.split(' ')))?;
            }
        }
        let file = self.directory().join("guest-dhcp");
        let path = file.display();
        let config = format!(
            "start {guest}\nend {guest}\ninterface eth0\nlease_file {path}.leases\npidfile {path}.pid\n\
             opt subnet 255.255.255.0\n"
        );
        fs::write(&file, config)?;
        let namespace = format!("--net=/run/netns/{}", self.operator()?);
        let mut server = tool("nsenter", &[&namespace, BUSYBOX, "udhcpd", "-f"]);
        let log = File::create(file.with_extension("log"))?;
        Ok(DhcpServer(spawn_logged(server.arg(&file), log)?))
    }
}

fn build(guests: &[&str]) -> Result<()> {
    let script = repository().join("acceptance/vms/build");
    run(&mut tool(&script.to_string_lossy(), guests)).map(drop)
}

fn start_with_qemu(member: &Member) -> Result<()> {
    for _ in 0..STARTS {
        if member.observer().server_info("driver")?.contains("qemu") {
            return Ok(());
        }
        member.stop()?;
        member.start()?;
    }
    bail!("Incus on {} has not accepted QEMU", member.name())
}
