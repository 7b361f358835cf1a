//! Chooses the acting agent's tasks that fail over a unit or resume its move. A unit is what moves as a whole: an app,
//! or a stack with its apps. It has one such task at a time.

use domain_fleet::observation::Status;
use domain_fleet::operation::{self, Admission, Kind, Target};
use domain_fleet::store::fence::is_confirmed;
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_protection::duty::{self, Duty};
use domain_protection::failover;
use domain_protection::network_lease::fence;
use domain_protection::recovery::StackRecovery;
use domain_workloads::rollout::policy::Limits;

use super::Agent;
use super::order::{Order, Task};
use super::priority::Downtime;
use super::schedule::{TaskKey, Version};

impl Agent {
    pub(super) fn move_orders(
        &mut self,
        view: &FleetView<'_>,
        limits: &Limits,
    ) -> Vec<(TaskKey, Order)> {
        let mut units = view.fleet.protected_units();
        units.retain(|unit| self.must_fail_over(view, unit));
        units.extend(view.fleet.moving_units());
        units.retain(|unit| duty::is_own(view, unit));
        let order = |unit: Unit| {
            let (task, mut limits) = (self.move_task(view, &unit), limits.clone());
            // The move must start the workloads again if their member has rebooted meanwhile.
            for app in unit.apps(view.fleet) {
                if let Some((record, seen)) =
                    view.fleet.apps.get(&app).zip(view.apps.get(app.as_str()))
                {
                    self.check_stops(record, seen, &[], &mut limits, view.now);
                }
            }
            let moving = view.fleet.moves.get(&unit).map(|(_, record)| record);
            let is_switching = moving.map_or(task.is_some(), |record| {
                record.owns_apps() || record.abandons()
            });
            let is_down = is_switching && !runs(view, &unit);
            let downtime = if is_down {
                Downtime::Start
            } else {
                Downtime::None
            };
            // A move may be waiting for the fence of its old member, so the fence ends the delay before its next attempt.
            let is_fenced = matches!(task, Some(Task::Move { .. }))
                && moving.is_some_and(|record| {
                    let is_failover = record.restore.as_ref().is_some_and(|one| one.is_failover);
                    (!is_failover || record.moves_live_data())
                        && is_confirmed(view, &record.copy.from)
                });
            let key = TaskKey::Move(unit);
            let order = self.order(&key, Version(is_fenced.to_string()), task);
            (
                key,
                Order {
                    limits,
                    downtime,
                    ..order
                },
            )
        };
        units.into_iter().map(order).collect()
    }

    pub(super) fn recovery_order(
        &mut self,
        view: &FleetView<'_>,
        stack: &str,
        limits: &Limits,
    ) -> Option<(TaskKey, Order)> {
        let recovery = StackRecovery::due(view, stack, &limits.closed)?;
        let (key, version) = (
            TaskKey::Recovery(stack.to_owned()),
            Version(recovery.to.clone()),
        );
        let order = self.order(&key, version, Some(Task::RecoverStack(Box::new(recovery))));
        Some((key, order))
    }

    /// Whether the unit needs a failover: a person has confirmed its member's outage, or its network lease may have
    /// ended. A member that has announced its shutdown gets time to return.
    fn must_fail_over(&self, view: &FleetView<'_>, unit: &Unit) -> bool {
        failover::due(view, unit).is_some()
            || fence::candidate(view, unit).is_some_and(|(_, record)| {
                self.hearing.suspects(record) && !self.rebooting.contains(&record.member)
            })
    }

    fn move_task(&mut self, view: &FleetView<'_>, unit: &Unit) -> Option<Task> {
        let (fleet, unit) = (view.fleet, unit.clone());
        let is_foreign = fleet
            .moves
            .get(&unit)
            .is_some_and(|(_, record)| record.project != view.project);
        let has_move = match operation::admit(fleet, Kind::Resume, &[Target::Unit(&unit)], view.now)
        {
            Admission::Start => false,
            Admission::TakeOver(moving)
                if !is_foreign && self.has_ended(view, &moving.name, moving.run.as_deref()) =>
            {
                true
            }
            Admission::TakeOver(_) | Admission::Wait(_) => return None,
        };
        // A slow read doesn't show that a member has failed, unless a person has confirmed that.
        if !self.must_fail_over(view, &unit) || self.is_slow && failover::due(view, &unit).is_none()
        {
            return has_move.then_some(Task::Move { unit });
        }
        if failover::is_first_attempt(view, &unit) {
            self.schedule.reset(&TaskKey::Move(unit.clone()));
        }
        Some(Task::Protect {
            unit,
            duty: Duty::FailOver,
        })
    }
}

/// Whether each app of the unit is running, or was stopped by a person. This doesn't wait for the app's trial, which
/// may last much longer.
fn runs(view: &FleetView<'_>, unit: &Unit) -> bool {
    unit.apps(view.fleet).iter().all(|app| {
        let mut workloads = view
            .apps
            .get(app.as_str())
            .into_iter()
            .flat_map(|observation| &observation.workloads);
        view.fleet
            .apps
            .get(app)
            .is_some_and(|record| record.stopped().is_some())
            || workloads.any(|one| one.status == Status::Running)
    })
}
