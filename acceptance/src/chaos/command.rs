//! Runs the operator's commands, and lets mishaps happen to them. During the faults any command may fail, but none may panic.

use std::fs;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rustix::process::Signal;
use serde::de::DeserializeOwned;

use super::event::Mishap;
use super::fleet::Configuration;
use super::site::Site;
use crate::process::{self, Missing};
use crate::scenarios::provider;
use crate::workspace::{Run, RunningCommand};

/// The operator kills a command after this time.
const PATIENCE: Duration = Duration::from_secs(420);

/// The length of [`Mishap::Paused`]. The agent takes over within two minutes.
const PAUSE: Duration = Duration::from_secs(130);

pub(super) fn libfaketime() -> Result<PathBuf> {
    let library = PathBuf::from(format!(
        "/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1",
        std::env::consts::ARCH
    ));
    ensure!(
        library.exists(),
        Missing(format!(
            "{} (acceptance/prerequisites installs faketime)",
            library.display()
        ))
    );
    Ok(library)
}

impl Site {
    pub(super) fn ctl(&self, line: &str, mishap: Option<Mishap>) -> Result<Run> {
        self.ctl_reading(line, mishap, |_| ())
    }

    /// Runs `homelabctl`, and shows its output to `read` while it runs.
    pub(super) fn ctl_reading(
        &self,
        line: &str,
        mishap: Option<Mishap>,
        read: impl FnMut(&str),
    ) -> Result<Run> {
        let command = self.start_ctl(line, mishap)?;
        let pid = command.pid();
        let run = attend(command, mishap, read);
        if let Some(Mishap::WrongClock { .. }) = mishap {
            // libfaketime leaves these behind unless the program ends normally.
            for name in ["faketime_shm", "sem.faketime_sem"] {
                let _ = fs::remove_file(format!("/dev/shm/{name}_{pid}"));
            }
        }
        run.inspect(|run| self.note_end(&format!("homelabctl {line}"), run))
    }

    /// Runs `homelabctl` with `--json`. Returns `None` if it has printed no document.
    pub(super) fn ask<T: DeserializeOwned>(&self, line: &str) -> Result<Option<T>> {
        let run = attend(
            self.start_ctl(&format!("{line} --json"), None)?,
            None,
            |_| (),
        )?;
        if !matches!(run.code, Some(0 | 2)) {
            self.note_end(&format!("homelabctl {line}"), &run);
            return Ok(None);
        }
        // Warnings may surround the document.
        let document: String = run
            .output
            .lines()
            .skip_while(|line| !line.starts_with(['{', '[']))
            .collect();
        Ok(serde_json::Deserializer::from_str(&document)
            .into_iter()
            .next()
            .transpose()?)
    }

    pub(super) fn apply(
        &self,
        configuration: &Configuration,
        mishap: Option<Mishap>,
    ) -> Result<Run> {
        self.workspace.main(
            &(provider(&self.endpoints(), "homelab") + &configuration.hcl(&self.registry.server())),
        )?;
        attend(self.workspace.start_apply()?, mishap, |_| ())
            .inspect(|run| self.note_end("tofu apply", run))
    }

    pub(super) fn incus(&self, line: &str) -> Result<Run> {
        let socket = format!("INCUS_SOCKET={}", self.observer().socket().display());
        let words = Vec::from_iter([&socket, "incus"].into_iter().chain(line.split(' ')));
        let command = self.workspace.start_program(Path::new("env"), &words)?;
        attend(command, None, |_| ()).inspect(|run| self.note_end(&format!("incus {line}"), run))
    }

    fn start_ctl(&self, line: &str, mishap: Option<Mishap>) -> Result<RunningCommand> {
        let mut words = Vec::new();
        if let Some(Mishap::WrongClock { minutes }) = mishap {
            words.push(format!("LD_PRELOAD={}", libfaketime()?.display()));
            words.push(format!("FAKETIME={minutes:+}m"));
            words.push("FAKETIME_DONT_FAKE_MONOTONIC=1".to_owned());
        }
        words.push(self.homelabctl.display().to_string());
        words.extend(line.split(' ').map(str::to_owned));
        words.extend(
            self.endpoints()
                .iter()
                .map(|endpoint| format!("--endpoint={endpoint}")),
        );
        self.workspace.start_program(
            Path::new("env"),
            &Vec::from_iter(words.iter().map(String::as_str)),
        )
    }

    fn note_end(&self, typed: &str, run: &Run) {
        let end = run
            .code
            .map_or("was killed".to_owned(), |code| format!("ended with {code}"));
        self.journal.note(&format!(
            "`{typed}` {end} after {:.0?}\n{}",
            run.took, run.output
        ));
    }
}

/// Waits for the end of a command, and shows its output to `read` meanwhile.
fn attend(
    mut command: RunningCommand,
    mut mishap: Option<Mishap>,
    mut read: impl FnMut(&str),
) -> Result<Run> {
    let since = Instant::now();
    let is_due = |millis| since.elapsed() >= Duration::from_millis(millis);
    let run = loop {
        sleep(Duration::from_millis(200));
        read(&command.printed());
        if command.has_ended()? {
            break command.wait()?;
        }
        match mishap {
            Some(Mishap::Killed(after)) if is_due(after) => break command.kill()?,
            Some(Mishap::CtrlC(after)) if is_due(after) => command.interrupt()?,
            Some(Mishap::Paused(after)) if is_due(after) => {
                pause(&process::with_descendants(&[command.pid()]), PAUSE)
            }
            _ if since.elapsed() > PATIENCE => break command.kill()?,
            _ => continue,
        }
        mishap = None;
    };
    read(&run.output);
    ensure!(
        !run.output.contains("panicked at") && run.code != Some(64),
        "{}",
        run.describe()
    );
    Ok(run)
}

pub(super) fn pause(pids: &[u32], time: Duration) {
    pids.iter()
        .for_each(|pid| process::signal(*pid, Signal::STOP));
    sleep(time);
    pids.iter()
        .for_each(|pid| process::signal(*pid, Signal::CONT));
}
