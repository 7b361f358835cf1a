//! Finds the units (apps or stacks) that are away from their home, and suggests the moves that bring them back. A
//! unit's home is the member that it had before a failover, an evacuation or a reboot moved it.

use std::collections::BTreeSet;

use domain_fleet::data::DataRecord;
use domain_fleet::moves::MoveRecord;
use domain_fleet::observation::MemberStatus;
use domain_fleet::report::Finding;
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_spec::app::Replicas;
use domain_spec::value::issue::Issue;

use super::Request;
use crate::duty;

/// The move that takes a unit, or one of its replicas, back to its home.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WayHome {
    pub request: Request,
    /// The member that the unit is on.
    pub member: String,
    /// Why the home can't take the unit yet.
    pub obstacle: Option<Issue>,
}

impl WayHome {
    /// Returns a phrase such as "app db" or "replica 1 of app db".
    pub fn subject(&self) -> String {
        let Request { unit, replica, .. } = &self.request;
        replica.as_ref().map_or_else(
            || unit.to_string(),
            |key| format!("replica {key} of {unit}"),
        )
    }
}

/// Returns the moves home of all units that are away. With `only`, returns just those of that unit.
pub fn ways(view: &FleetView<'_>, only: Option<&Unit>) -> Vec<WayHome> {
    let mut all: Vec<WayHome> = Vec::new();
    for (unit, (_, record)) in &view.fleet.data {
        if only.is_some_and(|only| only != unit) {
            continue;
        }
        for (place, home) in &record.homes {
            // The replicas of an app with a declared member share one move.
            let way = way(view, unit, record, place, home).filter(|way| {
                let is_same = |last: &WayHome| last.request == way.request;
                !all.last().is_some_and(is_same)
            });
            all.extend(way);
        }
    }
    all
}

fn way(
    view: &FleetView<'_>,
    unit: &Unit,
    record: &DataRecord,
    place: &str,
    home: &str,
) -> Option<WayHome> {
    let fleet = view.fleet;
    // Skip a destroyed unit and an app that has joined a stack. `protection` returns `None` for both.
    fleet
        .protection(unit)
        .filter(|_| duty::is_own(view, unit))?;
    let (member, declared) = (member_of(view, unit, place)?, fleet.declared_member(unit));
    // If the configuration names the current member, the user has accepted that location.
    if member == home || declared == Some(member) {
        return None;
    }
    let status = view.members.iter().find(|one| one.name == home)?.status;
    let is_switching = |(_, moving): &(u64, MoveRecord)| moving.owns_apps();
    let obstacle = if status == MemberStatus::Evacuated {
        Some((
            format!("Member {home} is evacuated"),
            format!("Run `homelabctl evacuate {home} --end` first."),
        ))
    } else if status != MemberStatus::Online {
        Some((
            format!("Member {home} is not online"),
            "Bring it back first.".to_owned(),
        ))
    } else if record.stale.iter().any(|stale| stale.member == home) {
        Some((
            format!("Member {home} still has the data of {unit} from before the failover"),
            "Wait until the agent has turned it into a rescue volume.".to_owned(),
        ))
    } else if fleet.moves.get(unit).is_some_and(is_switching) {
        Some((
            format!("A move, a restore or a failover of {unit} is unfinished"),
            "Wait until `homelabctl status` no longer shows it.".to_owned(),
        ))
    } else {
        None
    };
    let has_replicas = matches!(unit, Unit::App(_))
        && fleet
            .specs_of(unit)
            .any(|spec| spec.replicas != Replicas::Count(1));
    Some(WayHome {
        request: Request {
            unit: unit.clone(),
            to: home.to_owned(),
            from: None,
            replica: (has_replicas && declared.is_none()).then(|| place.to_owned()),
            // `homelabctl move --home` lists the apps that will stop, and asks for confirmation.
            allow_stop: true,
            reason: "`homelabctl move --home`".to_owned(),
        },
        member: member.to_owned(),
        obstacle: obstacle.map(|(summary, detail)| Issue::new([], summary, detail)),
    })
}

fn member_of<'a>(view: &'a FleetView<'_>, unit: &Unit, place: &str) -> Option<&'a str> {
    match unit {
        Unit::Stack(name) => view.fleet.stack(name)?.spec.as_ref()?.member.as_deref(),
        Unit::App(name) => {
            let (record, observation) = (view.fleet.apps.get(name)?, view.apps.get(name.as_str())?);
            let mut workloads = observation.workloads.iter();
            workloads
                .rfind(|one| {
                    one.place.key() == place && !record.rollout_record.is_pending_delete(one)
                })?
                .member
                .as_deref()
        }
    }
}

/// Returns one status note for all units that could move home now. It is a note and not a problem, because the units
/// run as declared.
pub fn offer(view: &FleetView<'_>, only: Option<&Unit>) -> Option<Finding> {
    let mut ways = ways(view, only);
    ways.retain(|way| way.obstacle.is_none());
    let homes = BTreeSet::from_iter(ways.iter().map(|way| way.request.to.as_str()));
    let of_home = |home: &&str| {
        let here = ways.iter().filter(|way| way.request.to == *home);
        let subjects = Vec::from_iter(here.map(WayHome::subject));
        format!("Member {home} can take back {}", subjects.join(", "))
    };
    let summary = Vec::from_iter(homes.iter().map(of_home)).join(". ");
    let argument = only.map_or(String::new(), |unit| format!(" {}", unit.argument()));
    let help = format!(
        "`homelabctl move --home{argument}` moves back what a failover, an evacuation or a reboot has moved away. It stops those apps briefly, and asks first."
    );
    (!ways.is_empty()).then(|| Finding::new(summary, help))
}
