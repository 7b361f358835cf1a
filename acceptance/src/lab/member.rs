//! Starts, stops and kills one member of a lab: an Incus daemon with its own folder and network namespace.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use rustix::process::Signal;
use serde_json::Value;

use super::enter;
use super::record::Host;
use super::version::Incus;
use crate::observer::Observer;
use crate::process::{self, spawn_logged, wait_until};

#[derive(Debug)]
pub struct Member {
    place: Host,
    incus: Incus,
    /// Additional environment variables for the daemon.
    environment: Mutex<Vec<(String, String)>>,
    daemon: Mutex<Option<Child>>,
}

impl Member {
    pub(super) fn new(place: Host) -> Member {
        Member {
            incus: place.incus.unwrap_or_default(),
            place,
            environment: Mutex::default(),
            daemon: Mutex::new(None),
        }
    }

    pub fn name(&self) -> &str {
        &self.place.name
    }

    pub fn address(&self) -> &str {
        &self.place.address
    }

    pub fn namespace(&self) -> &str {
        &self.place.namespace
    }

    /// Returns the URL on which the daemon listens once it is clustered.
    pub fn https(&self) -> String {
        format!("https://{}:8443", self.place.address)
    }

    pub fn incus(&self) -> Incus {
        self.incus
    }

    /// Returns the daemon's `INCUS_DIR`.
    pub fn directory(&self) -> &Path {
        &self.place.directory
    }

    /// Returns the folder that a member like IncusOS has as its `/run`.
    fn run_folder(&self) -> PathBuf {
        self.place.directory.with_extension("run")
    }

    /// Returns the path of the member's network namespace.
    pub fn network(&self) -> PathBuf {
        Path::new("/run/netns").join(self.namespace())
    }

    pub(super) fn place(&self) -> &Host {
        &self.place
    }

    pub fn socket(&self) -> PathBuf {
        self.place.directory.join("unix.socket")
    }

    pub fn observer(&self) -> Observer {
        Observer::new(&self.socket())
    }

    /// Sets an environment variable of the daemon, or removes it with `None`. Takes effect at the next start.
    pub fn set_env(&self, name: &str, value: Option<&str>) {
        let mut environment = self
            .environment
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        environment.retain(|(known, _)| known != name);
        environment.extend(value.map(|value| (name.to_owned(), value.to_owned())));
    }

    /// Simulates a reinstall: deletes all data of the member and starts a fresh daemon.
    pub fn reinstall(&self) -> Result<()> {
        self.wipe()?;
        self.start()
    }

    /// Starts the daemon and waits until it answers.
    pub fn start(&self) -> Result<()> {
        self.launch()?;
        self.wait_ready()
    }

    /// Starts the daemon without waiting for it.
    pub(super) fn launch(&self) -> Result<()> {
        let launching = || format!("launching the daemon of {}", self.name());
        std::fs::create_dir_all(&self.place.directory).with_context(launching)?;
        if self.incus == Incus::Os {
            std::fs::create_dir_all(self.run_folder().join("lock")).with_context(launching)?;
            super::incusos::start_api(&self.place).with_context(launching)?;
        }
        let beside = |suffix: &str| self.place.directory.with_extension(suffix);
        let output = File::options()
            .create(true)
            .append(true)
            .open(beside("out"))
            .with_context(launching)?;
        let mut command = enter::daemon(&self.place, self.incus);
        let environment = self.environment.lock();
        let environment = environment.unwrap_or_else(PoisonError::into_inner).clone();
        let daemon = spawn_logged(command.envs(environment), output).with_context(launching)?;
        *self.daemon() = Some(daemon);
        Ok(())
    }

    /// Waits until the daemon is ready. Fails at once if it has exited.
    pub(super) fn wait_ready(&self) -> Result<()> {
        let observer = self.observer();
        let waited = wait_until("the daemon is ready", Duration::from_secs(60), || {
            if let Some(status) = self.ended()? {
                bail!("the daemon has exited ({status})");
            }
            Ok(observer.get("/internal/ready").is_ok())
        });
        waited.with_context(|| {
            format!(
                "waiting for the daemon of {}: {}",
                self.name(),
                self.place.output_tail()
            )
        })
    }

    pub(super) fn ended(&self) -> Result<Option<ExitStatus>> {
        let mut daemon = self.daemon();
        let ended = daemon.as_mut().map(Child::try_wait).transpose();
        Ok(ended
            .context("checking whether the daemon has exited")?
            .flatten())
    }

    /// Applies a preseed with `incus admin init`. IncusOS applies an install seed with the same Incus code, but then
    /// also adds its defaults and a listen address, which this method omits. Incus 7.0 accepts certificates in a
    /// preseed, and 6.0 does not.
    pub fn preseed(&self, preseed: &Value) -> Result<()> {
        let mut init = self.tool("incus", &["admin", "init", "--preseed"])?;
        process::run_with_input(&mut init, &preseed.to_string())
            .with_context(|| format!("applying a preseed to {}", self.name()))
            .map(drop)
    }

    /// Returns the `INCUS_CONF` folder of an Incus client that runs on this member.
    pub fn client_folder(&self) -> PathBuf {
        self.place.directory.with_extension("client")
    }

    /// Returns a command that runs in the network and mount namespaces of the running daemon.
    pub fn tool(&self, program: &str, arguments: &[&str]) -> Result<Command> {
        let daemon = self.daemon();
        let daemon = daemon
            .as_ref()
            .with_context(|| format!("the daemon of {} does not run", self.name()))?;
        let beside = format!("--target={}", daemon.id());
        let mut command = process::tool("nsenter", &[&beside, "--mount", "--net", program]);
        command
            .args(arguments)
            .env("INCUS_DIR", &self.place.directory)
            .env("INCUS_CONF", self.client_folder());
        Ok(command)
    }

    /// Runs a program in the daemon's environment, with `input` on stdin. The daemon need not be running.
    pub fn run(&self, words: &[&str], input: &str) -> Result<String> {
        let (program, arguments) = words.split_first().context("no command")?;
        let mut command = enter::program(&self.place, self.incus, program);
        command
            .args(arguments)
            .env("INCUS_CONF", self.client_folder());
        process::run_with_input(&mut command, input)
            .with_context(|| format!("running {} on {}", words.join(" "), self.name()))
    }

    /// Stops the daemon gracefully with SIGTERM.
    pub fn stop(&self) -> Result<()> {
        let Some(mut daemon) = self.daemon().take() else {
            return Ok(());
        };
        process::signal(daemon.id(), Signal::TERM);
        let what = format!("the daemon of {} has stopped", self.name());
        wait_until(&what, Duration::from_secs(60), || {
            Ok(daemon.try_wait()?.is_some())
        })
    }

    /// Shuts the member down as its operating system would, keeps it off for `time`, and starts it again.
    pub fn reboot(&self, time: Duration) -> Result<()> {
        self.shut_down()?;
        self.power_off()?;
        std::thread::sleep(time);
        self.start()
    }

    /// Stops the daemon and its instances, as the operating system does before a reboot.
    pub fn shut_down(&self) -> Result<()> {
        if let Some(mut daemon) = self.daemon().take() {
            // With this signal Incus stops its instances first.
            process::signal(daemon.id(), Signal::POWER);
            let what = format!("{} has shut down", self.name());
            wait_until(&what, Duration::from_secs(180), || {
                Ok(daemon.try_wait()?.is_some())
            })?;
        }
        Ok(())
    }

    /// Kills only the daemon. Its containers keep running.
    pub fn kill_daemon(&self) -> Result<()> {
        if let Some(mut daemon) = self.daemon().take() {
            process::kill_and_wait(&[daemon.id()])?;
            daemon.wait().context("reaping the daemon")?;
        }
        Ok(())
    }

    /// Simulates a power cut by killing all processes of this member. [`Member::start`] starts it again.
    pub fn power_off(&self) -> Result<()> {
        super::power_off(&self.place)?;
        self.reap();
        super::remove_folder(&self.run_folder())
    }

    /// Polls the cluster through the observer `through` until this member has `status`, such as `Offline`.
    pub fn wait_listed(&self, through: &Observer, status: &str) -> Result<()> {
        let path = format!("/1.0/cluster/members/{}", self.name());
        // Incus needs at least 11 s to mark a member Offline, and twice that when it is busy.
        wait_until(
            &format!("{} is listed {status}", self.name()),
            Duration::from_secs(60),
            || {
                Ok(through
                    .get(&path)
                    .is_ok_and(|member| member["status"] == status))
            },
        )
    }

    pub(super) fn reap(&self) {
        if let Some(mut daemon) = self.daemon().take() {
            // Reap the killed process.
            let _ = daemon.wait();
        }
    }

    /// Drops the handle to the daemon, which keeps running.
    pub(super) fn release(&self) {
        self.daemon().take();
    }

    fn daemon(&self) -> std::sync::MutexGuard<'_, Option<Child>> {
        self.daemon.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
