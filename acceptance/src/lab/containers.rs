//! Finds the containers of a lab in `/proc`. Unlike a request to Incus, that works while a daemon is paused or cut off.

use std::collections::BTreeSet;
use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};

use super::Lab;
use crate::process;

#[derive(Debug)]
pub(crate) struct Container {
    pub(crate) name: String,
    /// The index of its member.
    pub(crate) member: usize,
    /// The pid of its init process.
    pub(crate) pid: u32,
}

pub(crate) fn running(lab: &Lab) -> Vec<Container> {
    let all = process::all();
    let monitored_by = |monitor: &u32| {
        let title = fs::read_to_string(format!("/proc/{monitor}/cmdline")).ok()?;
        let (folder, name) = title
            .strip_prefix("[lxc monitor] ")?
            .trim_end_matches('\0')
            .rsplit_once(' ')?;
        let member = lab
            .members()
            .iter()
            .position(|member| Path::new(folder).starts_with(member.directory()))?;
        // A child usually has one of the next pids.
        let (earlier, later) = all.split_at(all.partition_point(|pid| pid <= monitor));
        let pid = *later
            .iter()
            .chain(earlier)
            .find(|pid| process::parent(**pid) == Some(*monitor))?;
        Some(Container {
            name: name.to_owned(),
            member,
            pid,
        })
    };
    all.iter().filter_map(monitored_by).collect()
}

impl Container {
    pub(crate) fn is_of(&self, app: &str) -> bool {
        self.name.starts_with(&format!("{app}-"))
    }

    /// Connects to a port of the container from its member. That also works while the member has no cable.
    pub(crate) fn connect(&self, lab: &Lab, port: u16) -> Result<TcpStream> {
        let addresses = self.addresses()?;
        let connect = |address: &Ipv4Addr| {
            TcpStream::connect_timeout(&(*address, port).into(), Duration::from_secs(1)).ok()
        };
        process::in_network(&lab.members()[self.member].network(), || {
            let stream = addresses.iter().find_map(connect);
            stream.with_context(|| format!("{} doesn't answer at {addresses:?}", self.name))
        })
    }

    /// Whether the other end of `stream` is in this container. Its successor may have the same address on the LAN.
    pub(crate) fn has_accepted(&self, stream: &TcpStream) -> bool {
        let sockets =
            |file| fs::read_to_string(format!("/proc/{}/net/{file}", self.pid)).unwrap_or_default();
        stream.local_addr().is_ok_and(|own| {
            // The state follows the remote port, and 01 means established.
            (sockets("tcp") + &sockets("tcp6")).contains(&format!(":{:04X} 01 ", own.port()))
        })
    }

    fn addresses(&self) -> Result<BTreeSet<Ipv4Addr>> {
        let routes = fs::read_to_string(format!("/proc/{}/net/fib_trie", self.pid))?;
        // The kind of a route is on the line after its address.
        Ok(routes
            .lines()
            .zip(routes.lines().skip(1))
            .filter(|(_, kind)| kind.trim() == "/32 host LOCAL")
            .filter_map(|(line, _)| line.rsplit(' ').next()?.parse::<Ipv4Addr>().ok())
            .filter(|address| !address.is_loopback())
            .collect())
    }

    /// Thaws the container if cgroup v1 has frozen it, because SIGKILL doesn't end such processes.
    pub(super) fn thaw(&self) {
        let groups = fs::read_to_string(format!("/proc/{}/cgroup", self.pid)).unwrap_or_default();
        if let Some((_, name)) = groups
            .lines()
            .find_map(|line| line.split_once(":freezer:/lxc.payload."))
        {
            // The container may have ended meanwhile.
            let _ = fs::write(
                format!("/sys/fs/cgroup/freezer/lxc.payload.{name}/freezer.state"),
                "THAWED",
            );
        }
    }
}
