//! Finds the containers of a lab in `/proc`. Unlike a request to Incus, that works while a daemon is paused or cut off.

use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::path::Path;
use std::time::Duration;

use crate::lab::Lab;
use crate::process;

#[derive(Debug)]
pub(super) struct Container {
    pub(super) name: String,
    /// The index of its member.
    pub(super) member: usize,
    /// The pid of its init process.
    pub(super) pid: u32,
}

pub(super) fn running(lab: &Lab) -> Vec<Container> {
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
    pub(super) fn is_of(&self, app: &str) -> bool {
        self.name.starts_with(&format!("{app}-"))
    }

    pub(super) fn listens_on(&self, port: u16) -> bool {
        let connect = || {
            Ok(TcpStream::connect_timeout(
                &(Ipv4Addr::LOCALHOST, port).into(),
                Duration::from_secs(1),
            )?)
        };
        process::in_network(Path::new(&format!("/proc/{}/ns/net", self.pid)), connect).is_ok()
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
