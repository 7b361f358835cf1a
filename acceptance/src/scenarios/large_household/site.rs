//! The fixture: three members like IncusOS on btrfs, the clients of the units, and what a test can observe of them.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, ensure};
use serde_json::Value;

use super::fleet::{self, IMAGE, Unit};
use super::writes::{Write, Writes};
use crate::lab::{Disk, Kind, Lab, Registry, containers};
use crate::observer::{APP_KEY, Observer};
use crate::process::{in_network, read_number};
use crate::scenario::Context;
use crate::scenarios::auto_failover::journal::{Journal, Offsets};
use crate::scenarios::auto_failover::site::{OFFLINE_THRESHOLD, SetOnDrop, lock};
use crate::scenarios::moves::database::now;
use crate::scenarios::{endpoint, status_page};
use crate::workspace::{Run, Workspace};

/// The time between two writes to a unit.
const PACE: Duration = Duration::from_secs(1);

/// The pause between two questions to Incus, which must stay a small part of its load.
pub(crate) const POLL: Duration = Duration::from_secs(5);

pub(crate) struct Site {
    registry: Registry,
    pub(crate) lab: Lab,
    _disks: [Disk; 3],
    workspace: Workspace,
    homelabctl: PathBuf,
    pub(crate) units: Vec<Unit>,
    pub(crate) journal: Journal,
    /// The limit of each wait.
    timeout: Duration,
    /// The writes, by the name of their unit.
    writes: Mutex<BTreeMap<String, Writes>>,
    /// The most memory that any agent has used, in KiB.
    agent_peak: AtomicU64,
    is_over: AtomicBool,
}

impl Site {
    /// Starts the lab, and applies nothing.
    pub(crate) fn up(
        context: &Context,
        name: &str,
        units: Vec<Unit>,
        timeout: Duration,
    ) -> Result<Site> {
        context.programs.agent()?;
        let homelabctl = context.programs.homelabctl()?;
        let (lab, disks) = Lab::up_on_btrfs(name)?;
        lab.set_offline_threshold(OFFLINE_THRESHOLD)?;
        lab.connect_default_profile()?;
        lab.enable_nat()?;
        let registry = lab.registry()?;
        registry.push_kind(IMAGE.0, Kind::Logbook, IMAGE.1)?;
        let mut workspace = context.workspace_on(&lab, name, "homelab")?;
        workspace.enter(&lab);
        workspace.set_timeout(2 * timeout);
        Ok(Site {
            registry,
            lab,
            _disks: disks,
            workspace,
            homelabctl,
            units,
            journal: Journal::create(name)?,
            timeout,
            writes: Mutex::default(),
            agent_peak: AtomicU64::default(),
            is_over: AtomicBool::default(),
        })
    }

    /// Applies the units beside the HCL of an `agent` with a status page. Plays `story` when each unit answers and is
    /// armed, while the clients write. An error has the end of the journal.
    pub(crate) fn run<T>(&self, agent: &str, story: impl FnOnce() -> Result<T>) -> Result<T> {
        let lan = PathBuf::from("/run/netns").join(self.lab.operator()?);
        let result = thread::scope(|scope| {
            let _end = SetOnDrop(&self.is_over);
            scope.spawn(|| self.watch_agents());
            let units = fleet::hcl(&self.units, &self.registry.server());
            let took = self.workspace.deploy(&format!("{agent}{units}"))?.took;
            self.journal
                .note(&format!("The apply has taken {took:.0?}."));
            for unit in &self.units {
                scope.spawn(|| in_network(&lan, || self.keep_writing(unit)));
            }
            self.wait_for_answers(&Vec::from_iter(&self.units), now())?;
            self.wait_until_armed()?;
            story()
        });
        result.map_err(|error| anyhow!("{}\n{error:#}", self.journal.tail()))
    }

    fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }

    fn keep_writing(&self, unit: &Unit) -> Result<()> {
        for id in (0..).take_while(|_| !self.is_over()) {
            let since = Instant::now();
            let write = Write::send(unit.address(), id);
            lock(&self.writes)
                .entry(unit.name.clone())
                .or_default()
                .0
                .push(write);
            sleep(PACE.saturating_sub(since.elapsed()));
        }
        Ok(())
    }

    /// Saves the agents' logs, and notes their memory, because a power cut ends their processes.
    fn watch_agents(&self) {
        let mut offsets = Offsets::new();
        while !self.is_over() {
            sleep(PACE);
            self.journal.follow_agents(&self.lab, &mut offsets);
            let containers = containers::running(&self.lab);
            for agent in containers.iter().filter(|one| one.is_of("agent")) {
                // The agent may have ended meanwhile.
                if let Ok(peak) = read_number(&format!("/proc/{}/status", agent.pid), "VmHWM:") {
                    self.agent_peak.fetch_max(peak, Ordering::Relaxed);
                }
            }
        }
    }

    /// Returns the most memory that any agent has used so far, in MiB.
    pub(crate) fn agent_peak(&self) -> u64 {
        self.agent_peak.load(Ordering::Relaxed).div_ceil(1024)
    }

    pub(crate) fn writes(&self, unit: &Unit) -> Writes {
        lock(&self.writes)
            .get(&unit.name)
            .cloned()
            .unwrap_or_default()
    }

    /// Runs `homelabctl` on the LAN, against the member of `observer`.
    pub(crate) fn ctl(&self, observer: &Observer, line: &str) -> Result<Run> {
        let endpoint = endpoint(observer.socket());
        let words = Vec::from_iter(line.split(' ').chain(["--endpoint", &endpoint]));
        self.workspace
            .start_program(&self.homelabctl, &words)?
            .wait()
    }

    /// Repeats `step` until it succeeds. After the timeout, returns its last error.
    pub(crate) fn eventually<T>(
        &self,
        what: &str,
        pause: Duration,
        mut step: impl FnMut() -> Result<T>,
    ) -> Result<T> {
        let since = Instant::now();
        loop {
            let result = step();
            if result.is_ok() || since.elapsed() > self.timeout {
                return result.with_context(|| format!("waiting {:?} until {what}", self.timeout));
            }
            sleep(pause);
        }
    }

    /// Waits until each of `units` confirms a write that was sent after `time`. Returns those times, the earliest first.
    pub(crate) fn wait_for_answers(
        &self,
        units: &[&Unit],
        time: Duration,
    ) -> Result<Vec<Duration>> {
        self.eventually("the units answer", PACE, || {
            let (mut answers, mut silent) = (Vec::new(), Vec::new());
            for unit in units {
                match self.writes(unit).first_answer_after(time) {
                    Some(answer) => answers.push(answer),
                    None => silent.push(&unit.name),
                }
            }
            ensure!(silent.is_empty(), "these don't answer: {silent:?}");
            answers.sort();
            Ok(answers)
        })
    }

    /// Waits until the status page says that all members are online, and that each unit would fail over.
    /// `homelabctl status` would list all volumes, and so take Incus away from the copies.
    pub(crate) fn wait_until_armed(&self) -> Result<()> {
        self.eventually("each unit is armed", POLL, || {
            let page = status_page::server::status(self.lab.first())?;
            let status = &page["fleet"];
            let list = |name: &str| status[name].as_array().into_iter().flatten();
            let online = list("members").filter(|member| member["state"] == "online");
            ensure!(
                online.count() == self.lab.members().len(),
                "the members are {}",
                status["members"]
            );
            let (armed, others): (Vec<_>, Vec<_>) =
                list("copies").partition(|copy| copy["failover"]["is_automatic"] == true);
            ensure!(
                armed.len() == self.units.len(),
                "{} are armed, and the others are {}",
                armed.len(),
                serde_json::to_string(&others)?
            );
            Ok(())
        })?;
        self.journal.note("Each unit is armed.");
        Ok(())
    }

    /// Cuts the power of all members, and boots them together. Returns how long after the boot began each unit
    /// answered, the earliest first.
    pub(crate) fn boot(&self) -> Result<Vec<Duration>> {
        let members = Vec::from_iter(self.lab.members());
        self.journal.note("Cutting the power of the site.");
        self.lab.cut_power(&members)?;
        self.journal.note("Restoring the power of the site.");
        let since = now();
        self.lab.restore_power(&members)?;
        self.journal.note("Incus is ready.");
        let answers = self.wait_for_answers(&Vec::from_iter(&self.units), since)?;
        self.journal.note("Each unit answers.");
        Ok(Vec::from_iter(answers.into_iter().map(|at| at - since)))
    }

    /// Returns the instance that runs each app of the units. A copy may have frozen it.
    pub(crate) fn workloads(&self, observer: &Observer) -> Result<BTreeMap<String, Value>> {
        let mut instances = observer.instances("default")?;
        instances.retain(|one| {
            matches!(
                one["status"].as_str(),
                Some("Running" | "Freezing" | "Frozen")
            )
        });
        let workload = |app: String| {
            let own = Vec::from_iter(instances.iter().filter(|one| one["config"][APP_KEY] == app));
            ensure!(own.len() == 1, "{app} has {} running workloads", own.len());
            Ok((app, own[0].clone()))
        };
        self.units
            .iter()
            .flat_map(Unit::apps)
            .map(workload)
            .collect()
    }

    /// Returns the member of each app.
    pub(crate) fn members(&self, observer: &Observer) -> Result<BTreeMap<String, String>> {
        let workloads = self.workloads(observer)?.into_iter();
        Ok(workloads
            .map(|(app, one)| (app, text(&one["location"])))
            .collect())
    }

    /// Returns the confirmed writes that an app of the unit lacks, and forgets them.
    pub(crate) fn take_lost_writes(&self, observer: &Observer, unit: &Unit) -> Result<Vec<Write>> {
        // The logs can lack a write that is confirmed after this line.
        let writes = self.writes(unit);
        let workloads = self.workloads(observer)?;
        let log = |app: &String| observer.read_file(&text(&workloads[app]["name"]), "/data/log");
        let lost = writes.missing_in(&unit.apps().iter().map(log).collect::<Result<Vec<_>>>()?);
        if let Some(writes) = lock(&self.writes).get_mut(&unit.name) {
            writes.0.retain(|write| !lost.contains(write));
        }
        Ok(lost)
    }

    /// Returns the time of each unit's newest copy, by the unit's name. It reads the records with one request, because
    /// `status` would add to the load that a benchmark measures.
    pub(crate) fn copied_at(&self, observer: &Observer) -> Result<BTreeMap<String, Duration>> {
        let profiles = observer.list("/1.0/profiles?project=homelab&recursion=1")?;
        let newest = |unit: &Unit| {
            let prefix = format!("data.{}.r", unit.key());
            let number = |one: &Value| {
                one["name"]
                    .as_str()?
                    .strip_prefix(&prefix)?
                    .parse::<u64>()
                    .ok()
            };
            let records = profiles.iter().filter_map(|one| Some((number(one)?, one)));
            let (_, profile) = records.max_by_key(|(number, _)| *number)?;
            let record: Value =
                serde_json::from_str(profile["config"]["user.homelab-ops.data"].as_str()?).ok()?;
            let copies = record["points"]
                .as_array()?
                .iter()
                .filter(|point| point["kind"] == "copy");
            copies.filter_map(|copy| copy["at"].as_u64()).max()
        };
        let entry = |unit: &Unit| {
            let millis = newest(unit).with_context(|| format!("{} has no copy", unit.name))?;
            Ok((unit.name.clone(), Duration::from_millis(millis)))
        };
        self.units.iter().map(entry).collect()
    }
}

pub(crate) fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
