//! Handles SIGINT and SIGTERM by taking down everything that this process started. SIGHUP has no handler, so that
//! `nohup` works. If SIGHUP or SIGKILL ends this process, a separate process (`lab::guard`) takes each lab down.

use std::sync::Mutex;
use std::thread;

use anyhow::{Context, Result};
use tokio::signal::unix::{SignalKind, signal};

use crate::{lab, process};

/// The child processes, such as OpenTofu, that must be killed before this process exits.
static RUNNING: Mutex<Vec<u32>> = Mutex::new(Vec::new());

/// A guard that keeps a child process registered for cleanup until it is dropped.
#[must_use]
#[derive(Debug)]
pub struct Running(u32);

impl Running {
    pub fn register(pid: u32) -> Running {
        RUNNING
            .lock()
            .unwrap_or_else(std::sync::PoisonError::into_inner)
            .push(pid);
        Running(pid)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        RUNNING
            .lock()
            .unwrap_or_else(std::sync::PoisonError::into_inner)
            .retain(|pid| *pid != self.0);
    }
}

/// Installs the signal handler. It takes everything down and exits with code 130.
pub fn listen() -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("starting to listen")?;
    let (mut interrupt, mut terminate) = {
        let _inside = runtime.enter();
        let on = |kind| signal(kind).context("listening for signals");
        (on(SignalKind::interrupt())?, on(SignalKind::terminate())?)
    };
    thread::spawn(move || {
        runtime.block_on(async {
            tokio::select! { _ = interrupt.recv() => {}, _ = terminate.recv() => {}, }
        });
        let children = RUNNING
            .lock()
            .unwrap_or_else(std::sync::PoisonError::into_inner)
            .clone();
        let _ = process::kill_and_wait(&process::with_descendants(&children));
        lab::take_down_all();
        std::process::exit(130);
    });
    Ok(())
}
