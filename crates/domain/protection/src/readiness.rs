//! Tells the user whether a unit (an app or a stack) would fail over automatically now, and otherwise what prevents it.

use core::time::Duration;

use domain_fleet::data::Activity;
use domain_fleet::observation::{Status, Workload};
use domain_fleet::report::Finding;
use domain_fleet::report::object::Object;
use domain_fleet::store::fence;
use domain_fleet::unit::Unit;
use domain_fleet::view::{self, FleetView};

use super::failover;
use crate::network_lease::outlook::{is_evacuated, outlook};

/// The agents begin a failover within this time after they have recorded a member's failure, unless they still hear that
/// member.
const PATIENCE: Duration = Duration::from_secs(2 * 60);

/// Whether a unit with a standby fails over automatically, or only after the user's confirmation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Readiness {
    /// The unit declares no automatic failover.
    Manual,
    /// The agents would fail the unit over now.
    Automatic,
    /// The unit declares an automatic failover, which can't happen now for this reason.
    Blocked(String),
}

impl Readiness {
    pub fn of(view: &FleetView<'_>, unit: &Unit) -> Self {
        if !view.fleet.has_auto_failover(unit) {
            return Self::Manual;
        }
        let obstacle = outlook(view, unit).err().or_else(|| overdue(view, unit));
        obstacle.map_or(Self::Automatic, Self::Blocked)
    }
}

/// Returns why the unit still waits on an offline member, although its records allow a failover.
fn overdue(view: &FleetView<'_>, unit: &Unit) -> Option<String> {
    let home = failover::home(view, unit).filter(|home| view::is_offline(view, home))?;
    let failed_at = view.fleet.failed_at(home)?;
    let failure = view.fleet.data_of(unit)?.failures.get(&Activity::Failover);
    if failure.is_some_and(|failure| failure.at >= failed_at) {
        Some("the last attempt has failed".to_owned())
    } else {
        (view.now.since(failed_at) > PATIENCE)
            .then(|| format!("the agents can't prove that the lease of {home} has ended"))
    }
}

/// Returns the sentence about the failover that the status prints after the age of the unit's copy. Returns `None`
/// without a standby, or during a failover.
pub(crate) fn sentence(view: &FleetView<'_>, unit: &Unit) -> Option<String> {
    view.fleet.standby(unit)?;
    let home = failover::home(view, unit)
        .filter(|home| !is_running(view, unit) && !fence::is_confirmed(view, home))?;
    let by_hand = (failover::copy(view, unit, home).is_ok() && !is_evacuated(view, home))
        .then(|| format!("If {home} is off, run `homelabctl fence-confirm {home}`."));
    Some(match (Readiness::of(view, unit), by_hand) {
        (Readiness::Automatic, _) if view::is_offline(view, home) => {
            format!("The {unit} is about to fail over automatically.")
        }
        (Readiness::Automatic, _) => {
            format!("The {unit} would fail over automatically if {home} failed now.")
        }
        (Readiness::Blocked(reason), by_hand) => {
            let first = format!("The {unit} can't fail over automatically now: {reason}.");
            // Suggest `fence-confirm` only if the lease is broken or the member is offline. Any other obstacle is
            // temporary, or its message names a remedy.
            let state = view.fleet.lease_members.get(home);
            let is_broken = state.is_some_and(|state| state.problem.is_some());
            let by_hand = by_hand.filter(|_| is_broken || view::is_offline(view, home));
            Vec::from_iter([first].into_iter().chain(by_hand)).join(" ")
        }
        (Readiness::Manual, by_hand) => format!("The failover of {unit} is manual. {}", by_hand?),
    })
}

fn is_running(view: &FleetView<'_>, unit: &Unit) -> bool {
    let moving = view.fleet.moves.get(unit);
    moving.is_some_and(|(_, moving)| moving.abandons())
}

/// Whether an automatic failover is running, or is about to begin.
pub fn is_any_under_way(view: &FleetView<'_>) -> bool {
    let is_due = |unit: &Unit| {
        failover::home(view, unit).is_some_and(|home| view::is_offline(view, home))
            && Readiness::of(view, unit) == Readiness::Automatic
    };
    !view.outages.is_empty()
        && view.fleet.protected_units().iter().any(|unit| {
            view.fleet.has_auto_failover(unit) && (is_running(view, unit) || is_due(unit))
        })
}

/// Returns a problem for each member on which the lease doesn't work. With `only`, just for that unit's member.
pub(crate) fn problems(view: &FleetView<'_>, units: &[Unit], only: Option<&Unit>) -> Vec<Finding> {
    if !units.iter().any(|unit| view.fleet.has_auto_failover(unit)) {
        return Vec::new();
    }
    let online = view
        .members
        .iter()
        .map(|member| member.name.as_str())
        .filter(|name| {
            !view::is_offline(view, name)
                && only.is_none_or(|unit| failover::home(view, unit) == Some(name))
        });
    let problem = |name: &str| {
        let reason = view.fleet.lease_members.get(name)?.problem.clone()?;
        let help = format!(
            "Its apps keep running, but they fail over only after `homelabctl fence-confirm {name}`. Correct the cause, \
             or move them to another member with `homelabctl move`."
        );
        let finding = Finding::new(
            format!("The network lease doesn't work on member {name}"),
            help,
        );
        Some(Finding {
            reason: Some(reason),
            ..finding.about(Object::Lease(name.to_owned()))
        })
    };
    online.filter_map(problem).collect()
}

/// Whether a workload runs, but its member drops all its packets because the network lease has ended.
pub fn is_cut_off(view: &FleetView<'_>, workload: &Workload) -> bool {
    let member = workload.member.as_ref();
    let state = member.and_then(|member| view.fleet.lease_members.get(member));
    workload.status == Status::Running
        && state.is_some_and(|state| state.closed.contains(&workload.name))
}

/// Returns the problem of a workload that [`is_cut_off`].
pub fn cut_off(workload: &Workload) -> Finding {
    Finding::new(
        format!(
            "Workload {} is cut off from the network",
            workload.name_and_member()
        ),
        "Its network lease has ended. It answers again as soon as its member's agent reaches most other agents. Check that \
         the agents run, and that the members reach each other.",
    )
}
