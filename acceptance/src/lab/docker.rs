//! Runs Debian's Docker beside the Incus of a member, in that member's network. The daemon and its clients see only the
//! root file system of Incus 7.0 and the lab's folder. The lab's teardown ends the daemon and its containers.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};

use super::mirror::Server;
use super::{Incus, Lab, enter};
use crate::process::{Missing, run, spawn_logged, tool, wait_until};

const DAEMON: &str = "usr/sbin/dockerd";

const SOCKET: &str = "docker.sock";

/// A Docker daemon. It pulls from the lab's [`Mirror`](super::Mirror).
#[derive(Debug)]
pub struct Docker {
    daemon: Server,
    folder: PathBuf,
}

impl Lab {
    /// Starts Docker on the first member, and waits until it answers.
    pub fn docker(&self) -> Result<Docker> {
        let tree = Incus::V7.rootfs();
        let tree = tree.context("Incus 7.0 has no file system of its own")?;
        let program = tree.join(DAEMON);
        if !program.exists() {
            let missing = format!("{} (acceptance/rootfs-7.0 makes it)", program.display());
            return Err(Missing(missing).into());
        }
        let folder = self.directory().join("docker");
        fs::create_dir(&folder)?;
        let mut command = enter::enter(self.first().place(), Some(tree));
        // Like a service, the daemon gets no variable of this shell, such as a proxy.
        command
            .args(["env", "-i", "PATH=/usr/sbin:/usr/bin", "dockerd"])
            .arg(host_flag(&folder))
            .arg(format!("--cgroup-parent=/{}", self.id()));
        for flag in ["data-root", "exec-root", "pidfile"] {
            command.arg(format!("--{flag}")).arg(folder.join(flag));
        }
        let log = folder.with_extension("out");
        let daemon = Server(spawn_logged(&mut command, File::create(&log)?)?);
        let mut docker = Docker { daemon, folder };
        let answers = wait_until("Docker answers", Duration::from_secs(60), || {
            if let Some(status) = docker.daemon.0.try_wait()? {
                bail!("Docker has exited ({status})");
            }
            // The socket appears only after the daemon has entered its namespaces.
            Ok(docker.folder.join(SOCKET).exists() && run(docker.client().arg("info")).is_ok())
        });
        answers.with_context(|| fs::read_to_string(&log).unwrap_or_default())?;
        Ok(docker)
    }
}

impl Docker {
    /// Returns the folder in which the clients work.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns the command `docker`, which runs in the daemon's namespaces.
    pub fn client(&self) -> Command {
        let mut command = tool("nsenter", &["--mount", "--net"]);
        command
            .arg(format!("--target={}", self.daemon.0.id()))
            .args(["env", "-i", "-C"])
            .arg(&self.folder)
            .args(["PATH=/usr/bin", "HOME=/root", "docker"])
            .arg(host_flag(&self.folder));
        command
    }
}

fn host_flag(folder: &Path) -> String {
    format!("--host=unix://{}", folder.join(SOCKET).display())
}
