//! Moves the units with `failover = "auto"` to their standbys before their member reboots.

use domain_fleet::data::Activity;
use domain_fleet::store::reboot::{PHASE_TIMEOUT, Phase, RebootRecord};
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_protection::moves::Request;
use domain_protection::{duty, failover, report};
use domain_workloads::rollout::relocation::ties;

use super::Next;

/// Returns the running units that must move away before their member reboots, each with its current member.
fn units<'a>(view: &'a FleetView<'_>) -> impl Iterator<Item = (Unit, &'a str)> {
    let fleet = view.fleet;
    let is_running = move |app: &String| !fleet.apps[app].must_stay_off();
    let can_move = move |unit: &Unit| {
        fleet.has_auto_failover(unit)
            && duty::is_own(view, unit)
            && unit.apps(fleet).iter().any(is_running)
            && fleet.specs_of(unit).all(|spec| ties(spec).is_empty())
    };
    let all = fleet.protected_units().into_iter().filter(can_move);
    all.filter_map(|unit| failover::home(view, &unit).map(|home| (unit, home)))
}

/// Returns the units that must leave `member` before it reboots.
pub fn leaving(view: &FleetView<'_>, member: &str) -> Vec<Unit> {
    let here = units(view).filter(|(_, home)| *home == member);
    here.map(|(unit, _)| unit).collect()
}

/// Returns the member that has a usable copy of the unit's data from `home`, or the reason why there is none.
fn standby<'a>(view: &FleetView<'a>, unit: &Unit, home: &str) -> Result<&'a str, String> {
    let record = view.fleet.data_of(unit);
    if let Some(failure) = record.and_then(|record| record.failures.get(&Activity::Copy)) {
        return Err(format!("The copy of {unit} has failed: {}", failure.error));
    }
    let set = record.and_then(|record| Some(&record.standby.as_ref()?.copy));
    report::last_copy(view.fleet, unit)
        .filter(|copy| set.is_some_and(|set| set.from == home && set.to == copy.member))
        .map(|copy| copy.member.as_str())
        .ok_or_else(|| format!("The {unit} has no good copy yet"))
}

/// Returns a waiting message if the agent is copying data from or to `member`. If `member` is `None`, any copy counts.
pub(super) fn running_round(view: &FleetView<'_>, member: Option<&str>) -> Option<String> {
    let is_running = |unit: &&Unit| {
        let round = view.fleet.running_round(unit);
        round.is_some_and(|set| member.is_none_or(|one| set.from == one || set.to == one))
    };
    let unit = view.fleet.data.keys().find(is_running)?;
    Some(format!("The reboot waits for the copy of {unit}"))
}

/// Returns the next step before `member` may reboot. First every unit needs a usable copy, and then the units on
/// `member` move.
pub(super) fn switch_over(
    record: &RebootRecord,
    view: &FleetView<'_>,
    member: &str,
) -> Option<Next> {
    let mut next = None;
    for (unit, home) in units(view) {
        let to = match standby(view, &unit, home) {
            Ok(to) => to,
            Err(reason) => return Some(await_copy(record, view, &unit, reason)),
        };
        if home == member {
            next.get_or_insert(Next::Move(Request {
                unit,
                to: to.to_owned(),
                from: Some(member.to_owned()),
                replica: None,
                allow_stop: true,
                reason: format!("member {member} reboots"),
            }));
        }
    }
    next
}

/// Waits for a unit's copy. The first copy after a move sends all data, so the phase's timeout is renewed while a copy
/// runs.
fn await_copy(record: &RebootRecord, view: &FleetView<'_>, unit: &Unit, reason: String) -> Next {
    let data = view.fleet.data_of(unit);
    let is_under_way = view.fleet.running_round(unit).is_some()
        && data.is_some_and(|data| !data.failures.contains_key(&Activity::Copy));
    if is_under_way && view.now.since(record.since) > PHASE_TIMEOUT / 2 {
        return Next::Store(record.in_phase(Phase::Checking, view.now));
    }
    Next::Wait(reason)
}
