//! The fixture: three members like IncusOS on btrfs, their faults, and the threads that watch a run.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow};

use super::checkpoint::holder;
use super::clients::LAN;
use super::fleet::{DB, PROXY, Unit};
use super::journal::{Journal, Offsets};
use super::writes::Writes;
use crate::lab::{Disk, Lab, Member, Mirror};
use crate::observer::Observer;
use crate::pair::ClientCertificate;
use crate::scenario::Context;
use crate::scenarios::endpoint;
use crate::scenarios::moves::database::now;
use crate::workspace::{Run, Workspace};

/// The default of Incus, which other labs lower.
pub(crate) const OFFLINE_THRESHOLD: u32 = 20;

/// The timeout for anything that the agents do. It covers the proxy's interval between two copies.
const TIMEOUT: Duration = Duration::from_secs(400);

/// It covers `reboot --all`, which waits for copies.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(1200);

pub(super) struct Site {
    _mirror: Mirror,
    pub(super) lab: Lab,
    _disks: [Disk; 3],
    pub(super) workspace: Workspace,
    pub(super) homelabctl: PathBuf,
    /// A certificate that the cluster trusts.
    pub(super) operator: ClientCertificate,
    pub(super) units: &'static [Unit],
    pub(super) journal: Journal,
    /// The certificates that the proxy has shown first.
    pub(super) certificates: OnceLock<String>,
    /// The id of the next row. No id is used twice.
    pub(super) next_id: AtomicU32,
    writes: Mutex<BTreeMap<Unit, Writes>>,
    /// The members that have no power or no cable.
    away: Mutex<BTreeSet<String>>,
    is_over: AtomicBool,
}

impl Site {
    /// Starts the lab, and applies nothing.
    pub(super) fn up(context: &Context, name: &str, units: &'static [Unit]) -> Result<Site> {
        context.programs.agent()?;
        let homelabctl = context.programs.homelabctl()?;
        let (lab, disks) = Lab::up_on_btrfs(name)?;
        lab.set_offline_threshold(OFFLINE_THRESHOLD)?;
        lab.connect_default_profile()?;
        lab.enable_nat()?;
        let operator = ClientCertificate::new(2100)?;
        operator.add_to(&lab.observer())?;
        let mut workspace = context.workspace_on(&lab, name, "homelab")?;
        workspace.enter(&lab);
        workspace.set_timeout(COMMAND_TIMEOUT);
        Ok(Site {
            _mirror: lab.mirror()?,
            lab,
            _disks: disks,
            workspace,
            homelabctl,
            operator,
            units,
            journal: Journal::create(name)?,
            certificates: OnceLock::new(),
            next_id: AtomicU32::default(),
            writes: Mutex::default(),
            away: Mutex::default(),
            is_over: AtomicBool::default(),
        })
    }

    /// Applies `text`, and plays `story` while the clients write. An error has the end of the journal.
    pub(super) fn run<T>(&self, text: &str, story: impl FnOnce(&Site) -> Result<T>) -> Result<T> {
        let result = thread::scope(|scope| {
            let _end = SetOnDrop(&self.is_over);
            scope.spawn(|| {
                let mut offsets = Offsets::new();
                while !self.is_over() {
                    sleep(Duration::from_millis(250));
                    self.journal.follow_agents(&self.lab, &mut offsets);
                }
            });
            self.apply(text)?;
            if self.units.contains(&PROXY) {
                self.visit_first()?;
            }
            scope.spawn(|| self.keep_writing(DB, LAN));
            for unit in self.databases() {
                for member in self.lab.members() {
                    scope.spawn(move || self.keep_writing(unit, member.name()));
                }
            }
            let result = story(self)?;
            self.expect_one_writer()?;
            Ok(result)
        });
        result.map_err(|error| self.explain(&error))
    }

    fn explain(&self, error: &anyhow::Error) -> anyhow::Error {
        self.journal.note(&format!("FAILED: {error:#}"));
        let save = |source: &str, text: Result<String>| {
            self.journal
                .save(source, &text.unwrap_or_else(|error| format!("{error:#}")));
        };
        for member in self.lab.members() {
            save(member.name(), member.run(&["nft", "list sets bridge"], ""));
        }
        for unit in self.units {
            save(
                unit.key,
                holder(&self.observer(), unit.key).map(|found| format!("{found:?}")),
            );
        }
        save("status", self.ctl("status").map(|run| run.output));
        if std::env::var_os("KEEP_LAB").is_some() {
            eprintln!(
                "{}\nThe lab stays until Ctrl-C. Enter it with `sh {}`. The configuration is in {}.",
                self.journal.tail(),
                self.lab.enter_script().display(),
                self.workspace.folder().display()
            );
            sleep(Duration::MAX);
        }
        anyhow!("{error:#}\n{}", self.journal.tail())
    }

    pub(super) fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }

    pub(super) fn databases(&self) -> impl Iterator<Item = Unit> {
        self.units.iter().copied().filter(|unit| *unit != PROXY)
    }

    pub(super) fn with_writes<T>(&self, unit: Unit, work: impl FnOnce(&mut Writes) -> T) -> T {
        work(lock(&self.writes).entry(unit).or_default())
    }

    pub(super) fn apply(&self, text: &str) -> Result<()> {
        self.journal.note("An apply begins.");
        self.workspace.main(text)?;
        self.workspace.run(&["get", "-no-color"])?.succeeded()?;
        let applied = self.workspace.apply()?.succeeded()?;
        self.journal
            .note(&format!("The apply has taken {:.0?}.", applied.took));
        Ok(())
    }

    /// Returns an observer for a member that has power and a cable, if there is one.
    pub(super) fn observer(&self) -> Observer {
        let away = lock(&self.away);
        let present = self
            .lab
            .members()
            .iter()
            .find(|member| !away.contains(member.name()));
        present.unwrap_or(self.lab.first()).observer()
    }

    /// Runs `homelabctl` on the LAN.
    pub(super) fn ctl(&self, line: &str) -> Result<Run> {
        let endpoint = endpoint(self.observer().socket());
        let words = Vec::from_iter(line.split(' ').chain(["--endpoint", &endpoint]));
        self.workspace
            .start_program(&self.homelabctl, &words)?
            .wait()
    }

    /// Repeats `step` until it succeeds. After the timeout, returns its last error.
    pub(super) fn eventually<T>(
        &self,
        what: &str,
        mut step: impl FnMut() -> Result<T>,
    ) -> Result<T> {
        let since = Instant::now();
        loop {
            let result = step();
            if result.is_ok() || since.elapsed() > TIMEOUT {
                return result.with_context(|| format!("waiting until {what}"));
            }
            sleep(Duration::from_secs(1));
        }
    }

    /// Returns a time at which the member had lost its cable.
    pub(super) fn pull_cable(&self, member: &Member) -> Result<Duration> {
        self.announce("Pulling the cable of", &[member], true);
        self.lab.cut(member).map(|()| now())
    }

    pub(super) fn plug_cable(&self, member: &Member) -> Result<()> {
        self.announce("Plugging in the cable of", &[member], false);
        self.lab.reconnect(member)
    }

    pub(super) fn cut_power(&self, members: &[&Member]) -> Result<()> {
        self.announce("Cutting the power of", members, true);
        self.lab.cut_power(members)
    }

    pub(super) fn restore_power(&self, members: &[&Member]) -> Result<()> {
        self.announce("Restoring the power of", members, false);
        self.lab.restore_power(members)
    }

    fn announce(&self, action: &str, members: &[&Member], are_away: bool) {
        let names = Vec::from_iter(members.iter().map(|member| member.name().to_owned()));
        self.journal
            .note(&format!("{action} {}.", names.join(", ")));
        let mut away = lock(&self.away);
        away.retain(|name| !names.contains(name));
        if are_away {
            away.extend(names);
        }
    }
}

/// Ends the threads that watch a flag, also after an early return or a panic.
pub(crate) struct SetOnDrop<'a>(pub(crate) &'a AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
