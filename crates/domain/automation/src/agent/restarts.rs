//! Chooses the unhealthy workload that the acting agent restarts next.

use std::collections::BTreeMap;

use domain_fleet::health::Verdict;
use domain_fleet::observation::{Observation, Workload};
use domain_fleet::store::AppRecord;
use domain_fleet::store::history::EventKind;
use domain_fleet::store::rollout_record::restarts::backoff;
use domain_fleet::view::FleetView;
use domain_spec::app::{OnFailure, Strategy};
use domain_spec::value::moment::Moment;
use domain_workloads::rollout::grace::grace_period;

use super::Agent;
use super::order::{Order, Task};
use super::schedule::TaskKey;

/// The sort key of restarts, lowest first. Among equal restart counts, exclusive apps come first, because other apps
/// often depend on them.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Turn {
    restarts: u32,
    is_stateless: bool,
    unhealthy_since: Moment,
}

impl Agent {
    /// Returns the next restart in the fleet. `orders` has the other tasks, which take precedence.
    pub(super) fn restart(
        &mut self,
        view: &FleetView<'_>,
        orders: &BTreeMap<TaskKey, Order>,
    ) -> Option<Task> {
        let mut due = Vec::new();
        for (app, observation) in view
            .apps
            .iter()
            .filter(|(_, observation)| observation.health.has_failure())
        {
            let order = orders
                .get(&TaskKey::App((*app).to_owned()))
                .filter(|order| order.is_idle);
            if let Some((order, record)) = order.zip(view.fleet.apps.get(*app)) {
                let is_open = |one: &&Workload| {
                    one.member
                        .as_ref()
                        .is_none_or(|name| !order.limits.closed.contains(name))
                };
                let turns = observation.workloads.iter().filter(is_open);
                let turns = turns.filter_map(|one| {
                    Some((
                        self.turn(record, observation, one, view.now)?,
                        record,
                        observation,
                        one,
                    ))
                });
                due.extend(turns);
            }
        }
        let (_, record, observation, workload) =
            due.into_iter().min_by(|one, other| one.0.cmp(&other.0))?;
        let mut rollout_record = record.current_record();
        let text = format!("restart {}", workload.name);
        let event = self.author(view).event(
            EventKind::Restart,
            format!("app {}", record.spec()?.name),
            text,
        );
        rollout_record.record_event(event.because("its health check failed"));
        rollout_record.record_restart(workload, observation, view.now);
        rollout_record
            .crashes
            .count_restart(&workload.name, observation);
        Some(Task::Restart {
            record: Box::new(record.clone()),
            rollout_record: Box::new(rollout_record),
            workload: workload.name.clone(),
            grace: grace_period(record.spec()?, observation, workload),
        })
    }

    /// Returns a workload's sort key if its restart is due.
    fn turn(
        &mut self,
        record: &AppRecord,
        observation: &Observation,
        workload: &Workload,
        now: Moment,
    ) -> Option<Turn> {
        let spec = record
            .spec()
            .filter(|spec| spec.health.on_failure == OnFailure::Restart)?;
        let checks = &observation.health.checks;
        let condition = checks
            .get(&workload.name)
            .filter(|one| one.verdict == Verdict::Unhealthy)?;
        let restarts = record
            .rollout_record
            .recent_restarts(workload, now)
            .map_or(0, |restarts| restarts.count);
        let fact = format!(
            "{} is unhealthy in run {} after {restarts} restarts",
            workload.name, condition.run
        );
        let is_due = self.timers.has_lasted(fact, backoff(restarts));
        // Restart one replica at a time: the previously restarted one must first pass its check, or miss its deadline.
        let is_starting = checks.values().any(|one| one.verdict == Verdict::Starting);
        (is_due && !is_starting).then_some(Turn {
            restarts,
            is_stateless: spec.strategy() == Strategy::BlueGreen,
            unhealthy_since: condition.since,
        })
    }
}
