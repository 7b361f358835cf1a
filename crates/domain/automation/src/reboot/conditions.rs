//! Decides whether the fleet allows a reboot now.

use domain_fleet::observation::MemberStatus;
use domain_fleet::operation::{self, Kind, Operation, Target};
use domain_fleet::report::object::Object;
use domain_fleet::view::FleetView;

use crate::agent::report;

/// Returns every reason why the fleet is not healthy enough for a reboot, each as a sentence without a full stop.
pub fn obstacles(view: &FleetView<'_>) -> Vec<String> {
    let fleet = view.fleet;
    // Some problems don't block a reboot. A machine that has not joined yet runs nothing, and apps keep running without
    // their registries, their git repository and their jobs.
    let problems = report::for_fleet(view, None)
        .problems
        .into_iter()
        .filter(|problem| {
            !matches!(
                problem.object,
                Object::Join(_)
                    | Object::Image(_)
                    | Object::Sync(_)
                    | Object::Commit(_)
                    | Object::Job(_)
            )
        });
    let mut found: Vec<String> = problems.map(|problem| problem.summary).collect();
    found.extend(
        view.members
            .iter()
            .filter(|one| one.status == MemberStatus::Evacuated)
            .map(|one| format!("Member {} is evacuated", one.name)),
    );
    found.extend(
        view.members
            .iter()
            .filter(|one| {
                fleet
                    .members
                    .get(&one.name)
                    .is_some_and(|entry| entry.is_pending())
            })
            .map(|one| format!("Member {} is joining", one.name)),
    );
    found.extend(
        view.reports
            .iter()
            .filter(|report| report.has_starting())
            .map(|report| format!("A workload next to {} is still starting", report.agent)),
    );
    found
}

/// Whether the maintenance window is open, and no person has put an app on hold.
pub(super) fn is_allowed(view: &FleetView<'_>) -> bool {
    view.fleet
        .agent_settings()
        .is_some_and(|settings| settings.reboot_members)
        && view.is_in_maintenance() == Some(true)
        && operation::conflicts(
            view.fleet,
            Kind::ScheduledReboot,
            &[Target::Fleet],
            view.now,
        )
        .iter()
        .all(|(_, other)| !other.is_hold())
}

/// Returns the operation that a round or one of its reboots must wait for.
pub fn blocker(view: &FleetView<'_>, kind: Kind) -> Option<Operation> {
    operation::blocker(view.fleet, kind, &[Target::Fleet], view.now)
}

pub fn may_begin_by_itself(view: &FleetView<'_>) -> bool {
    is_allowed(view) && blocker(view, Kind::ScheduledReboot).is_none() && obstacles(view).is_empty()
}
