//! Chooses the acting agent's tasks that belong to no single app: joins, reboots, clean-ups and the history.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_fleet::store::join::JoinRecord;
use domain_fleet::store::member::MemberEntry;
use domain_fleet::store::run::HEARTBEAT_TIMEOUT;
use domain_fleet::view::FleetView;
use domain_spec::agent::AgentSettings;
use domain_workloads::rollout::policy::Limits;

use super::Agent;
use super::order::{Order, Task};
use super::schedule::{TaskKey, Version};
use crate::reboot::may_begin_by_itself;

/// A process needs its hook runner for seconds. One that stays this long has lost its process.
const HOOK_RUNNER_TIME: Duration = Duration::from_secs(120);

impl Agent {
    pub(super) fn task_orders(
        &mut self,
        view: &FleetView<'_>,
        limits: &Limits,
    ) -> BTreeMap<TaskKey, Order> {
        let mut tasks = Vec::new();
        for (member, entry) in view.fleet.pending_members() {
            let Some(settings) = view
                .fleet
                .agent_settings()
                .filter(|settings| settings.joiner.is_some())
            else {
                break;
            };
            let join = PendingJoin {
                member: member.clone(),
                entry: entry.clone(),
                record: entry.current(view.fleet.joins.get(member)).cloned(),
                settings: settings.clone(),
            };
            let version = format!(
                "{} {:?} {}",
                entry.revision, settings.joiner, settings.discover
            );
            tasks.push((
                TaskKey::Join(member.clone()),
                version,
                Some(Task::Join(Box::new(join))),
            ));
        }
        tasks.extend(self.protection_tasks(view));
        tasks.extend(self.scratch_tasks(view));
        tasks.extend(self.update_tasks(view));
        tasks.extend(self.job_tasks(view));
        tasks.extend(super::networks::tasks(view));
        let hook_runner = self.hook_runner_task(view);
        tasks.push((TaskKey::HookRunners, String::new(), hook_runner));
        tasks.push((TaskKey::Reboot, String::new(), self.reboot_task(view)));
        tasks.push((
            TaskKey::RebootCheck,
            String::new(),
            (view.fleet.reboot.is_none() && may_begin_by_itself(view)).then_some(Task::BeginReboot),
        ));
        let events = self.member_events(view, limits);
        tasks.push((
            TaskKey::History,
            String::new(),
            (!events.is_empty()).then_some(Task::Log { events }),
        ));
        let order = |(key, version, task): (TaskKey, String, Option<Task>)| {
            let order = Order {
                limits: limits.clone(),
                ..self.order(&key, Version(version), task)
            };
            (key, order)
        };
        tasks.into_iter().map(order).collect()
    }

    fn hook_runner_task(&mut self, view: &FleetView<'_>) -> Option<Task> {
        let mut orphans = view.hook_runners.clone();
        orphans.retain(|one| {
            let fact = format!("{} is left after {}", one.name, one.started_at);
            self.timers.has_lasted(fact, HOOK_RUNNER_TIME)
        });
        Some(Task::DeleteHookRunner(orphans.first()?.name.clone()))
    }

    fn reboot_task(&mut self, view: &FleetView<'_>) -> Option<Task> {
        let (_, record) = view.fleet.reboot.as_ref()?;
        let is_due = record.project == view.project
            && !record.blocks_next_round(view.now)
            && self.has_ended(view, "the reboot", record.run.as_deref());
        is_due.then_some(Task::ContinueReboot)
    }

    /// Whether the apply or CLI process with the id `run` has ended, judged by its heartbeat. `None` stands for the
    /// agent, and always counts as ended.
    pub(super) fn has_ended(
        &mut self,
        view: &FleetView<'_>,
        work: &str,
        run: Option<&str>,
    ) -> bool {
        run.is_none_or(|run| {
            let counter = view.fleet.runs.get(run).map(|run| run.counter);
            self.evidence.has_lasted(
                format!("{work} by {run} is at {counter:?}"),
                HEARTBEAT_TIMEOUT,
            )
        })
    }
}

/// What the agent needs to join one machine.
#[derive(Debug, Clone)]
pub struct PendingJoin {
    pub member: String,
    pub entry: MemberEntry,
    /// The progress that this agent or an earlier one has stored.
    pub record: Option<JoinRecord>,
    pub settings: AgentSettings,
}
