//! Decides which of the due tasks begin now, so that Incus works on the most urgent ones.
//!
//! | task | begins |
//! |---|---|
//! | a failover, a move, a thaw, the repair of an app that is down, hosts files, records | at once |
//! | a start after a boot | while its member has fewer than [`STARTS_PER_MEMBER`]; apps with `needs` count separately |
//! | another repair | when no app waits for a failover, or for its start after a boot |
//! | a copy, a backup, a restore test, an update | when no app waits at all, a few at a time: see [`Background`] |
//!
//! A task that has begun is never interrupted for another one.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_fleet::moves::Phase;
use domain_fleet::view::FleetView;
use domain_protection::duty::{self, Duty};

use super::order::{Order, Task};
use super::schedule::TaskKey;
use super::{Agent, SLOW_READ};

const STARTS_PER_MEMBER: usize = 4;

/// Limits the concurrent background tasks. The limit drops when Incus is busy, because more tasks would only slow
/// everything down.
struct Background {
    tasks: usize,
    /// A task that runs longer than this mostly transfers data, and no longer counts against `tasks`. Otherwise the
    /// initial copies of a few large volumes would block all other copies for hours.
    short_task: Duration,
}

impl Background {
    /// Returns the limits for a pass whose read took `read_time`.
    fn after(read_time: Duration) -> Self {
        Self {
            tasks: if read_time < SLOW_READ { 2 } else { 1 },
            short_task: read_time.max(BUSY_READ) * 30,
        }
    }
}

const BUSY_READ: Duration = Duration::from_secs(1);

/// The limit on concurrent tasks, separately for background tasks, job runs and hosts files. Urgent tasks have no
/// limit.
const MAX_TASKS: usize = 16;

/// The limit on concurrent repairs. It is high because most repairs only wait for a health check.
const MAX_REPAIRS: usize = 64;

/// Which other work waits while an app is down. Work waits only during the app's first attempts and for a limited time,
/// so that an app that can never start doesn't block the copies of other apps.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Downtime {
    #[default]
    None,
    /// A workload is stopped or lost. Background work waits.
    Repair,
    /// The app waits for a failover, a move, or its start after a boot. Other repairs wait too.
    Start,
}

impl Downtime {
    /// The number of attempts during which other work waits. A failover gets several, because its first attempt may
    /// come before the lease has ended.
    fn attempts(self) -> usize {
        if self == Self::Start { 3 } else { 1 }
    }

    fn patience(self) -> Duration {
        Duration::from_secs(match self {
            Self::None | Self::Repair => 60,
            Self::Start => 180,
        })
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Class {
    Urgent,
    /// A start after a boot of this member.
    Start(Option<String>),
    /// The same for an app with `needs`. It may wait for their health, and must not hold up the start of other apps.
    ClientStart(Option<String>),
    /// The run of a job.
    Run,
    /// Short work that apps may need.
    Upkeep,
    Repair,
    Background,
}

/// The running tasks, each with the agent's uptime when it started.
#[derive(Debug, Default)]
pub(super) struct Running(BTreeMap<TaskKey, (Class, Duration)>);

impl Running {
    pub(super) fn end(&mut self, key: &TaskKey) {
        self.0.remove(key);
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &TaskKey> {
        self.0.keys()
    }

    fn begins_of(&self, class: &Class) -> impl Iterator<Item = Duration> {
        let tasks = self.0.values().filter(move |(other, _)| other == class);
        tasks.map(|(_, began)| *began)
    }
}

impl Agent {
    /// Clears the tasks in `orders` that must wait, and records the others as running.
    pub(super) fn admit(
        &mut self,
        view: &FleetView<'_>,
        orders: &mut BTreeMap<TaskKey, Order>,
        read_time: Duration,
        uptime: Duration,
    ) {
        let Background { tasks, short_task } = Background::after(read_time);
        let downtimes = orders.iter().map(|(key, order)| self.downtime(key, order));
        let downtime = downtimes.max().unwrap_or_default();
        let new = orders
            .iter_mut()
            .filter(|(key, _)| !self.running.0.contains_key(key));
        let mut new = Vec::from_iter(new.filter_map(|(key, order)| {
            let task = order.task.as_ref()?;
            Some((
                class(view, task, order.downtime),
                turn(view, task),
                key,
                order,
            ))
        }));
        new.sort_by(|one, other| (&one.0, one.1).cmp(&(&other.0, other.1)));
        self.has_waiting_tasks = false;
        for (class, _, key, order) in new {
            let running = self.running.begins_of(&class).count();
            let may_begin = match class {
                Class::Urgent => true,
                Class::Start(_) | Class::ClientStart(_) => running < STARTS_PER_MEMBER,
                Class::Run | Class::Upkeep => running < MAX_TASKS,
                Class::Repair => downtime < Downtime::Start && running < MAX_REPAIRS,
                Class::Background => {
                    let begins = self.running.begins_of(&class);
                    let short =
                        begins.filter(|began| !self.timers.uptime_reached(*began + short_task));
                    short.count() < tasks && downtime == Downtime::None && running < MAX_TASKS
                }
            };
            if may_begin {
                self.running.0.insert(key.clone(), (class, uptime));
            } else {
                order.task = None;
                self.has_waiting_tasks = true;
            }
        }
    }

    /// Whether apps are waiting for a failover or for their start after a boot. Every agent computes this, not only the
    /// acting one.
    pub(super) fn is_recovering(&mut self, view: &FleetView<'_>) -> bool {
        let mut moves = view.fleet.moves.values();
        let is_down = moves
            .any(|(_, record)| record.abandons() && record.phase != Phase::CleaningUp)
            || view.apps.iter().any(|(app, observation)| {
                let record = view.fleet.apps.get(*app);
                record.is_some_and(|record| !self.booted(record, observation).is_empty())
            });
        is_down
            && !self
                .timers
                .has_lasted("apps are down".to_owned(), Downtime::Start.patience())
    }

    fn downtime(&mut self, key: &TaskKey, order: &Order) -> Downtime {
        // Keep the timer running while a crashing workload is briefly up.
        let is_worked_on = order.downtime != Downtime::None || self.running.0.contains_key(key);
        let counts = is_worked_on
            && matches!(key, TaskKey::App(_) | TaskKey::Move(_))
            && !self
                .timers
                .has_lasted(format!("{key:?} has work"), order.downtime.patience())
            && self.schedule.runs(key, &order.version) < order.downtime.attempts();
        // A start after a boot always counts. Each is tried only once, so starts can't block other work forever.
        if counts || matches!(order.task, Some(Task::Start { .. })) {
            order.downtime
        } else {
            Downtime::None
        }
    }
}

fn class(view: &FleetView<'_>, task: &Task, downtime: Downtime) -> Class {
    match task {
        Task::Start { record, workloads } => {
            let observation = record
                .spec()
                .and_then(|spec| view.apps.get(spec.name.as_str()));
            let first = observation
                .zip(workloads.first())
                .and_then(|(observation, name)| observation.workload(name));
            let member = first.and_then(|one| one.member.clone());
            match view.fleet.needed_apps(record).next() {
                Some(_) => Class::ClientStart(member),
                None => Class::Start(member),
            }
        }
        Task::Resume { .. } if downtime != Downtime::None => Class::Urgent,
        Task::Note { .. }
        | Task::Move { .. }
        | Task::RecoverStack(_)
        | Task::Protect {
            duty: Duty::FailOver | Duty::Thaw(_),
            ..
        }
        | Task::SetAutostart(_)
        | Task::Join(_)
        | Task::ContinueReboot
        | Task::EndShutdown(_)
        | Task::Log { .. } => Class::Urgent,
        Task::Run(_) => Class::Run,
        Task::SyncHosts { .. } | Task::SyncNames(_) => Class::Upkeep,
        // An update that is in progress may have to be reverted, so it isn't background work.
        Task::Update { step, .. } if !matches!(step, crate::update::Step::Begin { .. }) => {
            Class::Repair
        }
        Task::Resume { .. }
        | Task::Restart { .. }
        | Task::CheckNetwork(_)
        | Task::BeginReboot
        | Task::Protect {
            duty: Duty::RescueOldData,
            ..
        } => Class::Repair,
        Task::Protect {
            duty: Duty::Copy | Duty::Backup | Duty::RestoreTest | Duty::Sweep(_),
            ..
        }
        | Task::CheckCopies
        | Task::Collect
        | Task::DeleteHookRunner(_)
        | Task::LookUp(_)
        | Task::Update { .. } => Class::Background,
    }
}

/// Returns a task's sort key within its class. The first app of each stack starts first, because later ones may need
/// it. Among copies, a unit without a usable copy goes first, and then the one whose copy is most overdue.
fn turn(view: &FleetView<'_>, task: &Task) -> i64 {
    match task {
        Task::Start { record, .. } => {
            let app = record.spec().map_or("", |spec| &spec.name);
            let earlier = view.fleet.unit_of(app).apps(view.fleet).into_iter();
            earlier.take_while(|other| other != app).map(|_| 1).sum()
        }
        Task::Protect {
            unit,
            duty: Duty::Copy,
        } => {
            // A unit without a usable copy is due "now" in every pass, so by due time alone it would always sort last.
            let due = duty::next_copy(view, unit).filter(|at| *at != view.now);
            due.map_or(i64::MIN + 1, |at| at.0)
        }
        // The other tasks go first. They share a few task keys, so they delay no copy for long. If they queued behind
        // the copies of a slow cluster, they would never run.
        _ => i64::MIN,
    }
}
