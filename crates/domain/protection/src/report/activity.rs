//! Tells the user which copies and backups are running, and which are due but wait for another operation. Rollouts,
//! moves, reboots and holds are reported elsewhere.

use domain_fleet::data::Activity;
use domain_fleet::operation::{State, Target, running};
use domain_fleet::report::Finding;
use domain_fleet::report::object::Object;
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;

use crate::{duty, failover};

/// Returns a sentence without a full stop for the running copy and the running backup of `unit`.
pub fn transfers(view: &FleetView<'_>, unit: &Unit) -> Vec<String> {
    // Report nothing while the agent can't work. An interrupted transfer stays recorded as running until the agent can
    // retry it.
    if view.fleet.agent().is_none()
        || view.fleet.shutdown.is_some()
        || duty::check_in_place(view, unit).is_err()
    {
        return Vec::new();
    }
    let all = running::on(view.fleet, Target::Unit(unit), view.now).into_iter();
    all.filter(|one| matches!(one.state, State::Copy | State::Backup))
        .map(|one| format!("The agent is making {one}"))
        .collect()
}

/// Returns a note for each copy, backup and failover of `unit` that is due, but waits for another operation.
pub(crate) fn waits(view: &FleetView<'_>, unit: &Unit) -> Vec<Finding> {
    let is_due = |at: Option<_>| at.is_some_and(|at| at <= view.now);
    let due = [
        (Activity::Failover, failover::needed(view, unit).is_some()),
        (Activity::Copy, is_due(duty::copy_time(view, unit))),
        (Activity::Backup, is_due(duty::backup_time(view, unit))),
    ];
    let note = |(activity, _): (Activity, bool)| {
        let blocker = duty::blocker(view, unit, activity)?;
        let summary = format!("The {} of {unit} waits for {blocker}", activity.as_str());
        Some(
            Finding::new(summary, "The agent begins it afterwards.")
                .about(Object::Data(unit.clone(), activity)),
        )
    };
    let has_agent = view.fleet.agent().is_some();
    due.into_iter()
        .filter(|(_, is_due)| *is_due && has_agent)
        .filter_map(note)
        .collect()
}
