//! Chooses the acting agent's task for each app. The agent skips apps that an apply is changing or that are on hold.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_fleet::observation::{Observation, Status, Workload};
use domain_fleet::operation::{self, Kind, Rule, Target};
use domain_fleet::store::rollout_record::{RolloutRecord, Stop, StopCause};
use domain_fleet::store::{AppRecord, Fleet, Progress};
use domain_fleet::view::FleetView;
use domain_protection::network_lease::fence;
use domain_spec::app::{AppType, Strategy};
use domain_spec::value::moment::Moment;
use domain_workloads::needs;
use domain_workloads::networking::shared;
use domain_workloads::rollout::Inputs;
use domain_workloads::rollout::phase::{self, Phase};
use domain_workloads::rollout::policy::{Limits, Policy, Scope, skipped_places};
use domain_workloads::service::routes;
use domain_workloads::stack::hosts;

use super::priority::Downtime;
use super::schedule::{TaskKey, Version};
use super::stops::{Restart, presumed_crash, restart};
pub use super::task::Task;
use super::{Agent, boot};

/// How long the agent delays starting a workload that needs a network lease, while its member doesn't hold the lease.
const LEASE_WAIT: Duration = Duration::from_secs(45);

/// The instructions for one background task of the agent. Each pass of the agent computes them again.
#[derive(Debug, Clone)]
pub struct Order {
    pub version: Version,
    /// The work to start, unless the task is running already.
    pub task: Option<Task>,
    /// How long the agent waits before it runs the task again after a failure.
    pub backoff: Duration,
    pub limits: Limits,
    pub(super) downtime: Downtime,
    pub(super) is_held: bool,
    /// Whether the app needs no task now, and is not on hold.
    pub(super) is_idle: bool,
}

impl Order {
    /// Whether to cancel the app's running rollout: the app is on hold, or replacing a lost workload is more urgent.
    pub fn ends(&self, running: Scope) -> bool {
        let is_urgent = matches!(
            self.task,
            Some(Task::Resume {
                scope: Scope::Repairs,
                ..
            })
        );
        self.is_held || is_urgent && running == Scope::Declared
    }
}

impl Agent {
    pub(super) fn orders(
        &mut self,
        view: &FleetView<'_>,
        of_members: &Limits,
    ) -> BTreeMap<TaskKey, Order> {
        self.schedule.retain(|key| match key {
            TaskKey::App(app) => view.fleet.apps.contains_key(app),
            TaskKey::Hosts(stack) | TaskKey::Recovery(stack) => {
                view.fleet.stacks.contains_key(stack)
            }
            TaskKey::Names(network) | TaskKey::Network(network) => {
                view.fleet.networks.contains_key(network)
            }
            TaskKey::Move(unit) => {
                view.fleet.moves.contains_key(unit)
                    || view.fleet.locked.contains(unit)
                    || view.fleet.data.contains_key(unit)
            }
            TaskKey::RescueOldData(unit) | TaskKey::Thaw(unit) | TaskKey::Copy(unit) => {
                view.fleet.data.contains_key(unit) || view.fleet.protection(unit).is_some()
            }
            TaskKey::Backup(_)
            | TaskKey::CheckCopies
            | TaskKey::Collect
            | TaskKey::RestoreTest
            | TaskKey::Sweep
            | TaskKey::HookRunners
            | TaskKey::Autostart
            | TaskKey::Lookups => true,
            TaskKey::Update(unit) => !unit.apps(view.fleet).is_empty(),
            TaskKey::Shutdown => view.fleet.shutdown.is_some(),
            TaskKey::Run(job) => view.fleet.jobs.contains_key(job),
            TaskKey::Join(member) => view.fleet.members.contains_key(member),
            TaskKey::Restart | TaskKey::History | TaskKey::Reboot | TaskKey::RebootCheck => true,
        });
        let mut orders = BTreeMap::new();
        for (app, observation) in &view.apps {
            let order = self.app_order(view, app, observation, of_members.clone());
            orders.extend(order.map(|order| (TaskKey::App((*app).to_owned()), order)));
        }
        for stack in view.fleet.stacks.keys() {
            let order = self.hosts_order(view, stack);
            orders.extend(order.map(|order| (TaskKey::Hosts(stack.clone()), order)));
            orders.extend(self.recovery_order(view, stack, of_members));
        }
        orders.extend(self.task_orders(view, of_members));
        orders.extend(self.move_orders(view, of_members));
        self.spread(view, &mut orders);
        let restart = self.restart(view, &orders);
        let restart = self.order(&TaskKey::Restart, Version(String::new()), restart);
        orders.insert(TaskKey::Restart, restart);
        orders
    }

    /// Builds the order for a task. The order omits `task` while the task's retry delay is still running.
    pub(super) fn order(&mut self, key: &TaskKey, version: Version, task: Option<Task>) -> Order {
        // Never delay a `Task::Note`: it stores who stopped a workload, which no other process knows.
        let is_due = |task: &Task| {
            matches!(task, Task::Note { .. })
                || self.schedule.is_due(key, &version, &mut self.timers)
        };
        Order {
            task: task.filter(is_due),
            backoff: self.schedule.backoff(key, &version),
            version,
            limits: Limits::default(),
            downtime: Downtime::None,
            is_held: false,
            is_idle: false,
        }
    }

    /// Orders a check of a stack's hosts files when the stack's host names have changed or a workload has started.
    fn hosts_order(&mut self, view: &FleetView<'_>, stack: &str) -> Option<Order> {
        let apps = view
            .fleet
            .apps_of(stack)
            .filter(|(app, _)| view.fleet.hold(app, view.now).is_none());
        let workloads = apps
            .filter_map(|(app, _)| view.apps.get(app))
            .flat_map(|observation| &observation.workloads);
        let running = workloads.filter(|one| one.status == Status::Running);
        let starts: Vec<_> = running.map(|one| (&one.name, &one.started_at)).collect();
        (!starts.is_empty()).then(|| {
            let version = Version(format!("{:?} {starts:?}", hosts::names(view.fleet, stack)));
            let task = Task::SyncHosts {
                stack: stack.to_owned(),
            };
            self.order(&TaskKey::Hosts(stack.to_owned()), version, Some(task))
        })
    }

    fn app_order(
        &mut self,
        view: &FleetView<'_>,
        app: &str,
        observation: &Observation,
        mut limits: Limits,
    ) -> Option<Order> {
        let record = view.fleet.apps.get(app)?;
        if !is_managed(view, app, record) {
            return None;
        }
        let mut is_held = false;
        for (rule, other) in
            operation::conflicts(view.fleet, Kind::Repair, &[Target::App(app)], view.now)
        {
            let work = format!("{other} r{}", record.revision());
            match rule {
                // The agent still records who stops the workloads of an app on hold.
                Rule::Wait if other.is_hold() => is_held = true,
                Rule::TakeOver if self.has_ended(view, &work, other.run.as_deref()) => {}
                _ => return None,
            }
        }
        if let Some(spec) = record.spec() {
            if !self.is_slow {
                limits.fail_over_if_unserved(spec, observation);
            }
            let may_return = |member: &String| {
                self.booting.contains(member)
                    || spec.address().is_none() && self.rebooting.contains(member)
            };
            limits
                .failed
                .retain(|member| !may_return(member) || limits.fenced.contains_key(member));
        }
        let (key, version) = (
            TaskKey::App(app.to_owned()),
            Version(record.revision().to_string()),
        );
        let mut booted = self.booted(record, observation);
        booted.retain(|_| !is_held && self.schedule.runs(&key, &version) == 0);
        let noted = self.check_stops(record, observation, &booted, &mut limits, view.now);
        // Wait for the network lease: a workload that starts without it gets no address from DHCP.
        for name in fence::closed_at_start(view, app, &self.hearing) {
            if limits.may_start.contains_key(name)
                && !self
                    .timers
                    .has_lasted(format!("{name} has no lease"), LEASE_WAIT)
            {
                limits.may_start.remove(name);
            }
        }
        let workloads = boot::due(record, observation, &booted, &limits, view.now);
        let waits = self.awaits_need(view, record, observation)
            || shared::awaited_owner(record, view).is_some();
        let task = match noted {
            Some(rollout_record) => Some(Task::Note {
                record: Box::new(record.clone()),
                rollout_record: Box::new(rollout_record),
            }),
            None if is_held || waits => None,
            None if !workloads.is_empty() => Some(Task::Start {
                record: Box::new(record.clone()),
                workloads,
            }),
            None => self.resume(view, app, record, observation, &limits),
        };
        let is_degraded = |scope| {
            Assessment::of(scope, record, observation, &limits, view)
                .is_some_and(|one| one.is_degraded)
        };
        let downtime = match &task {
            _ if !booted.is_empty() => Downtime::Start,
            Some(Task::Resume { scope, .. }) if !record.is_destroyed() && is_degraded(*scope) => {
                Downtime::Repair
            }
            _ => Downtime::None,
        };
        Some(Order {
            limits,
            downtime,
            is_held,
            is_idle: !is_held && task.is_none() && !waits,
            ..self.order(&key, version, task)
        })
    }

    /// Whether the app stays down for now, because an app that it needs is about to return.
    fn awaits_need(
        &mut self,
        view: &FleetView<'_>,
        record: &AppRecord,
        observation: &Observation,
    ) -> bool {
        // The timers also run while the app is up, so that a need which stays away delays only one of its starts.
        let mut awaited = needs::returning(record, view);
        awaited.retain(|need| {
            !self
                .timers
                .has_lasted(format!("{need} is awaited"), needs::PATIENCE)
        });
        !awaited.is_empty() && needs::is_about_to_start(record, observation)
    }

    /// Adds to `limits` the stopped workloads that the agent may restart. If the rollout record doesn't list a
    /// workload's stop yet, returns a copy of the record with that stop added. The `booted` workloads need no record.
    pub(super) fn check_stops(
        &mut self,
        record: &AppRecord,
        observation: &Observation,
        booted: &[&Workload],
        limits: &mut Limits,
        now: Moment,
    ) -> Option<RolloutRecord> {
        let spec = record
            .spec()
            .filter(|_| !record.is_destroyed() && !record.must_stay_off())?;
        let revision = record.revision();
        let applying = is_unfinished(record).then_some(revision);
        let mut noted: Option<RolloutRecord> = None;
        let stopped = observation
            .workloads
            .iter()
            .filter(|one| one.status == Status::Stopped);
        for workload in stopped.filter(|one| !record.rollout_record.is_pending_delete(one)) {
            let (name, start) = (&workload.name, &workload.started_at);
            if booted.contains(&workload) {
                let fact = format!("no event says who stopped {name} after {start}");
                if self
                    .timers
                    .has_lasted(fact, self.stops.boot_delay(workload))
                {
                    limits.may_start.insert(name.clone(), start.clone());
                }
                continue;
            }
            let recorded = record.rollout_record.stop_of(workload);
            let heard = self.stops.of(workload, revision).or_else(|| {
                let delay =
                    presumed_crash(spec, workload, observation, &record.rollout_record, now)
                        .filter(|_| recorded.is_none())?;
                let fact = format!("no event says who stopped {name} after {start}");
                self.timers.has_lasted(fact, delay).then(|| Stop {
                    by: StopCause::Itself,
                    at: now,
                    start: start.clone(),
                    revision,
                })
            });
            let may_start = match restart(spec, recorded.or(heard.as_ref()), applying) {
                Restart::After(time) => self
                    .timers
                    .has_lasted(format!("{name} is stopped after {start}"), time),
                Restart::At(at) => self.timers.has_elapsed(at.since(now)),
                Restart::Never => false,
            };
            if may_start {
                limits.may_start.insert(name.clone(), start.clone());
            }
            if let Some(stop) = heard.filter(|_| recorded.is_none()) {
                let rollout_record = noted.get_or_insert_with(|| record.current_record());
                rollout_record.by_agent = true;
                rollout_record.record_stop(workload, stop);
            }
        }
        noted
    }

    /// Returns the task that rolls out, repairs or removes the app, or `None` if there is nothing to do.
    fn resume(
        &mut self,
        view: &FleetView<'_>,
        app: &str,
        record: &AppRecord,
        observation: &Observation,
        limits: &Limits,
    ) -> Option<Task> {
        let judge = |scope| Assessment::of(scope, record, observation, limits, view);
        let is_due = retry_at(view.fleet, record)
            .is_some_and(|at| self.timers.has_elapsed(at.since(view.now)));
        let scope = match record.progress() {
            // Retry a failed rollout only if no workload is lost or stopped. The next arm repairs such workloads.
            Progress::Failed(_)
                if is_due && judge(Scope::Repairs).is_none_or(|one| !one.is_degraded) =>
            {
                Scope::Declared
            }
            Progress::Failed(_) => Scope::Repairs,
            Progress::Done if has_failed_upgrade(record, observation) => Scope::Repairs,
            _ => Scope::Declared,
        };
        let outlook = judge(scope)?;
        let lacks_mark = scope == Scope::Declared && record.progress() != Progress::Done;
        let has_old_status = record.progress() == Progress::Done
            && scope == Scope::Declared
            && record.status.is_some();
        if !(record.is_destroyed()
            || outlook.has_work
            || outlook.is_whole && (lacks_mark || has_old_status))
        {
            if outlook.is_whole {
                self.schedule.reset(&TaskKey::App(app.to_owned()));
            }
            return None;
        }
        Some(Task::Resume {
            record: Box::new(record.clone()),
            scope,
        })
    }
}

/// Whether this agent manages the app.
fn is_managed(view: &FleetView<'_>, app: &str, record: &AppRecord) -> bool {
    let is_older_destroy = record.is_destroyed() && !is_newer_than_agent(view.fleet, record);
    !is_older_destroy
        && record.admission_state(app).check(view.project).is_ok()
        && !matches!(record.progress(), Progress::Gone | Progress::Unknown)
}

/// A forecast of the work that a rollout would find.
struct Assessment {
    has_work: bool,
    /// A workload is lost or stopped.
    is_degraded: bool,
    /// Every replica is serving, and the agent doesn't have to skip any replica.
    is_whole: bool,
}

impl Assessment {
    fn of(
        scope: Scope,
        record: &AppRecord,
        observation: &Observation,
        limits: &Limits,
        view: &FleetView<'_>,
    ) -> Option<Self> {
        let (spec, rollout_record) = scope.of(record)?;
        // A lost workload is replaced only once its stack has another member.
        let stack = (spec.stack.as_ref().filter(|_| !limits.fenced.is_empty()))
            .and_then(|name| view.fleet.stack(name)?.spec.as_ref());
        let placed = stack.map(|stack| spec.placed_in(stack));
        let inputs = Inputs::new(
            placed.as_ref().unwrap_or(spec),
            observation,
            &rollout_record,
            view.now,
        )
        .with_policy(Policy::Agent { scope, limits });
        // Ignore network forwards here: an outdated forward must not make the app count as degraded.
        let phase = phase::of_workloads(&inputs);
        Some(Self {
            has_work: routes::need_repair(&inputs) || phase::workloads_need_steps(&inputs),
            is_degraded: phase == Phase::Degraded,
            is_whole: phase == Phase::Serving && skipped_places(&inputs).is_empty(),
        })
    }
}

/// Returns when the agent retries a failed rollout. It never retries exclusive apps or the agent app. Nor does it retry
/// apps in a stack with volumes, where each try might migrate the stack's database, nor automatic updates, nor
/// reloads, which change the serving workload.
pub(super) fn retry_at(fleet: &Fleet, record: &AppRecord) -> Option<Moment> {
    let Progress::Failed(failed_attempt) = record.progress() else {
        return None;
    };
    let spec = record.spec()?;
    let is_harmless = spec.strategy() == Strategy::BlueGreen
        && !record
            .rollout_record
            .failure
            .as_ref()
            .is_some_and(|one| one.is_reload)
        && !fleet.is_updating(&spec.name)
        && spec.r#type != AppType::Agent
        && !spec
            .stack
            .as_ref()
            .is_some_and(|stack| fleet.has_volumes(stack));
    (is_harmless && is_newer_than_agent(fleet, record)).then(|| failed_attempt.retry_at())
}

pub(super) fn is_unfinished(record: &AppRecord) -> bool {
    matches!(
        record.progress(),
        Progress::WithApply(_) | Progress::WithAgent
    )
}

/// Whether the latest revision in `record` was published after the current agent app was created.
pub(super) fn is_newer_than_agent(fleet: &Fleet, record: &AppRecord) -> bool {
    let then = record
        .resume_info()
        .and_then(|resume_info| resume_info.agent.as_ref());
    let entry = fleet.agent().and_then(|(_, agent)| agent.entry.as_ref());
    entry.is_some_and(|entry| then == Some(&entry.owner))
}

/// Whether the agent has tried and failed to upgrade a workload of an exclusive app. The agent does such an upgrade
/// when the apply had to skip the workload because its member was down.
fn has_failed_upgrade(record: &AppRecord, observation: &Observation) -> bool {
    let spec = record
        .spec()
        .filter(|spec| spec.strategy() == Strategy::StopReplace);
    spec.filter(|_| record.rollout_record.failure.is_some())
        .is_some_and(|spec| {
            let hash = spec.hash();
            observation
                .workloads
                .iter()
                .any(|one| one.status.is_reachable() && one.spec != hash)
        })
}
