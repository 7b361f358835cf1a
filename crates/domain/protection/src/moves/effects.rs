//! Describes the side effects of a move for the user: what it deletes and interrupts, besides stopping its workloads.

use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::interruption::{self, list};
use domain_fleet::moves::method::Method;
use domain_fleet::observation::Workload;
use domain_fleet::root_disk;
use domain_fleet::site::Site;
use domain_fleet::store::Fleet;
use domain_fleet::store::entry::relocation::migrates;
use domain_fleet::store::history::EventKind;
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_fleet::volume_copy::{Source, StoredVolume, counter};

use super::Plan;

pub(super) fn of_plan(plan: &Plan, site: &Site) -> Vec<String> {
    let (fleet, unit) = (&site.fleet, &plan.request.unit);
    let mut lines = Vec::new();
    if plan.method.stops() {
        lines.extend(interruption::of_stop(fleet, &unit.apps(fleet)));
    }
    for (spec, observation) in site.specs() {
        let is_replaced = |one: &Workload| plan.workloads.contains(one) && !migrates(spec, one);
        lines.extend(root_disk::warnings(
            fleet,
            &spec.name,
            observation,
            is_replaced,
        ));
    }
    lines.extend(changed_endpoints(fleet, unit));
    lines.extend(expiring_snapshots(
        fleet,
        unit,
        plan.volumes.iter().map(|(_, volume)| volume),
    ));
    lines
}

/// Describes what is lost when the data of `unit` moves off the members for which `leaves` returns true.
pub fn losses(
    view: &FleetView<'_>,
    volumes: &[StoredVolume],
    unit: &Unit,
    leaves: impl Fn(&str) -> bool,
) -> Vec<String> {
    let mut lines = Vec::new();
    for app in unit.apps(view.fleet) {
        if let Some(seen) = view.apps.get(app.as_str()) {
            let is_replaced = |one: &Workload| one.member.as_deref().is_some_and(&leaves);
            lines.extend(root_disk::warnings(view.fleet, &app, seen, is_replaced));
        }
    }
    lines.extend(changed_endpoints(view.fleet, unit));
    lines.extend(expiring_snapshots(
        view.fleet,
        unit,
        volumes.iter().filter(|one| leaves(&one.member)),
    ));
    lines
}

/// Describes the move of an apply that changes the member of `unit`.
pub fn describe_declared(
    view: &FleetView<'_>,
    volumes: &[StoredVolume],
    unit: &Unit,
    to: &str,
) -> Vec<String> {
    let (fleet, apps) = (view.fleet, unit.apps(view.fleet));
    let leaves = |member: &str| !member.is_empty() && member != to;
    let observed = apps.iter().filter_map(|app| view.apps.get(app.as_str()));
    let mut workloads = observed.flat_map(|observation| &observation.workloads);
    if !workloads.any(|one| one.member.as_deref().is_some_and(leaves)) {
        return Vec::new();
    }
    let mut lines = Vec::new();
    if fleet.specs_of(unit).any(|spec| Method::of(spec).stops()) {
        lines.extend(list("These apps stop briefly", apps.clone()));
        lines.extend(interruption::of_stop(fleet, &apps));
    }
    match unit {
        Unit::Stack(_) => lines.extend(losses(view, volumes, unit, leaves)),
        // The plan of an app already reports its root disks and endpoints, as for any other change.
        Unit::App(_) => lines.extend(expiring_snapshots(
            fleet,
            unit,
            volumes.iter().filter(|one| leaves(&one.member)),
        )),
    }
    lines
}

fn changed_endpoints(fleet: &Fleet, unit: &Unit) -> Option<String> {
    let bound = fleet
        .specs_of(unit)
        .filter(|spec| spec.service.is_some() && spec.address().is_none());
    list(
        "Clients must then use the address of the new member for these apps",
        bound.map(|spec| spec.name.clone()),
    )
}

/// Lists the pre-upgrade snapshots that will expire with the old `volumes`.
fn expiring_snapshots<'a>(
    fleet: &Fleet,
    unit: &Unit,
    volumes: impl Iterator<Item = &'a StoredVolume>,
) -> Option<String> {
    let live = Vec::from_iter(volumes);
    // An older record still lists snapshots that a move has deleted. Skip a point if the unit has moved back to its
    // member since.
    let has_returned = |point: &Point| {
        fleet.history.values().any(|event| {
            event.kind == EventKind::Move
                && event.at > point.at
                && event.subject == unit.to_string()
                && event.text.ends_with(&format!(" to {}", point.member))
        })
    };
    let is_affected = |point: &&Point| {
        let is_live = |then: &Source| {
            live.iter().any(|now| {
                now.name == then.name
                    && now.member == point.member
                    && counter(&now.config) == counter(&then.keys)
            })
        };
        point.set.is_none() && !has_returned(point) && point.volumes.iter().any(is_live)
    };
    // Nothing expires in this case: the move keeps an old volume that has the snapshot from before a failed upgrade.
    if fleet
        .before_failed_upgrades(unit)
        .any(|point| is_affected(&point))
    {
        return None;
    }
    let points = fleet.data_of(unit)?.newest(PointKind::Upgrade);
    list(
        &format!(
            "These snapshots from before upgrades of {unit} stay on the old member, and expire in two weeks"
        ),
        points.filter(is_affected).map(|point| point.id.clone()),
    )
}
