//! Puts workloads directly on the lab's network with macvlan NICs and a DHCP server, as on a home LAN. Other hosts can
//! then reach the workloads. A member can't reach its own workloads, which is a limit of macvlan.

use std::fs;
use std::os::unix::process::CommandExt;
use std::process::{Child, Stdio};

use anyhow::{Context, Result};
use serde_json::json;

use super::Lab;
use super::image::BUSYBOX;
use crate::process::{self, tool};

/// The DHCP server. Dropping this stops it.
#[derive(Debug)]
pub struct Lan {
    server: Child,
}

impl Lab {
    /// Starts the DHCP server, and adds a macvlan NIC to the `default` profile.
    pub fn lan(&self) -> Result<Lan> {
        let lan = self.dhcp_server()?;
        let card = json!({ "type": "nic", "nictype": "macvlan", "parent": "eth0", "name": "eth0" });
        let profile = json!({ "devices": { "eth0": card } });
        self.observer()
            .request("PATCH", "/1.0/profiles/default", Some(&profile))?;
        Ok(lan)
    }

    /// Starts a DHCP server without leases in the operator's namespace.
    pub fn dhcp_server(&self) -> Result<Lan> {
        self.dhcp_server_with("")
    }

    /// Puts the card of each member into the bridge `br0`, which takes over the member's address.
    pub fn bridge_uplinks(&self) -> Result<()> {
        for member in self.members() {
            let script = format!("ip link add br0 up address $(cat /sys/class/net/eth0/address) type bridge; ip address flush dev eth0
                 ip link set eth0 master br0; ip address add {}/24 dev br0", member.place().address);
            process::run(&mut tool(
                "ip",
                &["netns", "exec", member.namespace(), "sh", "-ec", &script],
            ))?;
        }
        Ok(())
    }

    /// Like [`Lab::dhcp_server`], with further lines for `udhcpd.conf`.
    pub(crate) fn dhcp_server_with(&self, more: &str) -> Result<Lan> {
        let place = self.operators_place()?;
        fs::create_dir_all(&place.directory)?;
        let folder = place.directory.display();
        // The DHCP client of an OCI container refuses a lease without a router.
        let config = format!(
            "start 10.99.0.100\nend 10.99.0.199\ninterface eth0\nlease_file {folder}/leases\npidfile {folder}/pid\n\
             opt subnet 255.255.255.0\nopt router 10.99.0.1\nopt dns 10.99.0.1\n{more}\nopt lease 3600\n"
        );
        let file = place.directory.join("udhcpd.conf");
        fs::write(&file, config)?;
        fs::write(place.directory.join("leases"), "")?;
        let namespace = format!("--net=/run/netns/{}", place.namespace);
        let mut command = tool("nsenter", &[&namespace, BUSYBOX, "udhcpd", "-f"]);
        let server = command
            .arg(&file)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // A separate process group keeps the terminal's Ctrl-C from reaching this child.
            .process_group(0)
            .spawn()
            .context("starting a DHCP server")?;
        Ok(Lan { server })
    }
}

impl Drop for Lan {
    fn drop(&mut self) {
        if let Err(error) = process::kill_and_wait(&[self.server.id()]) {
            eprintln!("{error:#}");
        }
        let _ = self.server.wait();
    }
}
