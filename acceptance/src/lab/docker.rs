//! Runs Debian's Docker beside the Incus of a member, in that member's network and with its real firewall rules. The
//! daemon sees only the root file system of Incus 7.0 and the lab's folder. The lab's teardown ends the daemon and its
//! containers, and so does a power cut of the member.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use rustix::process::Signal;

use super::mirror::Server;
use super::record::Host;
use super::{Incus, Lab, enter, registry, remove_folder};
use crate::process::{self, Missing, run, spawn_logged, wait_until};

const DAEMON: &str = "usr/sbin/dockerd";

/// The clients, and their places below [`Docker::folder`].
const CLIENTS: [(&str, &str); 2] = [
    ("usr/bin/docker", "bin/docker"),
    (
        "usr/libexec/docker/cli-plugins/docker-compose",
        "client/cli-plugins/docker-compose",
    ),
];

const TIMEOUT: Duration = Duration::from_secs(120);

/// A Docker daemon. It pulls from the lab's [`Mirror`](super::Mirror) and [`Registry`](super::Registry).
#[derive(Debug)]
pub struct Docker {
    daemon: Option<Server>,
    place: Host,
    tree: PathBuf,
    cgroup: String,
    folder: PathBuf,
}

impl Lab {
    /// Starts Docker on the first member, and waits until it answers. Incus has turned forwarding on by then, so Docker
    /// leaves the policy of `FORWARD` alone.
    pub fn docker(&self) -> Result<Docker> {
        let tree = Incus::V7.rootfs();
        let tree = tree.context("Incus 7.0 has no file system of its own")?;
        let program = tree.join(DAEMON);
        if !program.exists() {
            let missing = format!("{} (acceptance/rootfs-7.0 makes it)", program.display());
            return Err(Missing(missing).into());
        }
        let folder = self.directory().join("docker");
        for (client, link) in CLIENTS {
            let link = folder.join(link);
            fs::create_dir_all(link.parent().unwrap_or(&folder))?;
            symlink(tree.join(client), link)?;
        }
        let mut docker = Docker {
            daemon: None,
            place: self.first().place().clone(),
            tree,
            cgroup: format!("/{}", self.id()),
            folder,
        };
        docker.start()?;
        Ok(docker)
    }

    /// Like [`Lab::docker`], on a server where Docker has started before Incus. Docker turns forwarding on itself
    /// there, and makes the server drop forwarded packets.
    pub fn docker_before_incus(&self) -> Result<Docker> {
        self.first().disable_forwarding()?;
        self.docker()
    }
}

impl Docker {
    /// Starts the daemon after [`Docker::stop`] or a power cut, and waits until it answers. Its data has stayed.
    pub fn start(&mut self) -> Result<()> {
        self.stop()?;
        // A server has these in `/run`.
        let runtime = self.folder.join("run");
        remove_folder(&runtime)?;
        fs::create_dir(&runtime)?;
        let mut command = enter::enter(&self.place, Some(self.tree.clone()));
        // Like a service, the daemon gets no variable of this shell, such as a proxy.
        command
            .args(["env", "-i", "PATH=/usr/sbin:/usr/bin", "dockerd"])
            .arg(format!("--host={}", self.host()))
            .arg(format!("--cgroup-parent={}", self.cgroup))
            .arg(format!("--insecure-registry={}/32", registry::ADDRESS))
            .arg("--data-root")
            .arg(self.folder.join("data-root"));
        for flag in ["exec-root", "pidfile"] {
            command.arg(format!("--{flag}")).arg(runtime.join(flag));
        }
        let log = self.folder.with_extension("out");
        let output = File::options().create(true).append(true).open(&log)?;
        let mut daemon = Server(spawn_logged(&mut command, output)?);
        let answers = wait_until("Docker answers", TIMEOUT, || {
            if let Some(status) = daemon.0.try_wait()? {
                bail!("Docker has exited ({status})");
            }
            Ok(self.socket().exists() && self.run(&["info"]).is_ok())
        });
        self.daemon = Some(daemon);
        answers.with_context(|| fs::read_to_string(&log).unwrap_or_default())
    }

    /// Stops the daemon as its service manager does. It stops its containers, and leaves its firewall rules.
    pub fn stop(&mut self) -> Result<()> {
        let Some(mut daemon) = self.daemon.take() else {
            return Ok(());
        };
        if daemon.0.try_wait()?.is_none() {
            process::signal(daemon.0.id(), Signal::TERM);
        }
        wait_until("Docker has stopped", TIMEOUT, || {
            Ok(daemon.0.try_wait()?.is_some())
        })
    }

    pub fn restart(&mut self) -> Result<()> {
        self.stop()?;
        self.start()
    }

    /// Returns the folder in which the clients work. The daemon can bind-mount anything below the lab's folder.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns the value for `DOCKER_HOST`.
    pub fn host(&self) -> String {
        format!("unix://{}", self.socket().display())
    }

    /// Returns the variables with which any program of this machine finds `docker`, `docker compose` and this daemon.
    pub fn environment(&self) -> [(&'static str, String); 3] {
        let below = |name| self.folder.join(name).display().to_string();
        let path = std::env::var("PATH").unwrap_or_default();
        [
            ("DOCKER_HOST", self.host()),
            ("DOCKER_CONFIG", below("client")),
            ("PATH", format!("{}:{path}", below("bin"))),
        ]
    }

    /// Returns the command `docker` for this daemon.
    pub fn client(&self) -> Command {
        let mut command = Command::new(self.folder.join("bin/docker"));
        command
            .env_clear()
            .envs(self.environment())
            .current_dir(&self.folder);
        command
    }

    /// Runs `docker` with these arguments, such as `compose up`, and returns its output.
    pub fn run(&self, arguments: &[&str]) -> Result<String> {
        run(self.client().args(arguments))
    }

    fn socket(&self) -> PathBuf {
        self.folder.join("run/docker.sock")
    }
}
