//! Chooses the replica that the acting agent moves next to spread an app across members, if `rebalance` is on.
//!
//! A replica moves only to a member with at least two fewer replicas of its app. Each move therefore lowers the sum of
//! the squared replica counts, so the process terminates.

use core::time::Duration;
use std::collections::BTreeMap;

use domain_fleet::observation::{MemberStatus, Observation, Workload};
use domain_fleet::operation::{self, Kind, Target};
use domain_fleet::store::Progress;
use domain_fleet::store::entry::relocation::Relocation;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_fleet::view::FleetView;
use domain_spec::app::{AppSpec, Strategy};
use domain_spec::value::moment::Moment;
use domain_workloads::rollout::{Inputs, placement};

use super::Agent;
use super::order::{Order, Task};
use super::schedule::TaskKey;

/// After an attempt to move a replica, the agent leaves it in place for this long, even if the app is unevenly spread
/// again.
const COOL_DOWN: Duration = Duration::from_secs(3600);

/// How long the same move must stay the first choice before the agent starts it. This ignores transient states.
const QUIET_TIME: Duration = Duration::from_secs(60);

/// Returns a replica that shares its member with other replicas, and the member that could take it.
pub(crate) fn crowded<'a>(inputs: &Inputs<'a>) -> Option<(&'a Workload, String)> {
    let (spec, observation): (_, &'a Observation) = (inputs.spec, inputs.observation);
    if spec.strategy() != Strategy::BlueGreen || spec.stack.is_some() {
        return None;
    }
    let (_, member) = observation
        .members
        .iter()
        .map(|one| (placement::count_on(observation, &one.name), &one.name))
        .max()?;
    let workload = observation
        .workloads
        .iter()
        .rfind(|one| one.member.as_ref() == Some(member))?;
    Some((workload, placement::emptier_member(inputs, workload)?))
}

/// Whether clients would lose a moved replica, because they connect to the address of its member.
pub(crate) fn is_bound_to_member(spec: &AppSpec) -> bool {
    spec.service.is_some() && spec.address().is_none()
}

/// Returns the time before which the agent doesn't move a replica again.
pub(crate) fn not_before(rollout_record: &RolloutRecord, workload: &Workload) -> Option<Moment> {
    rollout_record
        .spread
        .get(&workload.place)
        .map(|at| at.plus(COOL_DOWN))
}

impl Agent {
    /// Gives at most one app the task of recording a move. The app's next rollout executes it.
    pub(super) fn spread(&mut self, view: &FleetView<'_>, orders: &mut BTreeMap<TaskKey, Order>) {
        let is_enabled = view
            .fleet
            .agent_settings()
            .is_some_and(|settings| settings.rebalance)
            && view
                .members
                .iter()
                .all(|member| member.status == MemberStatus::Online)
            && view
                .apps
                .values()
                .all(|observation| observation.left_by_evacuation().next().is_none())
            && view.fleet.apps.values().all(|record| {
                record.rollout_record.relocations.is_empty() || record.progress() != Progress::Done
            });
        let candidates =
            view.apps
                .iter()
                .filter(|_| is_enabled)
                .filter_map(|(app, observation)| {
                    let key = TaskKey::App((*app).to_owned());
                    let record = view
                        .fleet
                        .apps
                        .get(*app)
                        .filter(|record| record.progress() == Progress::Done)?;
                    let spec = record.spec().filter(|spec| !is_bound_to_member(spec))?;
                    orders.get(&key).filter(|order| {
                        order.is_idle
                            && view
                                .members
                                .iter()
                                .all(|member| !order.limits.closed.contains(&member.name))
                            && !observation.health.has_failure()
                    })?;
                    let (workload, to) = crowded(&Inputs::new(
                        spec,
                        observation,
                        &record.rollout_record,
                        view.now,
                    ))?;
                    let targets = [Target::App(app), Target::AllMembers];
                    let may_move = not_before(&record.rollout_record, workload)
                        .is_none_or(|at| at <= view.now)
                        && operation::blocker(view.fleet, Kind::Spread, &targets, view.now)
                            .is_none();
                    may_move.then_some((key, record, workload, to))
                });
        let Some((key, record, workload, to)) = { candidates }.next() else {
            return;
        };
        if self
            .timers
            .has_lasted(format!("{} should move to {to}", workload.name), QUIET_TIME)
            && let Some(order) = orders.get_mut(&key)
        {
            let mut rollout_record = record.current_record();
            rollout_record.relocations =
                Relocation::of_all([workload], &to, "the replicas shared a member");
            rollout_record
                .spread
                .insert(workload.place.clone(), view.now);
            order.task = Some(Task::Note {
                record: Box::new(record.clone()),
                rollout_record: Box::new(rollout_record),
            });
        }
    }
}
