//! Runs a scenario once, in a process of its own. So the runner can measure it, keep its logs, and stop it.
#![allow(clippy::print_stdout, reason = "the results go to stdout")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use rustix::process::Signal;

use super::budget::Budget;
use crate::process::{self, THIS_PROGRAM, wait_until};
use crate::scenario::{Context, Scenario};
use crate::tofu::{self, Build, Programs};
use crate::{interrupt, lab, logs, scenarios};

/// The files in which a scenario's process leaves its error, and its processor time in seconds.
const ERROR: &str = "error";
const PROCESSOR_TIME: &str = "processor-time";

/// How long a stopped scenario may take to remove its labs.
const TEARDOWN_TIME: Duration = Duration::from_secs(60);

/// How an attempt has ended. The path is the folder with its logs.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Passed,
    Failed(PathBuf),
    /// The budget ran out.
    Stopped(PathBuf),
}

/// Starts the processes of scenarios.
#[derive(Debug)]
pub struct Launcher {
    /// All scenarios share the programs in this folder.
    pub programs: Programs,
    /// See [`Context::kill_every`].
    pub kill_every: usize,
}

impl Launcher {
    pub fn new() -> Result<Launcher> {
        lab::check_machine()?;
        let programs = Programs::find(Build::Debug)?;
        println!("Scenarios run with {}.", programs.tofu_description);
        Ok(Launcher {
            programs,
            kill_every: Context::KILL_EVERY,
        })
    }

    /// Runs a scenario, and prints its result and its times.
    pub(super) fn run(&self, scenario: &Scenario, budget: Option<Budget>) -> Result<Outcome> {
        let (name, started_at) = (scenario.name, Instant::now());
        let parent = tofu::target().join("scenario-logs");
        fs::create_dir_all(&parent)?;
        let logs = tempfile::TempDir::with_prefix_in(format!("{name}-"), parent)?;
        let mut child = Command::new(THIS_PROGRAM)
            .args(["attempt", name, &self.kill_every.to_string()])
            .args([self.programs.folder.path(), logs.path()])
            // The daemons of the labs inherit this, and then spend less time on collecting garbage.
            .env("GOGC", "400")
            .stdin(Stdio::null())
            .spawn()
            .with_context(|| format!("starting {name}"))?;
        let status = loop {
            match child.try_wait()? {
                None if !budget.is_some_and(Budget::is_spent) => {
                    thread::sleep(Duration::from_millis(100));
                }
                status => break status,
            }
        };
        if status.is_none() {
            process::signal(child.id(), Signal::TERM);
            let has_ended = || Ok(child.try_wait()?.is_some());
            if wait_until("it ends", TEARDOWN_TIME, has_ended).is_err() {
                child.kill().and_then(|()| child.wait())?;
            }
        }
        let read = |file| fs::read_to_string(logs.path().join(file)).ok();
        let line = format!(
            "{name}: {:.0} s of {} s declared, {} s of processor time",
            started_at.elapsed().as_secs_f64(),
            scenario.seconds,
            read(PROCESSOR_TIME).as_deref().unwrap_or("?"),
        );
        Ok(match status {
            Some(status) if status.success() => {
                println!("ok      {line}");
                Outcome::Passed
            }
            Some(status) => {
                let error = read(ERROR).unwrap_or_else(|| status.to_string());
                let logs = logs.keep();
                println!("FAILED  {line}\n{error}\nLogs: {}", logs.display());
                Outcome::Failed(logs)
            }
            None => {
                println!("STOPPED {line}");
                Outcome::Stopped(logs.keep())
            }
        })
    }
}

/// The main function of a scenario's process. Returns its exit code.
pub fn main(name: &str, kill_every: usize, store: &Path, folder: &Path) -> Result<u8> {
    interrupt::listen()?;
    rustix::process::set_parent_process_death_signal(Some(Signal::TERM))?;
    logs::keep_in(folder);
    let scenario = scenarios::all().into_iter().find(|one| one.name == name);
    let scenario = scenario.with_context(|| format!("no scenario is called {name}"))?;
    let mut context = Context::new(Programs::shared(store)?);
    context.kill_every = kill_every;
    let result = (scenario.run)(&context);
    if let Err(error) = &result {
        fs::write(folder.join(ERROR), format!("{error:#}"))?;
        logs::save_workspaces(&context.file("scenarios"));
    }
    // This takes the context's labs down, so that their processor time counts.
    drop(context);
    let seconds = process::processor_time().as_secs_f64();
    fs::write(folder.join(PROCESSOR_TIME), format!("{seconds:.0}"))?;
    Ok(result.is_err().into())
}
