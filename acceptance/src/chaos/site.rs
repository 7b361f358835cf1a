//! The lab of a chaos run with its servers, and the state that the threads of the run share.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;

use super::advice::Rescues;
use super::event::Place;
use super::fleet::{Configuration, POOL};
use super::journal::Journal;
use super::stores::Reader;
use super::witness::Witness;
use super::{SECOND, lock};
use crate::lab::{Disk, Incus, Lab, Member, Mirror, Registry, S3, containers};
use crate::observer::Observer;
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::endpoint;
use crate::workspace::Workspace;

pub(super) struct Site {
    _mirror: Mirror,
    pub(super) s3: S3,
    pub(super) registry: Registry,
    pub(super) lab: Lab,
    pub(super) machines: [Machine; 3],
    pub(super) workspace: Workspace,
    pub(super) homelabctl: PathBuf,
    /// An apply holds this lock, as it holds that of the state.
    pub(super) configuration: Mutex<Configuration>,
    /// A fault holds this lock, so that the cluster never loses its quorum for good.
    pub(super) fault: Mutex<()>,
    /// How often the operator has met each current problem before, by its summary.
    pub(super) attempts: Mutex<BTreeMap<String, usize>>,
    pub(super) image_count: AtomicU64,
    pub(super) witness: Mutex<Witness>,
    pub(super) reader: Mutex<Reader>,
    pub(super) journal: Journal,
    pub(super) failures: Mutex<Vec<String>>,
}

pub(super) struct Machine {
    pub(super) disk: Mutex<Disk>,
    /// A fault or a reboot holds this lock.
    pub(super) busy: Mutex<()>,
    pub(super) is_unplugged: AtomicBool,
}

impl Site {
    pub(super) fn up(context: &Context, journal: Journal) -> Result<Site> {
        context.programs.agent()?;
        let homelabctl = context.programs.homelabctl()?;
        let lab = Lab::up_with("chaos", 3, Incus::Os)?;
        let disks = Disk::for_all_members(&lab, POOL)?;
        lab.connect_default_profile()?;
        lab.members()
            .iter()
            .try_for_each(|member| symlink(member.socket(), operators_socket(member)))?;
        let mut workspace = context.workspace("chaos")?;
        workspace.enter(&lab);
        Ok(Site {
            _mirror: lab.mirror()?,
            s3: lab.s3(&lab.directory().join("s3"))?,
            registry: lab.registry()?,
            reader: Mutex::new(Reader::new(&lab)),
            lab,
            machines: disks.map(|disk| Machine {
                disk: Mutex::new(disk),
                busy: Mutex::default(),
                is_unplugged: AtomicBool::default(),
            }),
            workspace,
            homelabctl,
            configuration: Mutex::new(Configuration::first()),
            fault: Mutex::default(),
            attempts: Mutex::default(),
            image_count: AtomicU64::default(),
            witness: Mutex::default(),
            journal,
            failures: Mutex::default(),
        })
    }

    /// Applies the fleet, and waits until each app answers.
    pub(super) fn deploy(&self) -> Result<()> {
        self.push_image(false)?;
        self.apply(&lock(&self.configuration), None)?.succeeded()?;
        self.settle(Rescues::Keep)?;
        self.check_answers()?;
        self.check_workloads()?;
        lock(&self.reader).install_postgresql(&self.lab)?;
        self.check_stores()
    }

    /// Notes a failure. The run continues, because it may find further ones.
    pub(super) fn report(&self, result: Result<()>) {
        let mut failures = lock(&self.failures);
        let text = result.err().map(|error| format!("{error:#}"));
        if let Some(text) = text.filter(|text| !failures.contains(text)) {
            self.journal.note(&format!("FAILED: {text}"));
            failures.push(text);
        }
    }

    pub(super) fn index_of(&self, place: Place) -> usize {
        (lock(&self.witness).home(place.unit) + place.offset) % self.machines.len()
    }

    pub(super) fn member(&self, index: usize) -> &Member {
        &self.lab.members()[index]
    }

    pub(super) fn is_unplugged(&self, index: usize) -> bool {
        self.machines[index].is_unplugged.load(Ordering::Relaxed)
    }

    fn is_busy(&self, index: usize) -> bool {
        self.machines[index].busy.try_lock().is_err()
    }

    /// Returns all members, first those without a fault.
    pub(super) fn members_by_health(&self) -> [&Member; 3] {
        let mut indexes = [0, 1, 2];
        indexes.sort_by_cached_key(|index| self.is_busy(*index));
        indexes.map(|index| self.member(index))
    }

    pub(super) fn endpoints(&self) -> [String; 3] {
        self.members_by_health()
            .map(|member| endpoint(&operators_socket(member)))
    }

    pub(super) fn observer(&self) -> Observer {
        self.members_by_health()[0].observer()
    }

    /// Saves the new lines of each agent, because a power cut would lose them.
    pub(super) fn save_agent_logs(&self) -> Result<()> {
        let running = containers::running(&self.lab);
        for agent in running
            .iter()
            .filter(|container| container.is_of("agent") && !self.is_busy(container.member))
        {
            let path = format!("/1.0/instances/{}/console", agent.name);
            if let Ok((200, lines)) =
                self.member(agent.member)
                    .observer()
                    .exchange("GET", &path, &[], &[])
            {
                self.journal
                    .append_to(&format!("{}.log", agent.name), &lines)?;
            }
        }
        Ok(())
    }

    pub(super) fn save_logs(&self) -> Result<()> {
        for member in self.lab.members() {
            let log = fs::read(member.directory().with_extension("out"))?;
            self.journal
                .append_to(&format!("incus-{}.log", member.name()), &log)?;
        }
        self.ctl("history", None)?;
        self.save_agent_logs()
    }
}

/// Returns the link through which commands reach a member. A reinstalled machine has none until it has joined, as it
/// would not have the cluster's certificate.
pub(super) fn operators_socket(member: &Member) -> PathBuf {
    member.directory().with_extension("socket")
}

/// Repeats a step of the lab until it succeeds. Incus refuses requests for a while after a fault.
pub(super) fn eventually<T>(what: &str, mut step: impl FnMut() -> Result<T>) -> Result<T> {
    let mut last = step();
    let waited = wait_until(what, Duration::from_secs(300), || {
        if last.is_err() {
            sleep(3 * SECOND);
            last = step();
        }
        Ok(last.is_ok())
    });
    match waited {
        Ok(()) => last,
        Err(timeout) => last.map_err(|error| error.context(timeout)),
    }
}
