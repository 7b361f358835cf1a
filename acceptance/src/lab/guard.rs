//! A separate process that takes a lab down if the runner is killed. It reads from a pipe that only the runner holds
//! open, so it sees EOF however the runner exits.

use std::io::Read;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result};

use super::{Record, teardown};
use crate::process;

/// The runner's handle to the guard process of one lab.
#[derive(Debug)]
pub struct Guard(Child);

impl Guard {
    /// Starts the guard process for a lab.
    pub(super) fn watch(record: &Record) -> Result<Guard> {
        let guard = Command::new(process::THIS_PROGRAM)
            .args(["lab", "guard"])
            .arg(&record.directory)
            .stdin(Stdio::piped())
            // Don't inherit stdout and stderr, or a program that reads the runner's output would wait for the guard.
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()
            .context("starting the guard of a lab")?;
        Ok(Guard(guard))
    }

    /// Kills the guard, so that its lab outlives the runner.
    pub(super) fn dismiss(mut self) {
        // Errors only mean that the guard has already exited.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        // When the pipe closes, the guard takes down any remains of the lab and exits.
        drop(self.0.stdin.take());
        let _ = self.0.wait();
    }
}

/// The guard's main function. Waits for the runner to exit, then takes the lab down.
pub fn run_guard(directory: &Path) -> Result<()> {
    let record = Record::read(directory)?;
    let mut nothing = Vec::new();
    std::io::stdin()
        .read_to_end(&mut nothing)
        .context("waiting for the end of the runner")?;
    teardown::take_down(&record)
}
