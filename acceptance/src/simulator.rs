//! Runs the in-memory Incus simulator as a server, for scenarios and benchmarks that a lab can't host. The scenarios of
//! the group `simulator` check that it responds like a real Incus.

use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result};
use rustix::process::Signal;
use serde_json::json;

use crate::interrupt::Running;
use crate::lab;
use crate::observer::Observer;
use crate::process::{self, wait_until};
use crate::scenario::Context;

/// The startup timeout. Loading 10,000 instances takes a second or two.
const LONGEST_START: Duration = Duration::from_secs(60);

/// A running simulator. Dropping this stops it.
#[derive(Debug)]
pub struct Simulator {
    child: Child,
    socket: PathBuf,
    _running: Running,
}

impl Simulator {
    /// Starts a simulator with these options, and imports the lab's images.
    pub fn start(context: &Context, name: &str, options: &[&str]) -> Result<Simulator> {
        let program = context.programs.simulator()?;
        let socket = context.file(&format!("{name}.socket"));
        let starting = || format!("starting the simulator at {}", socket.display());
        let mut command = Command::new(program);
        command.args(["serve", "--socket"]).arg(&socket);
        command.args(options).stdout(Stdio::null());
        let child = command.spawn().with_context(starting)?;
        // Build the `Simulator` now, so that its `Drop` stops the child process if a later step fails.
        let mut simulator = Simulator {
            _running: Running::register(child.id()),
            child,
            socket,
        };
        let child = &mut simulator.child;
        let socket = &simulator.socket;
        wait_until("the simulator listens", LONGEST_START, || {
            let ended = child.try_wait()?;
            anyhow::ensure!(ended.is_none(), "the simulator has exited: {ended:?}");
            Ok(socket.exists())
        })?;
        let folder = context.file(&format!("{name}-images"));
        lab::give_images(&simulator.observer(), &folder)?;
        Ok(simulator)
    }

    /// Imports a virtual machine image. The simulator boots nothing, so the disk is empty.
    pub fn give_disk(&self, context: &Context, alias: &str) -> Result<()> {
        let folder = context.file(&format!("{}-disk", alias.replace('/', "-")));
        fs::create_dir_all(&folder).context("making an image")?;
        let metadata = format!(
            "architecture: x86_64\ncreation_date: 1700000000\nproperties:\n  description: {alias}\n"
        );
        fs::write(folder.join("metadata.yaml"), metadata)?;
        fs::write(folder.join("rootfs.img"), "")?;
        let archive = folder.with_extension("tar");
        let (from, to) = (folder.to_string_lossy(), archive.to_string_lossy());
        let pack = ["-C", &from, "-cf", &to, "metadata.yaml", "rootfs.img"];
        process::run(&mut process::tool("tar", &pack))?;
        let observer = self.observer();
        let headers = [("Content-Type", "application/octet-stream")];
        let bytes = fs::read(&archive)?;
        let (_, answer) = observer.exchange("POST", "/1.0/images", &headers, &bytes)?;
        let ended = observer.wait_for_operation(serde_json::from_slice(&answer)?)?;
        let name = json!({ "name": alias, "target": ended["metadata"]["fingerprint"] });
        let aliases = "/1.0/images/aliases";
        observer.request("POST", aliases, Some(&name)).map(drop)
    }

    pub fn socket(&self) -> PathBuf {
        self.socket.clone()
    }

    pub fn observer(&self) -> Observer {
        Observer::new(&self.socket)
    }
}

impl Drop for Simulator {
    fn drop(&mut self) {
        process::signal(self.child.id(), Signal::TERM);
        // Reap the process.
        let _ = self.child.wait();
    }
}
