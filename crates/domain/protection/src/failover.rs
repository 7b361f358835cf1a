//! Decides whether a unit (an app or a stack) can fail over, and whether it must do so now. A failover restarts the
//! unit on another member from the newest copy of its data, after its own member has failed.

use domain_fleet::data::Activity;
use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::observation::MemberStatus;
use domain_fleet::store::Fleet;
use domain_fleet::store::fence::is_confirmed;
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_workloads::rollout::relocation::ties;

use super::{autostart, duty};

/// Returns the member that has the unit's live data, as far as workloads and records show it.
pub fn home<'a>(view: &'a FleetView<'_>, unit: &Unit) -> Option<&'a str> {
    if let Some((_, moving)) = view
        .fleet
        .moves
        .get(unit)
        .filter(|(_, moving)| moving.owns_apps())
    {
        return Some(moving.home());
    }
    match unit {
        Unit::Stack(name) => view.fleet.stack(name)?.spec.as_ref()?.member.as_deref(),
        Unit::App(name) => {
            let (record, observation) = (view.fleet.apps.get(name)?, view.apps.get(name.as_str())?);
            let workload = observation
                .workloads
                .iter()
                .rfind(|one| !record.rollout_record.is_pending_delete(one));
            workload
                .and_then(|one| one.member.as_deref())
                .or_else(|| Some(&view.fleet.data_of(unit)?.standby.as_ref()?.copy.from))
        }
    }
}

/// Returns the copy from which the unit restarts if `home` fails, or else why it must wait for that member.
pub fn copy<'a>(view: &FleetView<'a>, unit: &Unit, home: &str) -> Result<&'a Point, String> {
    if let Some(tie) = view.fleet.specs_of(unit).flat_map(ties).next() {
        return Err(format!("{unit} uses {tie} of {home}"));
    }
    let is_online = |name: &str| {
        view.members
            .iter()
            .any(|member| member.name == name && member.status == MemberStatus::Online)
    };
    match newest_copy(view.fleet, unit, home) {
        None => Err("it has no good copy yet".to_owned()),
        Some(newest) if is_online(&newest.member) => {
            autostart::check_off(view.fleet, unit, home).map(|()| newest)
        }
        Some(newest) => Err(format!(
            "its copy is on {}, which is not online",
            newest.member
        )),
    }
}

/// Returns the newest copy of the live data on another member than `home`.
pub(crate) fn newest_copy<'a>(fleet: &'a Fleet, unit: &Unit, home: &str) -> Option<&'a Point> {
    let record = fleet.data_of(unit)?;
    record
        .newest(PointKind::Copy)
        .find(|point| point.member != home && record.is_after_switch(point))
}

/// Returns the copy from which the unit must restart now.
pub fn due<'a>(view: &FleetView<'a>, unit: &Unit) -> Option<&'a Point> {
    needed(view, unit).filter(|_| duty::blocker(view, unit, Activity::Failover).is_none())
}

/// Like [`due`], but ignores the operations that block a failover.
pub(crate) fn needed<'a>(view: &FleetView<'a>, unit: &Unit) -> Option<&'a Point> {
    view.fleet.standby(unit)?;
    let home = home(view, unit).filter(|home| is_confirmed(view, home))?;
    copy(view, unit, home).ok()
}

/// Whether no failover of the unit has failed since a member was last confirmed to be off.
pub fn is_first_attempt(view: &FleetView<'_>, unit: &Unit) -> bool {
    let failure = view
        .fleet
        .data_of(unit)
        .and_then(|record| record.failures.get(&Activity::Failover));
    failure.is_none_or(|failure| {
        view.fleet
            .fences
            .values()
            .any(|fence| fence.at > failure.at && fence.at <= view.now)
    })
}
